/** The one kind of error whose message the user of a chat may read. */
import { NonRetryableError } from '../../client.ts'

const CAUSES_MAX = 10

/**
 * Ends an answer without a retry. The page shows its message, also after a reload. Throw it from
 * the function `answer`, from `prepareStep`, from a transform or from a middleware of the model.
 */
export class UserFacingError extends NonRetryableError {
  override readonly name: string = 'UserFacingError'
  /** The stored copy of an error has no class, so it is recognised by this. */
  readonly details = { isUserFacing: true }
}

/** Returns the message of the first {@link UserFacingError} among an error and its causes. */
export function userFacingMessage(thrown: unknown): string | undefined {
  let error = Object(thrown)
  for (let left = CAUSES_MAX; left > 0; left--) {
    if (error.code === 'non_retryable' && error.details?.isUserFacing) return error.message
    error = Object(error.cause)
  }
  return undefined
}
