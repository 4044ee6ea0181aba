/** Checks the options for users, and the grants that the application's hooks return. */
import {
  optionRules as is,
  type OptionRule,
  type OptionRules,
  optionProblem,
  topicSegment,
} from '../../core/base/index.ts'
import type { Settings } from '../../core/settings/index.ts'
import { encodeJson, InvalidOptionError, USER_ID_CHARACTERS_MAX } from '../../core/wire/index.ts'
import { isAnonymousGranted } from '../authorization/index.ts'
import { keyFormOf } from '../tokens/index.ts'
import type { JwtOptions, UserGrant, UserLimits, UserOptions } from './users-api.ts'

/** RFC 7518, section 3.2, requires a key that is at least as long as the hash. */
const SECRET_BYTES_MIN = 32
/** The data travels with each of the user's calls to another node. */
const DATA_CHARACTERS_MAX = 4096
/** As Unix seconds, this is in the year 5138. A larger number is a time in milliseconds. */
const SECONDS_MAX = 1e11
/** Other texts that providers show next to a secret, and that every browser gets to see. */
const PUBLIC_TEXTS: readonly (readonly [form: string, pattern: RegExp])[] = [
  ['a URL', /^https?:\/\/[^@]*$/],
  ['a token', /^eyJ[\w-]+\.[\w-]+\.[\w-]+$/],
  ['a publishable key', /^(?:pk_(?:live|test)|sb_publishable)_/],
]

export const USER_OPTIONS: OptionRules<UserOptions> = {
  authenticate: is.callback,
  jwt: is.object,
  canSubscribe: is.callback,
  canFollow: is.callback,
  userLimits: is.object,
}
const LIMITS: OptionRules<UserLimits> = {
  connectionsMax: is.count,
  subscriptionsMax: is.count,
  requestsPerSecond: is.count,
}
const JWT: OptionRules<JwtOptions> = {
  secret: {
    holds: (value) =>
      (typeof value === 'string' || value instanceof Uint8Array) &&
      Buffer.byteLength(value) >= SECRET_BYTES_MIN,
    wanted: `a string or a Uint8Array of at least ${SECRET_BYTES_MIN} bytes`,
  },
  jwksUrl: {
    holds: (value) =>
      typeof value === 'string' && /^https?:$/.test(URL.parse(value)?.protocol ?? ''),
    wanted: 'an https: or http: URL',
  },
  issuer: is.textOrTexts,
  audience: is.textOrTexts,
  claims: {
    holds: (value) =>
      is.object.holds(value) &&
      !Array.isArray(value) &&
      Object.values(value as object).every(isClaimValue),
    wanted: 'an object whose values are strings, numbers, booleans or non-empty lists of strings',
  },
  cookie: is.text,
  grant: is.callback,
}
export const userIdRule: OptionRule = {
  // A lone surrogate is replaced on the wire, which would turn two ids into one.
  holds: (value) =>
    is.text.holds(value) &&
    (value as string).length <= USER_ID_CHARACTERS_MAX &&
    (value as string).isWellFormed(),
  wanted: `a string of 1 to ${USER_ID_CHARACTERS_MAX} characters`,
}
const time: OptionRule = {
  holds: (value) => {
    const seconds = value instanceof Date ? value.getTime() / 1000 : value
    return typeof seconds === 'number' && seconds >= 0 && seconds < SECONDS_MAX
  },
  wanted: 'a Date, or a time in Unix seconds (not milliseconds)',
}
const GRANT: OptionRules<UserGrant> = {
  id: userIdRule,
  expiresAt: time,
  issuedAt: time,
  call: is.texts,
  publish: is.texts,
  subscribe: is.texts,
  jobs: is.texts,
  submit: is.texts,
  list: is.texts,
  data: is.anything,
  tags: is.textsByName,
  limits: is.object,
}

/** @throws {InvalidOptionError} If the option `users` of `createNode` is invalid. */
export function checkOwnPortUsers(
  users: UserOptions,
  settings: Pick<Settings, 'anonymousAccess'>,
): void {
  const problem = optionProblem('users', users, USER_OPTIONS) ?? userOptionsProblem(users)
  if (problem !== undefined) throw new InvalidOptionError(problem)
  if (!admitsUsers(users)) throw new InvalidOptionError("'users' needs 'authenticate' or 'jwt'")
  if (isAnonymousGranted(settings, 'own'))
    throw new InvalidOptionError(
      `'users' demands a login on the node's own port, so anonymousAccess cannot have "clients" or "nodes": attach a web server for the users instead`,
    )
}

