/** Recognises the error with which an application ends the retries of its work. */
import { thrownClassOf } from '../wire/browser.ts'
import { NonRetryableError } from './errors.ts'

/** Returns whether this is a {@link NonRetryableError}, or a call whose function has thrown one. */
export function isNonRetryable(error: unknown): boolean {
  return error instanceof NonRetryableError || thrownClassOf(error) === 'NonRetryableError'
}
