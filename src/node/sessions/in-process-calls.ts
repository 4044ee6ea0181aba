/** Calls a node makes itself, in-process: the same way as a client's, only without a connection. */
import {
  LinkedList,
  type OptionRules,
  optionProblem,
  optionRules,
  type Random,
} from '../../base/index.ts'
import { type Executor, ownCaller, resultIn } from '../../rpc/index.ts'
import { InvalidOptionError } from '../../wire/index.ts'

/** What a call asks of the function besides its name. */
export interface CallOptions {
  readonly kwargs?: Readonly<Record<string, unknown>> | undefined
  /** Resources the function must offer. */
  readonly locs?: readonly string[] | undefined
  readonly functionId?: string | undefined
  readonly versionConstraint?: string | undefined
  readonly targetCluster?: string | undefined
  /**
   * False: a function that failed on another node does not reject but resolves with `{ error,
   * command, … }`. Default true.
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

/** @throws RpcError as a client would get it (by way of the promise) */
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
