/** Tells a hook that has said no by throwing from one that could not answer. */
import {
  describeThrown,
  LockTimeoutError,
  printable,
  readableThrown,
} from '../../core/base/index.ts'
import { StorageError } from '../../core/storage/index.ts'
import { type AccessRefused, TransportError } from '../../core/transport/index.ts'
import { MpregError } from '../../core/wire/index.ts'
import { isOutage } from './outages.ts'
import { LoginRefusedError } from './users-api.ts'

export interface LoginRefusal extends AccessRefused {
  /** The label `reason` in the table of measurements. */
  readonly code: 'missing' | 'invalid' | 'expired' | 'revoked' | 'limit' | 'unavailable'
}

export class MissingTokenError extends LoginRefusedError {}
export class ExpiredTokenError extends LoginRefusedError {}

export interface HookFailure {
  /** Whether the error means no. Otherwise the question is still open. */
  readonly isRefusal: boolean
  /** The explanation for the client. Only the errors that are made for that purpose have one. */
  readonly reason: string | undefined
  /** The error's message, for the node's log. */
  readonly message: string
}

/** The node itself could not get an answer. The message is for the log, not for the client. */
export class NoAnswerError extends Error {}

type Verdict = 'refusal' | 'outage'

const OWN_ERRORS = [MpregError, StorageError, TransportError, LockTimeoutError, NoAnswerError]
const CHARACTERS_MAX = 300
/** The names of the errors with which `jsonwebtoken` rejects a token. */
const INVALID_TOKEN_NAME = /^(?:JsonWebToken|TokenExpired|NotBefore)Error$/
/** The codes with which `jose` and the JWT plugins of Fastify reject a token. */
const INVALID_TOKEN_CODE = /^(?:ERR_JW[STE]_|ERR_JOSE_(?:ALG|NOT)_|ERR_JWKS_NO_MATCHING|FAST_JWT_)/

/** The number of errors that are examined among the causes, which may even be a circle. */
const CAUSES_MAX = 10

/**
 * An unrecognised error is an outage, because a mistaken refusal would log a user out or end a
 * subscription for good. Codes and names are compared, because a bundler may load a class twice.
 */
export function hookFailureOf(thrown: unknown): HookFailure {
  const error = readableThrown(thrown)
  const { code } = Object(error) as Readonly<Record<string, unknown>>
  const message = printable(describeThrown(error).message, CHARACTERS_MAX)
  if (code === 'login_refused' || code === 'login_unavailable')
    return { isRefusal: code === 'login_refused', reason: message, message }
  return { isRefusal: verdictOf(error) === 'refusal', reason: undefined, message }
}

/** The outermost error that is recognised decides. */
function verdictOf(thrown: unknown): Verdict | undefined {
  const errors = [thrown]
  try {
    for (let at = 0; at < Math.min(errors.length, CAUSES_MAX); at++) {
      const error = errors[at]
      if (error === undefined || error === null) continue
      const fields = typeof error === 'object' ? error : { message: String(error) }
      const verdict = ownVerdictOf(fields)
      if (verdict !== undefined) return verdict
      const { cause, errors: members } = fields as Readonly<Record<string, unknown>>
      errors.push(cause, ...(Array.isArray(members) ? members.slice(0, CAUSES_MAX) : []))
    }
  } catch {
    // A getter has thrown.
  }
  return undefined
}

function ownVerdictOf(error: object): Verdict | undefined {
  const { code, message, name, rpcCode, status, statusCode } = error as Record<string, unknown>
  if (code === 'login_refused') return 'refusal'
  if ([status, statusCode, rpcCode].includes(401) || [status, statusCode].includes(403))
    return 'refusal'
  // A node also answers 403, if the application's own token lacks a right.
  if (rpcCode === 403 && !String(message).startsWith('forbidden')) return 'refusal'
  if (code === 'login_unavailable' || rpcCode !== undefined) return 'outage'
  if (OWN_ERRORS.some((kind) => error instanceof kind) || isOutage(error)) return 'outage'
  const isInvalid = INVALID_TOKEN_NAME.test(String(name)) || INVALID_TOKEN_CODE.test(String(code))
  return isInvalid ? 'refusal' : undefined
}
