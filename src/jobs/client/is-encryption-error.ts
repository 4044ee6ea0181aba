import { OperationRefusedError } from '../../core/client/errors.ts'
import { MpregError, thrownClassOf } from '../../core/wire/browser.ts'

/** A refusal has only a text for its cause. That of events names their queue first. */
const REFUSAL = /^(?:queue mpreg\.events has refused the events: )?EncryptionError: /

/**
 * Returns whether a call failed because an encryption key is missing, wrong or out of reach, or
 * because a ciphertext was changed. The error's message names the key. Its class depends on the
 * call.
 * @example
 * const result = await run.result().catch((error) => {
 *   if (!isEncryptionError(error)) throw error
 * })
 */
export function isEncryptionError(error: unknown): boolean {
  if (error instanceof OperationRefusedError) return REFUSAL.test(error.message)
  if (error instanceof MpregError && error.code === 'encryption_failed') return true
  return thrownClassOf(error) === 'EncryptionError'
}
