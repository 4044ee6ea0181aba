/**
 * Decides which errors of a driver count as failures, and describes them without their messages.
 *
 * An error is no failure if the server has judged the data of one request, or if it is a step of a
 * protocol: applications provoke those on purpose, and the server is healthy. Errors that a deploy
 * or an overload causes do count, such as a missing table, a deadlock or a timeout.
 */
import type { EndOperation } from '../dependency-meters.ts'
import { CANCELLED, failureCode } from '../outgoing-requests.ts'

/**
 * These are bad data, a violated constraint or view, a statement after an earlier error, an error
 * that a procedure raises, a serialization failure, and an object that exists already.
 */
const ORDINARY_SQLSTATE = /^(?:22|23|44|45|P0|25P02|40001|42P0[467]|42701|42710|42S[02]1)/
const LOCK_NOT_AVAILABLE = '55P03'
/** `NOWAIT` found a lock, a value is missing, or an index exists already. */
const ORDINARY_MYSQL: ReadonlySet<unknown> = new Set([3572, 1364, 1061])
const ORDINARY_REDIS = /^(?:NOSCRIPT|MOVED|ASK|BUSYGROUP|BUSYKEY)\b/
/** A script can begin its error with any word, so only the server's own codes are stored. */
const REDIS_CODE =
  /^(?:ERR|WRONGTYPE|OOM|READONLY|LOADING|BUSY|NOAUTH|NOPERM|WRONGPASS|MISCONF|EXECABORT|CLUSTERDOWN|MASTERDOWN|CROSSSLOT|TRYAGAIN|NOREPLICAS|NOGROUP)\b/

/** The server's message is not stored, so the frequent codes and their classes get words. */
const SQLSTATE_MEANINGS: Readonly<Record<string, string>> = {
  '08': 'connection failure',
  '25006': 'read-only transaction',
  '25P03': 'idle in a transaction for too long',
  '26': 'unknown prepared statement',
  '28': 'login refused',
  '3D': 'unknown database',
  '40P01': 'deadlock',
  '42501': 'permission denied',
  '42601': 'syntax error',
  '42703': 'unknown column',
  '42883': 'unknown function or operator',
  '42P01': 'unknown table',
  '53100': 'disk full',
  '53200': 'out of memory',
  '53300': 'too many connections',
  '55P03': 'lock timeout',
  '57': 'server is stopping or starting',
  '57014': 'statement timed out or was cancelled',
  '57P05': 'idle for too long',
}

export function postgresFailure(error: unknown): string | undefined {
  const { code, routine, severity } = Object(error)
  if (severity === undefined || !/^[0-9A-Z]{5}$/.test(code)) return clientFailure(error)
  // `NOWAIT` and `lock_timeout` share their code, but only the timeout interrupts the statement.
  const isNoWait = code === LOCK_NOT_AVAILABLE && routine !== 'ProcessInterrupts'
  return isNoWait || ORDINARY_SQLSTATE.test(code) ? undefined : sqlStateText(code)
}

function sqlStateText(code: string): string {
  const meaning = SQLSTATE_MEANINGS[code] ?? SQLSTATE_MEANINGS[code.slice(0, 2)]
  return meaning === undefined ? `SQLSTATE ${code}` : `SQLSTATE ${code} (${meaning})`
}

export function mysqlFailure(error: unknown): string | undefined {
  const { code, errno, sqlState } = Object(error)
  // MySQL gives a deadlock the SQLSTATE of a serialization failure.
  const isOrdinary =
    ORDINARY_MYSQL.has(errno) || (code !== 'ER_LOCK_DEADLOCK' && ORDINARY_SQLSTATE.test(sqlState))
  return isOrdinary ? undefined : clientFailure(error)
}

export function redisFailure(error: unknown): string | undefined {
  const { message } = Object(error)
  if (ORDINARY_REDIS.test(message) || classOf(error) === 'WatchError') return undefined
  return REDIS_CODE.exec(message)?.[0] ?? clientFailure(error)
}

/** Ends a request with its error, which is either a failure or a kind of answer. */
export function endWithError(
  end: EndOperation | undefined,
  error: unknown,
  failureOf: (error: unknown) => string | undefined,
): void {
  const failure = failureOf(error)
  end?.(failure, undefined, failure === undefined ? ordinaryCode(error) : undefined)
}

function ordinaryCode(error: unknown): string {
  const { code, message, sqlState = code } = Object(error)
  if (!/^[0-9A-Z]{5}$/.test(sqlState))
    return ORDINARY_REDIS.exec(message)?.[0] ?? failureCode({ code, name: classOf(error) })
  // MySQL has one SQLSTATE for all constraints.
  return `SQLSTATE ${sqlState}${/^ER_\w{1,45}$/.test(code) ? ` (${code})` : ''}`
}

/** Many errors of the drivers themselves have no code, and some have no name either. */
function clientFailure(error: unknown): string {
  const { cause, code, message, name } = Object(error)
  if (classOf(error) === 'AbortError' && cause?.name !== 'TimeoutError') return CANCELLED
  const described = failureCode({ cause, code, name: name === 'Error' ? classOf(error) : name })
  return described === 'Error' ? namelessFailure(message) : described
}

/** Describes a driver's error that has neither a name nor a code, without quoting its message. */
export function namelessFailure(message: string): string {
  if (/time(?:d )?out/i.test(message)) return 'timeout'
  return /connection|writeable/i.test(message) ? 'no connection' : 'Error'
}

function classOf(error: unknown): string | undefined {
  return Object(error).constructor?.name
}