export function admitsUsers({ authenticate, jwt }: UserOptions): boolean {
  return authenticate !== undefined || jwt !== undefined
}

/** Returns an error message if the options, whose types have been checked, cannot work. */
export function userOptionsProblem(options: UserOptions): string | undefined {
  const { authenticate, canFollow, canSubscribe, jwt, userLimits } = options
  if (authenticate !== undefined && jwt !== undefined)
    return "give 'authenticate' or 'jwt', not both"
  if (!admitsUsers(options) && (canSubscribe ?? userLimits) !== undefined)
    return "'canSubscribe' and 'userLimits' need the option 'authenticate' or 'jwt'"
  if (!admitsUsers(options) && canFollow !== undefined)
    return "'canFollow' needs the option 'authenticate' or 'jwt'"
  return (jwt && jwtProblem(jwt)) ?? (userLimits && optionProblem('userLimits', userLimits, LIMITS))
}

function jwtProblem(jwt: JwtOptions): string | undefined {
  const problem = optionProblem('jwt', jwt, JWT)
  if (problem !== undefined) return problem
  if ((jwt.secret === undefined) === (jwt.jwksUrl === undefined))
    return "jwt needs either 'secret' or 'jwksUrl'"
  const form = jwt.secret && publicFormOf(jwt.secret)
  if (form !== undefined)
    return `jwt: 'secret' is ${form}, so anyone who knows it could sign a token. For tokens that a provider signs with its private key, give the URL of its public keys as 'jwksUrl'`
  // Some providers sign the tokens of all their customers with the same keys (RFC 8725, 3.8).
  if (jwt.jwksUrl !== undefined && jwt.issuer === undefined)
    return "jwt with 'jwksUrl' needs 'issuer', the iss claim of your tokens"
  if (jwt.grant === undefined)
    return "jwt needs 'grant', a function that returns the rights of a user"
  return undefined
}

/** Names the kind of public text that was given as an HMAC secret, if it is one (RFC 8725, 2.1). */
function publicFormOf(secret: string | Uint8Array): string | undefined {
  const bytes = Buffer.from(secret)
  const text = bytes.toString().trim()
  if (text.includes('PRIVATE KEY-----')) return undefined
  const [form] = PUBLIC_TEXTS.find(([, pattern]) => pattern.test(text)) ?? []
  return form ?? keyFormOf(text) ?? (keyFormOf(bytes.toString('hex')) && 'a DER key')
}

function isClaimValue(value: unknown): boolean {
  if (Array.isArray(value)) return value.length > 0 && is.texts.holds(value)
  return ['string', 'number', 'boolean'].includes(typeof value)
}

/** Returns an error message for the application's developer if a grant cannot be used. */
export function grantProblem(grant: UserGrant): string | undefined {
  const problem = optionProblem('the grant', grant, GRANT)
  if (problem !== undefined) return problem
  if (grant.id === undefined) return "the grant has no 'id'"
  const queueFunction = grant.call?.find((name) => name.startsWith('queue_'))
  if (queueFunction !== undefined)
    return `'${queueFunction}' would open every queue to the user: name queues under 'submit' or 'jobs' instead`
  if (grant.data !== undefined && encodeJson(grant.data).length > DATA_CHARACTERS_MAX)
    return `'data' has more than ${DATA_CHARACTERS_MAX} characters of JSON: pass ids, and look up the rest`
  return (grant.limits && optionProblem('limits', grant.limits, LIMITS)) ?? unescapedId(grant)
}

/**
 * Detects a pattern that was built from the id with a plain template literal. An id such as `*` or
 * `a.b` would then reach the topics of other users.
 */
function unescapedId({ id, publish = [], subscribe = [] }: UserGrant): string | undefined {
  if (!/[.*#]/.test(id)) return undefined
  const patterns = [...subscribe, ...publish]
  if (patterns.some((pattern) => pattern.includes(topicSegment(id)))) return undefined
  const widened = patterns.find((pattern) => pattern.includes(id))
  return (
    widened &&
    `the pattern '${widened}' contains the id '${id}' unescaped: build it with the template tag topic`
  )
}
