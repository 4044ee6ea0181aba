/**
 * Tells a node which calls, jobs and locks the code of its process waits for or holds. Clients
 * report here too, so this file only finds the node, which keeps the claims.
 */
import type { Cancel } from '../env.ts'

export interface Claimed {
  readonly kind: 'call' | 'job' | 'lock'
  /** The name of the function, the queue or the lock. */
  readonly name: string
  /** The id of the request or the job. It is empty for a lock. */
  readonly id: string
}

export interface ClaimRecorder {
  /**
   * Returns the function that ends the claim. A handler or a step *holds* the job that it runs.
   * @param scope The `WorkScope` of the code.
   */
  begin(scope: object, claim: 'wait' | 'hold', thing: Claimed): Cancel | undefined
}

const recorders = /* @__PURE__ */ new WeakMap<object, ClaimRecorder>()

export function recordClaims(env: object, recorder: ClaimRecorder): void {
  recorders.set(env, recorder)
}

/** Returns undefined unless this is the environment of a node with monitoring. */
export function claimsOf(env: object | undefined): ClaimRecorder | undefined {
  return env && recorders.get(env)
}
