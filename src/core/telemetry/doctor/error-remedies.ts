/**
 * Says what to do about the errors whose meaning is the same in every application. The rows of a
 * dependency have only the code of an error, and other rows only its message, so both are matched.
 */

/** A match is kept when its message is withheld, so only the group `name` may match free text. */
const REMEDIES: readonly (readonly [RegExp, string])[] = [
  [
    /SQLSTATE 28|\b(?:28P01|ER_ACCESS_DENIED_ERROR|WRONGPASS|NOAUTH|EAUTH|HTTP 401)\b|password authentication failed/,
    'The server refuses the credentials. Check whether the password or key has been changed or has expired, and give the application the current one.',
  ],
  [
    /\b(?:SQLSTATE 42501|ER_(?:DB|TABLE)ACCESS_DENIED_ERROR|NOPERM|HTTP 403)\b|permission denied for\b/,
    "Give the application's account the permission that these requests need.",
  ],
  [
    /\bHTTP 429\b/,
    'That service limits the rate. Send fewer requests, wait between retries, or raise the quota.',
  ],
  [
    /\b(?:SQLSTATE (?:42703|42883)|42P01|ER_BAD_FIELD_ERROR|ER_NO_SUCH_TABLE)\b|(?:column|relation)(?<name> \S{1,130})? does not exist/,
    'The code and the schema of the database do not match. Run the missing migration, or deploy the code that belongs to the latest one.',
  ],
  [
    /violates (?:check|not-null|foreign key|unique) constraint/,
    'Compare the written data with that constraint, and check whether a migration is missing.',
  ],
  [
    /\b(?:SQLSTATE 53300|ER_CON_COUNT_ERROR)\b|too many clients already/,
    'The server has no connections left. Make the pools of its clients smaller, or raise its max_connections.',
  ],
  [
    /\b(?:SQLSTATE 3D000|ER_BAD_DB_ERROR)\b/,
    'Correct the name of the database in the connection settings, or create that database.',
  ],
  [
    /\b(?:SQLSTATE 25006|READONLY)\b|in a read-only transaction/,
    'The server accepts no writes. Check whether it has become a replica, and connect to the primary.',
  ],
  [
    /\b(?:40P01|ER_LOCK_DEADLOCK)\b|deadlock detected/,
    'Make these transactions take their locks in the same order, and retry the one that fails.',
  ],
  [
    /\bSQLSTATE 40001\b|could not serialize access/,
    'At this isolation level, concurrent transactions fail. Retry them, or check whether the level has been raised.',
  ],
  [
    /\b25P03\b|idle-in-transaction timeout/,
    'Move the slow work out of the transaction, or raise idle_in_transaction_session_timeout.',
  ],
  [
    /\bMISCONF\b/,
    'Redis accepts no writes, because it cannot save its data. Its log says what is wrong with its disk or folder.',
  ],
  [
    /no partition of relation\b/,
    'Create the missing partition, and check the job that should have done so.',
  ],
  [
    /\bNOSCRIPT\b/,
    'Redis forgets its scripts in a restart or a failover. Load them again, and make the client fall back to EVAL.',
  ],
  [/\b(?:SQLSTATE 53100|ENOSPC)\b/, 'Free some space on the full disk, or enlarge it.'],
  [/\b(?:SQLSTATE 53200|OOM)\b/, 'Free some memory on that server, or raise its limit.'],
  [/\b(?:ENOTFOUND|EAI_AGAIN)\b/, 'Check the name of that host, and the DNS server.'],
  [
    /\b(?:ECONNREFUSED|EHOSTUNREACH|ENETUNREACH|57P0[123])\b/,
    'Check that the server is running, and that the application has its current address and port.',
  ],
  [
    /CERT_HAS_EXPIRED|SELF_SIGNED_CERT|CERT_ALTNAME_INVALID|UNABLE_TO_VERIFY_LEAF|certificate has expired/,
    "Check the expiry, the names and the issuer of that server's certificate.",
  ],
]

/** Returns the fixed words by which {@link remedyForError} knows this error. */
export function signOfRemedy(error: string): string | undefined {
  const found = REMEDIES.find(([pattern]) => pattern.test(error))?.[0].exec(error)
  return found?.[0].replace(found.groups?.name ?? '', '')
}

/** Returns undefined if the error has no known meaning. */
export function remedyForError(error = ''): string | undefined {
  return REMEDIES.find(([pattern]) => pattern.test(error))?.[1]
}
