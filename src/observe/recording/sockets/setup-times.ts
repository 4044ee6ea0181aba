/**
 * Keeps the time that work has waited for a connection and its greeting, until its next request on
 * that socket takes it over. If these waits counted as requests that have succeeded, a server that
 * accepts connections and then always fails would seem to fail only half of the time.
 */
import type { WorkScope } from '../../../core/base/index.ts'
import type { Caller } from '../dependency-meters.ts'

export class SetupTimes {
  readonly #peer: string
  readonly #kept = new Map<WorkScope, { readonly caller: Caller; readonly ms: number }>()

  constructor(peer: string) {
    this.#peer = peer
  }

  get isEmpty(): boolean {
    return this.#kept.size === 0
  }

  add(scope: WorkScope, caller: Caller, ms: number): void {
    this.#kept.set(scope, { caller, ms: ms + this.take(scope) })
  }

  take(scope: WorkScope): number {
    const kept = this.#kept.get(scope)
    if (kept === undefined) return 0
    this.#kept.delete(scope)
    return kept.ms
  }

  /** If no request can follow, the connection is the request. Its caller already has the step. */
  flush(which: 'all' | 'of ended work'): void {
    for (const [scope, { caller }] of this.#kept)
      if (which === 'all' || scope.site === undefined)
        caller.node.open(caller, this.#peer, 'request', {
          agoMs: this.take(scope),
          isStep: false,
        })()
  }
}
