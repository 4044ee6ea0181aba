/** The answer to a request that was made in this process. */
import { markAnswered } from '../../base/index.ts'
import { answeredError, parseJson, type RpcErrorObject, remoteFailure } from '../../wire/index.ts'

/**
 * The result of a command.
 * @param raises whether a function that failed on another node throws; else its failure is the
 *   result
 * @throws RpcError as a client would get it
 */
export function resultIn(answer: string, command: string, raises = true): unknown {
  const { error, r } = parseJson(answer) as {
    r: Record<string, unknown> | null
    error: RpcErrorObject | null
  }
  const result = r?.[command]
  const failure = error ?? (raises ? remoteFailure(result) : undefined)
  if (failure !== undefined) throw markAnswered(answeredError(failure))
  return result
}
