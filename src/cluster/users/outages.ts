/**
 * Recognises the errors that mean that a dependency could not answer. It compares names, codes and
 * messages, because the libraries that throw these errors are not dependencies of this package.
 */
import { describeThrown } from '../../core/base/index.ts'

/** The codes of Node.js for a connection that has failed. Wrappers often keep only the message. */
const NETWORK_CODE =
  /\bE(?:CONN(?:REFUSED|RESET|ABORTED)|TIMEDOUT|NOTFOUND|AI_AGAIN|(?:HOST|NET)(?:UNREACH|DOWN)|PIPE|ADDRNOTAVAIL|MFILE)\b/

/** The names of the errors of database drivers. `pg` names its errors "error". */
const DRIVER_NAME =
  /^(?:error|(?:Database|NeonDb|Postgres|Libsql|Sqlite|Reply|Simple|MaxRetriesPerRequest)Error|ErrorReply|Prisma\w+|Mongo\w+|Sequelize\w+|Knex\w+|(?:QueryFailed|DrizzleQuery)Error)$/

/** A driver also throws if the token is malformed or matches no row, and that means no. */
const BAD_INPUT_CODE = /^(?:22[0-9A-Z]{3}|P000[12]|P20(?:0[17]|23|25)|ER_TRUNCATED_WRONG_VALUE\w*)$/
const BAD_INPUT_NAME = /(?:Validation|NotFound|EmptyResult|InvalidArgument)Error$/

const OUTAGE_CODES = [
  NETWORK_CODE,
  // TLS, and the `fetch` of Node.js.
  /^(?:ERR_(?:TLS|SSL|SOCKET)_|CERT_|UNABLE_TO_|(?:DEPTH_ZERO_)?SELF_SIGNED_|UND_ERR_|ERR_NETWORK$)/,
  // Postgres.js, mysql2 and SQLite.
  /^(?:CONNECT(?:ION)?_(?:CLOSED|ENDED|DESTROYED|TIMEOUT)$|ER_|PROTOCOL_|POOL_|SQLITE_|ERR_SQLITE_)/,
  // `jose` and `fast-jwt` could not get the signing keys.
  /^(?:ERR_JWKS_(?:TIMEOUT|INVALID)|ERR_JOSE_GENERIC|FAST_JWT_KEY_FETCHING_ERROR)$/,
]

const OUTAGE_NAMES = [
  DRIVER_NAME,
  /^(?:Abort|Fetch|Network|Timeout|Jwks(?:RateLimit)?|AuthRetryableFetch)Error$/,
  /^(?:API)?(?:Connect(?:ion)?|Socket|Request|Client|Disconnects)\w*?(?:Timeout|Closed|Offline|Client|Unexpectedly)Error$|^APIConnectionError$/,
]

/** Some clients throw a plain `Error`, such as `pg` and `ioredis` when their connection is gone. */
const OUTAGE_MESSAGES = [
  NETWORK_CODE,
  /\b(?:fetch failed|failed to fetch|network error|socket hang up|stream isn't writeable)/i,
  /\b(?:connection|pool|client) (?:is |was |has been )?(?:terminated|closed|lost|refused|reset|error)/i,
  /\b(?:pool after calling end|too many (?:clients|connections)|no connections available)/i,
  /\b(?:database|db|server|service|store|redis)\b.* (?:down|unavailable|unreachable)\b/i,
  // A session that has timed out is a refusal.
  /^(?!.*\b(?:session|token|login)\b).*\b(?:timeout|timed out)\b/i,
]

/** Looks at one error, and not at its causes. */
export function isOutage(error: object): boolean {
  const { code, response, severity, status, statusCode } = error as Record<string, unknown>
  const { message, name } = describeThrown(error)
  if (BAD_INPUT_CODE.test(String(code)) || BAD_INPUT_NAME.test(name)) return false
  return (
    [status, statusCode, Object(response).status].some(isBusyStatus) ||
    (typeof severity === 'string' && /^[0-9A-Z]{5}$/.test(String(code))) ||
    OUTAGE_CODES.some((form) => form.test(String(code))) ||
    OUTAGE_NAMES.some((form) => form.test(name)) ||
    OUTAGE_MESSAGES.some((form) => form.test(message.slice(0, MESSAGE_CHARACTERS_MAX)))
  )
}

/** A message may quote what a client has sent, so only its beginning is searched. */
const MESSAGE_CHARACTERS_MAX = 300

function isBusyStatus(status: unknown): boolean {
  return typeof status === 'number' && (status >= 500 || status === 408 || status === 429)
}
