/**
 * Makes the calls that a followed request needs in addition to its commands. They run with the
 * caller's permissions, and end when the request ends.
 */
import { LinkedList } from '../../core/base/index.ts'
import { type Caller, type Executor, resultIn } from '../../core/rpc/index.ts'
import { RawJson, sliceAt } from '../../core/wire/index.ts'

export interface Asking {
  /**
   * Calls a function. Rejects with `RpcError` if the call fails.
   * @returns The result as JSON text.
   */
  ask(fun: string, kwargs: Readonly<Record<string, unknown>>): Promise<RawJson>
  /** Aborts all calls in progress. New calls can still be made afterwards. */
  abandon(): void
}

const COMMAND = 'asked'

export function createAsking(
  requests: Pick<Executor, 'abandon' | 'execute'>,
  caller: Caller,
  newId: () => string,
): Asking {
  const source = { caller, inFlight: new LinkedList<object>() }
  return {
    ask: (fun, kwargs) =>
      new Promise((resolve, reject) => {
        const command = {
          args: [],
          locs: [],
          function_id: null,
          version_constraint: null,
          target_cluster: null,
          routing_topic: null,
        }
        const request = {
          u: newId(),
          cmds: [{ name: COMMAND, fun, kwargs, ...command }],
          return_intermediate_results: false,
          intermediate_result_callback_topic: null,
          include_execution_summary: false,
          debug_mode: false,
        }
        requests.execute(request, source, (text) => {
          try {
            resultIn(text, COMMAND)
            resolve(new RawJson(sliceAt(text, ['r', COMMAND]) ?? 'null'))
          } catch (error) {
            reject(error)
          }
        })
      }),
    abandon: () => requests.abandon(source),
  }
}
