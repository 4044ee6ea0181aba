/** Recognises the error with which an application ends the retries of its work. */
import { isUserFacing, thrownClassOf } from '../wire/browser.ts'
import { NonRetryableError } from './errors.ts'

/** Returns whether this is a {@link NonRetryableError}, or a call whose function has thrown one. */
export function isNonRetryable(error: unknown): boolean {
  if (error instanceof NonRetryableError || isUserFacing(error)) return true
  const thrown = thrownClassOf(error)
  // A subclass has a name of its own, but the same code.
  const { code } = Object(thrown && (error as Error).cause) as { readonly code?: unknown }
  return thrown === 'NonRetryableError' || code === 'non_retryable'
}
