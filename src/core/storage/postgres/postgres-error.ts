/** Converts errors from the server and the driver into errors that tell the user what to do. */
import { StorageError, type StorageErrorCode } from '../errors.ts'

export const URL_SETTING = 'database_url or persistence_config.postgres_url'

export const DEADLOCK = '40P01'
/** The server has rolled back the victim of a deadlock, so running it again is safe. */
export const DEADLOCK_ATTEMPTS_MAX = 3

/** The node refuses to connect as it is told to. The message follows the name of the database. */
export class ConnectError extends Error {
  override readonly name = 'ConnectError'
  readonly code = 'postgres_connect'
}

/** A schema, table, column, function, type or unique index does not exist. */
const SCHEMA_INCOMPLETE: readonly unknown[] = ['3F000', '42P01', '42703', '42883', '42704', '42P10']

interface Diagnosis {
  readonly code: StorageErrorCode
  /** The part of the error message that follows the name of the database. */
  readonly text: string
}

/**
 * Converts an error into a `StorageError`. An error that is caused neither by the server's state
 * nor by the user is returned unchanged.
 */
export function asStorageError(error: unknown, place: string): unknown {
  if (error instanceof StorageError || !(error instanceof Error)) return error
  const trouble = 'severity' in error ? diagnoseServerError(error) : diagnoseConnectionError(error)
  if (trouble === undefined) return error
  return new StorageError(trouble.code, `${place} ${trouble.text}`, { cause: error })
}

/**
 * Classifies an error from the server by its SQLSTATE:
 * https://www.postgresql.org/docs/current/errcodes-appendix.html
 * @returns Undefined if the error indicates a bug in this code.
 */
function diagnoseServerError(error: Error): Diagnosis | undefined {
  const { message } = error
  const code = String((error as { readonly code?: unknown }).code)
  if (code.startsWith('28') || code === '3D000') {
    // A pg_hba.conf rule that requires encryption produces the same code as an unknown user.
    const encryption =
      code === '28000' && /no encryption|SSL off/.test(message)
        ? '. If the server insists on encryption, remove sslmode=disable'
        : ''
    return {
      code: 'storage_not_writable',
      text: `refuses this node (${message}): check the user, password and database in ${URL_SETTING}${encryption}`,
    }
  }
  if (code === '42501')
    return {
      code: 'storage_not_writable',
      text: `refuses this node (${message}): its user must own the schema mpreg and the tables in it. If that schema does not exist yet, grant the user the right to create a schema, or make the schema mpreg for that user`,
    }
  if (code === '22021')
    return {
      code: 'storage_unfit',
      text: 'cannot store text with the character U+0000: remove that character',
    }
  if (code === '22P05')
    return {
      code: 'storage_unfit',
      text: `cannot store this text (${message}): use a database with the encoding UTF8`,
    }
  if (isRefusedSession(error, code))
    return {
      code: 'storage_unavailable',
      text: `refuses the kind of session that this node needs (${message}): check the options in ${URL_SETTING} and in PGOPTIONS. A pooler must be in session or transaction mode`,
    }
  if (SCHEMA_INCOMPLETE.includes(code))
    return {
      code: 'storage_unavailable',
      text: `lacks a part of the schema mpreg (${message}): wait until its restore has finished. If the database is new, start a node, which creates the schema`,
    }
  if (code === '53100') return { code: 'storage_full', text: 'has no space left on its disk' }
  // After a failover, the address may briefly still point to the old server.
  if (code === '25006')
    return {
      code: 'storage_unavailable',
      text: `cannot be used now (${message}): ${URL_SETTING} must point to the server that accepts writes`,
    }
  // 55P03: another session held a lock for longer than the server lets a statement wait.
  return /^(?:08|40|53|55P03|57|58)/.test(code) ? unavailable(message) : undefined
}

/** PgBouncer has one code for all its errors, so only the message tells them apart. */
function isRefusedSession(error: Error, code: string): boolean {
  if (code === '08P01') return /startup parameter|statement pooling/.test(error.message)
  const isAtLogin = (error as { readonly severity?: unknown }).severity === 'FATAL'
  return isAtLogin && ['42704', '42601', '22023', '55P02'].includes(code)
}

/** OpenSSL surrounds its reason with a thread id and a place in its own sources. */
const OPENSSL_REASON = /:SSL routines:[^:]*:([^:]+):/

