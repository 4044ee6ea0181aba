/**
 * Classifies a failed dial for the doctor, by the codes of its error and of that error's causes.
 */
import { memberAt } from '../../../core/base/index.ts'
import type { DialFailure } from '../../../core/telemetry/index.ts'
import { AccessDeniedError } from '../../../core/transport/index.ts'
import { isCredentialRefusal } from '../../../core/wire/index.ts'
import { DialRefused } from '../peers/dial-refused.ts'

const CODES: ReadonlyMap<unknown, DialFailure['code']> = new Map([
  ['ECONNREFUSED', 'refused'],
  ['ECONNRESET', 'refused'],
  ['ETIMEDOUT', 'unanswered'],
  ['EHOSTUNREACH', 'unanswered'],
  ['EHOSTDOWN', 'unanswered'],
  ['ENETUNREACH', 'unanswered'],
  ['EMFILE', 'no_descriptors'],
  ['ENFILE', 'no_descriptors'],
  ['NO_CREDENTIAL', 'no_credential'],
])

/** Returns undefined if the error is inconclusive. */
export function dialFailure(error: unknown): DialFailure | undefined {
  if (!(error instanceof Error)) return undefined
  if (error instanceof DialRefused) {
    if (error.reason === 'timeout') return { code: 'silent' }
    // The protocol has no code for a peer's refusal, only a fixed phrase.
    return isCredentialRefusal(error.detail) ? { code: 'credential' } : undefined
  }
  if (error instanceof AccessDeniedError)
    return error.status === 401 ? { code: 'credential' } : undefined
  if ('tlsCode' in error) return { code: 'certificate', tls_code: String(error.tlsCode) }
  if ('wasAccepted' in error) return { code: error.wasAccepted ? 'silent' : 'unanswered' }
  const code = CODES.get(memberAt(error, 'code'))
  return code === undefined ? dialFailure(error.cause) : { code }
}
