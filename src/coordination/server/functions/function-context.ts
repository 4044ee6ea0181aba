/**
 * What the coordination group's functions share: access to the leader, and the rules of
 * `coordination_rights`.
 */
import type { Env } from '../../../core/base/index.ts'
import {
  type Call,
  declareFunction,
  type FunctionOptions,
  type ParameterInit,
} from '../../../core/rpc/index.ts'
import type { Ask } from '../requests/leader-client.ts'
import type { COORDINATION_FUNCTIONS } from './function-names.ts'
import type { Rights } from './rights.ts'

export const declare = declareFunction<keyof typeof COORDINATION_FUNCTIONS>

/**
 * A request times out this long before its call does, so that the caller still receives the reply.
 */
const SPARE_MS = 500
/**
 * The longest that one call may wait for a change or a lock. Clients repeat the call to wait
 * longer.
 */
const WAIT_MS_MAX = 20_000

export const text = (doc: string): ParameterInit => ({ type: 'str', doc })
export const optional = (type: string, otherwise: unknown, doc: string) =>
  ({ type, default: otherwise, doc }) as ParameterInit

export function timeoutOf(call: Call): number {
  return Math.max(0, call.remainingMs() - SPARE_MS)
}

/** Returns how long a call may actually wait when it asks to wait for `seconds`. */
export function waitMsOf(call: Call, seconds: number): number {
  return Math.min(1000 * seconds, WAIT_MS_MAX, Math.max(0, timeoutOf(call) - SPARE_MS))
}

export class FunctionContext {
  readonly ask: Ask
  readonly random: Env['random']
  /**
   * The options of functions that change the group. Only applications of the same cluster may call
   * them and, if rights are configured, only the administrator.
   */
  readonly forOperators: FunctionOptions
  readonly #rights: Rights | undefined

  /** @param rights The access rules, or undefined to allow every caller everything. */
  constructor(ask: Ask, random: Env['random'], clusterId: string, rights: Rights | undefined) {
    this.ask = ask
    this.random = random
    this.#rights = rights
    this.forOperators = {
      authorize: ({ caller }) =>
        caller.viewerCluster === clusterId && (rights === undefined || caller.isAdmin),
    }
  }

  /** @throws {CoordinationDeniedError} If the caller may not read `name`. */
  demandRead({ caller }: Call, name: string): void {
    this.#rights?.demand(caller, 'read', name)
  }

  /** @throws {CoordinationDeniedError} If the caller may not write `name`. */
  demandWrite({ caller }: Call, name: string): void {
    this.#rights?.demand(caller, 'write', name)
  }

  /**
   * Returns whether the caller may read a key. A key under a readable prefix can still be hidden by
   * a more specific rule.
   */
  isVisible({ caller }: Call, key: string): boolean {
    return this.#rights?.mayRead(caller, key) !== false
  }

  visible<T extends { readonly key: string }>(call: Call, found: readonly T[]): readonly T[] {
    return this.#rights === undefined ? found : found.filter(({ key }) => this.isVisible(call, key))
  }
}
