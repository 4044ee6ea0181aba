/**
 * What the functions of the coordination group have in common: the way to the leader, and the rules
 * of `coordination_rights`.
 */
import type { Env } from '../../../base/index.ts'
import {
  type Call,
  declareFunction,
  type FunctionOptions,
  type ParameterInit,
} from '../../../rpc/index.ts'
import type { Ask } from '../requests/leader-client.ts'
import type { COORDINATION_FUNCTIONS } from './function-names.ts'
import type { Rights } from './rights.ts'

export const declare = declareFunction<keyof typeof COORDINATION_FUNCTIONS>

/** Time between the end of a request and that of its call, so that the caller gets the answer. */
const SPARE_MS = 500
/** How long one call may wait for a change or a lock. Clients repeat it. */
const WAIT_MS_MAX = 20_000

export const text = (doc: string): ParameterInit => ({ type: 'str', doc })
export const optional = (type: string, otherwise: unknown, doc: string) =>
  ({ type, default: otherwise, doc }) as ParameterInit

export function timeoutOf(call: Call): number {
  return Math.max(0, call.remainingMs() - SPARE_MS)
}

/** How long a call may wait that asks for so many seconds. */
export function waitMsOf(call: Call, seconds: number): number {
  return Math.min(1000 * seconds, WAIT_MS_MAX, Math.max(0, timeoutOf(call) - SPARE_MS))
}

export class FunctionContext {
  readonly ask: Ask
  readonly random: Env['random']
  /**
   * Only programs of the own cluster change the group; where there are rules, only its
   * administrator.
   */
  readonly forOperators: FunctionOptions
  readonly #rights: Rights | undefined

  /** @param rights undefined: everybody may do all */
  constructor(ask: Ask, random: Env['random'], clusterId: string, rights: Rights | undefined) {
    this.ask = ask
    this.random = random
    this.#rights = rights
    this.forOperators = {
      authorize: ({ caller }) =>
        caller.viewerCluster === clusterId && (rights === undefined || caller.isAdmin),
    }
  }

  /** @throws CoordinationDeniedError */
  demandRead({ caller }: Call, name: string): void {
    this.#rights?.demand(caller, 'read', name)
  }

  /** @throws CoordinationDeniedError */
  demandWrite({ caller }: Call, name: string): void {
    this.#rights?.demand(caller, 'write', name)
  }

  /** False for a key below a readable prefix that has a rule of its own. */
  isVisible({ caller }: Call, key: string): boolean {
    return this.#rights?.mayRead(caller, key) !== false
  }

  visible<T extends { readonly key: string }>(call: Call, found: readonly T[]): readonly T[] {
    return this.#rights === undefined ? found : found.filter(({ key }) => this.isVisible(call, key))
  }
}