/** The first entry that matches the `code` of an error from Node.js or OpenSSL explains it. */
const CONNECTION_ERRORS: readonly (readonly [RegExp, (message: string) => string])[] = [
  [/^postgres_connect$/, (message) => message],
  [
    /^file_/,
    (message) =>
      `cannot be reached (${message}): see the files that ${URL_SETTING} and the PG variables name`,
  ],
  [
    /^(?:ENOENT|EACCES)$/,
    (message) =>
      `cannot be reached (${message}): see the files and the socket that ${URL_SETTING} names`,
  ],
  [
    /^ERR_TLS_CERT_ALTNAME/,
    (message) =>
      `has a certificate for another name (${message.trim()}): put that name into ${URL_SETTING}. To check only the authority in sslrootcert, write sslmode=verify-ca&uselibpqcompat=true`,
  ],
  [
    /^ERR_OSSL/,
    (message) =>
      `cannot be given this node's certificate (${message}): see sslcert, sslkey and sslpassword in ${URL_SETTING}`,
  ],
  [
    /^ERR_SSL/,
    (message) =>
      `did not complete the TLS handshake (${OPENSSL_REASON.exec(message)?.[1] ?? message.trim()}): see the client certificate and the TLS versions in ${URL_SETTING}`,
  ],
  [
    /REVOKED|CRL/,
    (message) =>
      `has a certificate that fails the check against the revocation list (${message}): replace the certificate, or update the list in sslcrl or ~/.postgresql/root.crl`,
  ],
  [
    /CERT|SIGNATURE|INVALID_(?:CA|PURPOSE)/,
    (message) =>
      `has a certificate that this node does not trust (${message}): add sslrootcert=FILE to ${URL_SETTING}, with the certificate of its authority, which providers offer for download. To encrypt without a check, write sslmode=no-verify. For the weaker checks of psql, add uselibpqcompat=true`,
  ],
]

function diagnoseConnectionError(error: Error): Diagnosis {
  const code = String((error as { readonly code?: unknown }).code ?? '')
  const message = error.message || code
  const [, explain] = CONNECTION_ERRORS.find(([codes]) => codes.test(code)) ?? []
  if (explain !== undefined) return { code: 'storage_unavailable', text: explain(message) }
  return unavailable(message)
}

function unavailable(message: string): Diagnosis {
  return {
    code: 'storage_unavailable',
    text: `cannot be used now (${message}): check that it is running, and that ${URL_SETTING} points to it`,
  }
}

/** Whether the server, or a pooler in front of it, has refused a connection as one too many. */
export function isFull(error: unknown): boolean {
  if (!(error instanceof Error) || !('severity' in error)) return false
  // Poolers have no code of their own for this.
  const isPoolerFull = /no more connections|max(?:imum)?[ _]?client|too many/i.test(error.message)
  return (error as { readonly code?: unknown }).code === '53300' || isPoolerFull
}

/** The server is starting or stopping, or cannot be reached. */
const OUTAGE_CODES = /^(?:57P0[1-3]|0800[0136]|ECONN|EPIPE|ETIMEDOUT|E\w+UNREACH|EAI_AGAIN)/
/** The driver has no codes for these errors, and PgBouncer has the same code for all. */
const OUTAGE_TEXTS = /timeout|terminated|no server that accepts|login has been failing/

/** Whether a connection has failed for a reason that may pass without a change of the settings. */
export function isOutage(error: unknown): boolean {
  const cause = error instanceof StorageError ? (error.cause ?? error) : error
  const { code, message, syscall } = Object(cause) as NodeJS.ErrnoException
  if ([undefined, '08P01', 'storage_unavailable'].includes(code)) return OUTAGE_TEXTS.test(message)
  // A server that is down has removed its Unix socket.
  return OUTAGE_CODES.test(String(code)) || (code === 'ENOENT' && syscall === 'connect')
}

/** Whether a statement has certainly had no effect. If its connection failed, it may have. */
export function wasRolledBack(error: unknown): boolean {
  if (!(error instanceof StorageError)) return true
  return 'severity' in Object(error.cause) && !/^(?:08|57P)/.test(String(sqlStateOf(error)))
}

/** Errors of a statement's data, of a conflict or of a timeout leave its connection usable. */
export function leavesConnectionUsable(error: unknown): boolean {
  return /^(?:22|23|40|55P03|57014)/.test(String(sqlStateOf(error)))
}

export function isSchemaIncomplete(error: unknown): boolean {
  return SCHEMA_INCOMPLETE.includes(sqlStateOf(error))
}

/** Returns the SQLSTATE of a server error, even if it is wrapped in a `StorageError`. */
export function sqlStateOf(error: unknown): unknown {
  const cause = error instanceof StorageError ? error.cause : error
  return (cause as { readonly code?: unknown } | undefined)?.code
}
