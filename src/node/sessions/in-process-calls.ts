/**
 * Calls that a node makes itself, in-process. They take the same path as a client's calls, but
 * without a connection.
 */
import {
  LinkedList,
  type OptionRules,
  optionProblem,
  optionRules,
  type Random,
} from '../../base/index.ts'
import { type Executor, ownCaller, resultIn } from '../../rpc/index.ts'
import { InvalidOptionError } from '../../wire/index.ts'

/** Options for a call, including requirements on the function other than its name. */
export interface CallOptions {
  readonly kwargs?: Readonly<Record<string, unknown>> | undefined
  /** Resources that the function must offer. */
  readonly locs?: readonly string[] | undefined
  readonly functionId?: string | undefined
  readonly versionConstraint?: string | undefined
  readonly targetCluster?: string | undefined
  /**
   * If false, a call whose function failed on another node resolves with `{ error, command, … }`
   * instead of rejecting. Default: true.
   */
  readonly raiseRemoteFailures?: boolean | undefined
}

export type OwnCall = (
  options: CallOptions,
  fun: string,
  ...args: readonly unknown[]
) => Promise<unknown>

const COMMAND = 'call'
const { flag, object, text, texts } = optionRules
const OPTIONS: OptionRules<CallOptions> = {
  kwargs: object,
  locs: texts,
  functionId: text,
  versionConstraint: text,
  targetCluster: text,
  raiseRemoteFailures: flag,
}

/** A failed call rejects with the same `RpcError` that a client would get. */
export function createOwnCalls(executor: Executor, random: Random, clusterId: string): OwnCall {
  const source = { caller: ownCaller(clusterId), inFlight: new LinkedList<object>() }
  return (options, fun, ...args) =>
    new Promise((resolve, reject) => {
      const problem = optionProblem('a call', options, OPTIONS)
      if (problem !== undefined) throw new InvalidOptionError(problem)
      const command = {
        name: COMMAND,
        fun,
        args,
        kwargs: options.kwargs ?? {},
        locs: options.locs ?? [],
        function_id: options.functionId ?? null,
        version_constraint: options.versionConstraint ?? null,
        target_cluster: options.targetCluster ?? null,
        routing_topic: null,
      }
      const request = {
        u: random.ulid(),
        cmds: [command],
        return_intermediate_results: false,
        intermediate_result_callback_topic: null,
        include_execution_summary: false,
        debug_mode: false,
      }
      executor.execute(request, source, (text) => {
        try {
          resolve(resultIn(text, COMMAND, options.raiseRemoteFailures !== false))
        } catch (error) {
          reject(error)
        }
      })
    })
}
