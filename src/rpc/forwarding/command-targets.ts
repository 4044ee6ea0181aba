/**
 * Which function runs a command: one of this node, or one of another node. If there is none, the
 * error explains why.
 */

import type { Command, RawJson } from '../../wire/index.ts'
import { RPC_CODES, RpcError } from '../../wire/index.ts'
import type { Caller, RunningCall } from '../call.ts'
import type { NotFoundExplanation } from '../functions/not-found.ts'
import type { RegisteredFunction, Registry, Selector } from '../functions/registry.ts'
import { selectorOf } from '../functions/selector.ts'

/** A function on another node, as a command will call it. */
export interface RemoteFunction {
  readonly remote: true
  readonly name: string
  readonly versionText: string
  readonly clusterId: string
  /**
   * Resolves with the result, or with an error object as a value: failures of other nodes'
   * functions are values.
   */
  call(
    cmd: Command,
    args: readonly unknown[],
    kwargs: Readonly<Record<string, unknown>>,
    call: RunningCall,
  ): Promise<unknown>
  /**
   * The same without a promise, for a command with its own arguments. `outcome` may be called
   * before this returns.
   */
  start?(cmd: Command, call: RunningCall, outcome: RemoteOutcome): void
}

/**
 * Settles a call to another node. Unlike with a promise, the caller continues within these methods.
 */
export interface RemoteOutcome {
  resolve(value: RawJson): void
  reject(error: Error): void
}

/** Where a command runs. */
export type Placement =
  | { readonly kind: 'local' }
  | { readonly kind: 'remote'; readonly fn: RemoteFunction }
  | { readonly kind: 'none'; readonly explanation: NotFoundExplanation }

/** The functions of the other nodes. */
export interface RemoteFunctions {
  /**
   * @param local the function of this node that qualifies, if any.
   * @param caller gets the explanation if nothing qualifies
   */
  place(selector: Selector, local: RegisteredFunction | undefined, caller: Caller): Placement
}

/** The same, with what an executor does when no function fits a command. */
export interface RemotePlacement extends RemoteFunctions {
  /**
   * Resolves when this node knows what the linked ones have announced, so that a missing function
   * may have been found. Undefined: no node is linked.
   */
  lookAgain?(): Promise<void> | undefined
  /** Called when a command fails because no node has a function for it. */
  notFound?(explanation: NotFoundExplanation, selector: Selector): void
}

/** Why a command has no function, as far as this node knows. */
interface MissingFunction {
  readonly explanation: NotFoundExplanation
  readonly selector: Selector
}

export type CommandTargets = ReturnType<typeof createCommandTargets>

/** What callers may do, by the settings of the node. */
export interface CallRights {
  /** @throws RpcError 403 */
  demandCall(caller: Caller, fun: string): void
  /** @throws RpcError 403 */
  demandPublish(caller: Caller, topic: string): void
}

export function createCommandTargets(
  registry: Registry,
  remote: RemoteFunctions | undefined,
  rights: CallRights | undefined,
) {
  const missing = new WeakMap<object, MissingFunction>()
  return {
    /**
     * @throws RpcError 403 by the rights of the caller; command not found, with its explanation;
     *   Error for a malformed constraint
     */
    find(cmd: Command, caller: Caller): RegisteredFunction | RemoteFunction {
      rights?.demandCall(caller, cmd.fun)
      const selector = selectorOf(cmd)
      const local = registry.find(selector)
      const placement = remote?.place(selector, local, caller)
      if (placement?.kind === 'remote') return placement.fn
      if (local !== undefined) return local
      if (placement?.kind !== 'none') throw notFound(cmd, registry.explain(selector, caller))
      const { explanation } = placement
      const error = notFound(cmd, explanation)
      missing.set(error, { explanation, selector })
      throw error
    },
    /** The same among the functions of this node. */
    findHere(cmd: Command, caller: Caller): RegisteredFunction {
      rights?.demandCall(caller, cmd.fun)
      const selector = selectorOf(cmd)
      const local = registry.find(selector)
      if (local === undefined) throw notFound(cmd, registry.explain(selector, caller))
      return local
    },
    /** What was missing, for an error that `find` threw because no node has a function. */
    missing: (error: unknown): MissingFunction | undefined => missing.get(error as object),
  }
}

function notFound(cmd: Command, explanation: NotFoundExplanation): RpcError {
  return new RpcError({
    code: RPC_CODES.commandNotFound,
    message: 'Command not found',
    details: `Command not found: ${cmd.fun}`,
    explanation,
  })
}
