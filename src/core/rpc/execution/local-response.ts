/** Decodes the answer to a request that was made in this process. */
import { markAnswered } from '../../base/index.ts'
import { answeredError, parseJson, type RpcErrorObject, remoteFailure } from '../../wire/index.ts'

/**
 * Extracts the result of a command from an answer.
 * @param raises Whether to throw if the function failed on another node. Otherwise the failure is
 *   returned as the result.
 * @throws {RpcError} The same error that a client would get.
 */
export function resultIn(answer: string, command: string, raises = true): unknown {
  const { error, r } = parseJson(answer) as {
    r: Record<string, unknown> | null
    error: RpcErrorObject | null
  }
  if (error !== null && error !== undefined) throw markAnswered(answeredError(error))
  return checked(r?.[command], raises)
}

/** Like {@link resultIn}, for the text of the result alone, which is much quicker to parse. */
export function resultOf(resultText: string, raises: boolean): unknown {
  return checked(parseJson(resultText), raises)
}

function checked(result: unknown, raises: boolean): unknown {
  const failure = raises ? remoteFailure(result) : undefined
  if (failure !== undefined) throw markAnswered(answeredError(failure))
  return result
}
