/** Tells a hook that has said no by throwing from one that could not answer. */
import { describeThrown, printable } from '../../base/index.ts'
import type { AccessRefused } from '../../transport/index.ts'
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

const CHARACTERS_MAX = 300
/** The names of the errors with which `jsonwebtoken` rejects a token. */
const INVALID_TOKEN_NAME = /^(?:JsonWebToken|TokenExpired|NotBefore)Error$/
/** The codes with which `jose` and the JWT plugins of Fastify reject a token. */
const INVALID_TOKEN_CODE = /^(?:ERR_JW[STE]_|ERR_JOSE_(?:ALG|NOT)_|ERR_JWKS_NO_MATCHING|FAST_JWT_)/

/** Codes and names are compared, because a bundler may load an error's class twice. */
export function hookFailureOf(error: unknown): HookFailure {
  const { code, name, status, statusCode } = Object(error) as Readonly<Record<string, unknown>>
  const message = printable(describeThrown(error).message, CHARACTERS_MAX)
  if (code === 'login_refused' || code === 'login_unavailable')
    return { isRefusal: code === 'login_refused', reason: message, message }
  const isRefusal =
    [status, statusCode].some((one) => one === 401 || one === 403) ||
    (typeof name === 'string' && INVALID_TOKEN_NAME.test(name)) ||
    (typeof code === 'string' && INVALID_TOKEN_CODE.test(code))
  return { isRefusal, reason: undefined, message }
}
