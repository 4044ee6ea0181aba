/**
 * How a node connects to PostgreSQL: how long it waits, whether it encrypts, and what each session
 * begins with.
 */
import type { Pool, PoolClient } from 'pg'

export const CONNECTIONS_MAX = 10
const CONNECT_MS = 5_000
/** A server that hangs is as good as away. */
const ANSWER_MS = 30_000
/**
 * The server gives up before the node does. Otherwise it could still store a message after its
 * sender heard that it was not stored.
 * https://www.postgresql.org/docs/current/runtime-config-client.html, statement_timeout
 */
const STATEMENT_SECONDS = 25
/** Sooner than firewalls forget a silent connection. */
const KEEP_ALIVE_MS = 60_000

/**
 * A queue is empty one moment and long the next, and statistics follow minutes later: so statements
 * always go by the indexes that are made for them. A shorter limit that an administrator has set
 * stays.
 */
const SESSION = `SET jit = off; SET enable_seqscan = off; SET enable_hashjoin = off; SET enable_mergejoin = off; SET plan_cache_mode = force_generic_plan;
  SELECT set_config('statement_timeout', '${STATEMENT_SECONDS}s', false)
  WHERE current_setting('statement_timeout')::interval NOT BETWEEN interval '1 ms' AND interval '${STATEMENT_SECONDS} s'`

export async function createPool(url: string, node: string): Promise<Pool> {
  const { Pool } = await import('pg')
  const pool = new Pool({
    connectionString: checkedUrl(url),
    max: CONNECTIONS_MAX,
    connectionTimeoutMillis: CONNECT_MS,
    query_timeout: ANSWER_MS,
    keepAlive: true,
    keepAliveInitialDelayMillis: KEEP_ALIVE_MS,
    application_name: `mpreg ${node}`,
    onConnect: (client) => client.query(SESSION),
    types: { getTypeParser: (type: number) => PARSERS.get(type) ?? ((text: string) => text) },
  })
  // An idle connection that breaks is replaced by the next call.
  pool.on('error', () => {})
  return pool
}

/**
 * The driver checks the certificate in each of these modes, warns that its next release will not,
 * and names the one that stays strict. https://www.npmjs.com/package/pg-connection-string, "SSL"
 */
function checkedUrl(url: string): string {
  if (url.includes('uselibpqcompat=')) return url
  return url.replace(/([?&]sslmode=)(?:prefer|require|verify-ca)(?=&|$)/, '$1verify-full')
}

/**
 * A warning, unless the connection is encrypted, stays on this machine, or is meant to be as it is.
 */
export function encryptionRemark(
  { host, ssl }: Pick<PoolClient, 'host' | 'ssl'>,
  url: string,
): string | undefined {
  const isMeant = /[?&]sslmode=disable(?:&|$)/.test(url) || process.env.PGSSLMODE === 'disable'
  if (ssl || isMeant || isThisMachine(host)) return undefined
  return `messages travel to PostgreSQL at ${host} without encryption: add ?sslmode=verify-full to persistence_config.postgres_url, or ?sslmode=disable if that is meant`
}

/** A path is a socket in the file system. */
function isThisMachine(host: string): boolean {
  return host === '' || /^(?:\/|localhost$|127\.|::1$)/.test(host)
}

/** By type: https://github.com/postgres/postgres/blob/master/src/include/catalog/pg_type.dat */
const PARSERS: ReadonlyMap<number, (text: string) => unknown> = new Map<
  number,
  (text: string) => unknown
>([
  [16, (text) => text === 't'],
  [20, Number],
  [23, Number],
  [701, Number],
])
