/**
 * PostgreSQL as people rent it. No real provider was reached: each profile rebuilds the smallest
 * plan on a local server, from the documents that its comments name. PgBouncer stands in for every
 * pooler. The provider's own storage, extensions and network are not modelled.
 */

type Settings = Readonly<Record<string, string | number>>

export interface Profile {
  readonly name: string
  /** The settings of the server. */
  readonly server?: Settings
  /** The defaults of the application's role. Those that the server's version lacks are left out. */
  readonly session?: Settings
  /** The attributes of the application's role, which is never a superuser. */
  readonly role?: string
  readonly requiresTls?: boolean
  /** The settings of each PgBouncer. One address leads to them in turn. */
  readonly poolers?: readonly Settings[]
}

const SUPABASE = {
  // Supabase, "Compute and Disk": the smallest instances. This figure is from memory.
  server: { max_connections: 60 },
  session: {
    // The repository supabase/postgres, postgresql.conf.j2.
    extra_float_digits: 0,
    // Supabase, "Database configuration": the global limit.
    statement_timeout: '2min',
  },
}

/** The repository supabase/postgres, pgbouncer.ini.j2. */
const SUPABASE_POOLER = { default_pool_size: 15, ignore_startup_parameters: 'extra_float_digits' }

/** Zalando's postgres-operator, "Configuration parameters": 60 connections for two poolers. */
const ZALANDO_POOLER = { pool_mode: 'transaction', max_db_connections: 30 }

/** No provider has these, but an administrator may set each of them for the application. */
const ODD_SESSION = {
  array_nulls: 'off',
  backslash_quote: 'off',
  bytea_output: 'escape',
  check_function_bodies: 'off',
  client_encoding: 'LATIN1',
  client_min_messages: 'log',
  DateStyle: 'SQL, DMY',
  default_transaction_deferrable: 'on',
  default_transaction_isolation: 'serializable',
  extra_float_digits: -8,
  idle_in_transaction_session_timeout: '20s',
  idle_session_timeout: '7s',
  IntervalStyle: 'sql_standard',
  lock_timeout: '15s',
  quote_all_identifiers: 'on',
  row_security: 'off',
  search_path: 'nowhere',
  standard_conforming_strings: 'off',
  statement_timeout: '20s',
  synchronous_commit: 'off',
  TimeZone: 'Pacific/Chatham',
  transaction_timeout: '30s',
  transform_null_equals: 'on',
  work_mem: '64kB',
}

export const PROFILES: readonly Profile[] = [
  {
    name: 'Supabase in transaction mode',
    ...SUPABASE,
    poolers: [{ ...SUPABASE_POOLER, pool_mode: 'transaction' }],
  },
  {
    name: 'Supabase in session mode',
    ...SUPABASE,
    // Supabase's own pooler refuses more clients than its pool has, as its error in this mode says.
    poolers: [{ ...SUPABASE_POOLER, pool_mode: 'session', max_client_conn: 15 }],
  },
  {
    // Neon, "Connection pooling", for 0.25 compute units, as third parties quote it. Its
    // max_prepared_statements needs PgBouncer 1.21, and is left out.
    name: 'Neon',
    server: { max_connections: 104, superuser_reserved_connections: 7 },
    poolers: [{ pool_mode: 'transaction', default_pool_size: 93, query_wait_timeout: 120 }],
  },
  {
    name: 'RDS',
    // AWS, "Tuning PostgreSQL parameters": one connection for each 9,531,392 bytes, here of 768 MB.
    server: { max_connections: 84 },
    // AWS, "Using SSL with a PostgreSQL DB instance": rds.force_ssl is on from version 15.
    requiresTls: true,
  },
  {
    name: 'Cloud SQL',
    // Google, "Cloud SQL for PostgreSQL FAQ": the limit of db-f1-micro.
    server: { max_connections: 25 },
  },
  {
    // The plans Essential-0 and Essential-1, as third parties describe them.
    name: 'Heroku',
    role: 'CONNECTION LIMIT 20',
    requiresTls: true,
  },
  { name: 'the Zalando operator', poolers: [ZALANDO_POOLER, ZALANDO_POOLER] },
  { name: 'a server with odd settings', session: ODD_SESSION },
  {
    name: 'a small pooler with odd settings',
    session: ODD_SESSION,
    // Each transaction gets another session than the one before, and finds it emptied.
    poolers: [{ default_pool_size: 3, server_round_robin: 1, server_reset_query_always: 1 }],
  },
]
