/**
 * Finds the function that runs a command, either on this node or on another. If there is none, the
 * error explains why.
 */

import type { Command, RawJson } from '../../wire/index.ts'
import { RPC_CODES, RpcError } from '../../wire/index.ts'
import type { Caller, RunningCall } from '../call.ts'
import type { NotFoundExplanation } from '../functions/not-found.ts'
import type { RegisteredFunction, Registry, Selector } from '../functions/registry.ts'
import { selectorOf } from '../functions/selector.ts'
import { knownUser } from './remote-caller.ts'

/** A handle for calling a function on another node. */
export interface RemoteFunction {
  readonly remote: true
  readonly name: string
  readonly versionText: string
  readonly clusterId: string
  /**
   * Calls the function and resolves with its result. If the function fails on the other node, the
   * promise resolves with an error object instead of rejecting.
   */
  call(
    cmd: Command,
    args: readonly unknown[],
    kwargs: Readonly<Record<string, unknown>>,
    call: RunningCall,
  ): Promise<unknown>
  /**
   * Like `call`, but without a promise, and using the command's own arguments. `outcome` may be
   * called before this returns.
   */
  start?(cmd: Command, call: RunningCall, outcome: RemoteOutcome): void
}

/**
 * The callbacks that settle a call to another node. Unlike with a promise, the caller continues
 * synchronously inside these methods.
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

/** Chooses between a local function and the functions of other nodes. */
export interface RemoteFunctions {
  /**
   * Decides where a command runs.
   * @param local The matching function on this node, if there is one.
   * @param caller The caller for whom the explanation is written if no function matches.
   */
  place(selector: Selector, local: RegisteredFunction | undefined, caller: Caller): Placement
}

/**
 * Extends `RemoteFunctions` with the hooks that an executor calls when no function matches a
 * command.
 */
export interface RemotePlacement extends RemoteFunctions {
  /**
   * Resolves when this node has received everything that its linked nodes have announced, so that a
   * missing function can be looked up again. Returns undefined if no node is linked.
   */
  lookAgain?(): Promise<void> | undefined
  /** Called when a command fails because no node has a function for it. */
  notFound?(explanation: NotFoundExplanation, selector: Selector): void
}

/** Explains why no function matches a command, as far as this node knows. */
interface MissingFunction {
  readonly explanation: NotFoundExplanation
  readonly selector: Selector
}

export type CommandTargets = ReturnType<typeof createCommandTargets>

/** Checks what callers may do, according to the node's settings. */
export interface CallRights {
  /** @throws {RpcError} With code 403 if the caller may not call the function. */
  demandCall(caller: Caller, fun: string): void
  /** @throws {RpcError} With code 403 if the caller may not publish on the topic. */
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
     * Returns the local or remote function that runs a command.
     * @throws {RpcError} With code 403 if the caller lacks the right, or "command not found" with
     *   an explanation if no function matches.
     * @throws {Error} If the version constraint is malformed.
     */
    find(cmd: Command, caller: Caller): RegisteredFunction | RemoteFunction {
      rights?.demandCall(caller, cmd.fun)
      const selector = selectorOf(cmd)
      const local = registry.find(selector)
      const placement = remote?.place(selector, local, caller)
      if (placement?.kind === 'remote') return placement.fn
      if (local !== undefined) return local
      if (placement?.kind !== 'none')
        throw notFound(cmd, caller, registry.explain(selector, caller))
      const { explanation } = placement
      const error = notFound(cmd, caller, explanation)
      missing.set(error, { explanation, selector })
      throw error
    },
    /** Like `find`, but considers only this node's functions. */
    findHere(cmd: Command, caller: Caller): RegisteredFunction {
      rights?.demandCall(caller, cmd.fun)
      const selector = selectorOf(cmd)
      const local = registry.find(selector)
      if (local === undefined) throw notFound(cmd, caller, registry.explain(selector, caller))
      return local
    },
    /**
     * Returns what was missing, given an error that `find` threw because no node has a matching
     * function.
     */
    missing: (error: unknown): MissingFunction | undefined => missing.get(error as object),
  }
}

/** A user gets no explanation, because it names other functions and the addresses of nodes. */
function notFound(cmd: Command, caller: Caller, explanation: NotFoundExplanation): RpcError {
  return new RpcError({
    code: RPC_CODES.commandNotFound,
    message: 'Command not found',
    details: `Command not found: ${cmd.fun}`,
    ...(knownUser(caller) === undefined && { explanation }),
  })
}
