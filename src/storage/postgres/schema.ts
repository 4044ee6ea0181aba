/**
 * The tables in PostgreSQL, in a schema of their own. A change is a further entry of
 * {@link FORMATS}; one that is released stays as it is.
 */

import type { PoolClient } from 'pg'
import { StorageError } from '../errors.ts'
import { JOB_SCHEMA } from './job-schema.ts'
import { KEY_FUNCTIONS, KEY_TABLES } from './key-schema.ts'
import { SEND_FUNCTION } from './transaction-schema.ts'

const FORMATS: readonly string[] = [
  `
  CREATE TABLE mpreg.pair (
    namespace text COLLATE "C" NOT NULL, key text COLLATE "C" NOT NULL, value text NOT NULL, expires bigint,
    PRIMARY KEY (namespace, key)
  );
  -- Runs of nodes whose subscribers have messages. One that was not seen for a while is dead, and its messages are for others.
  CREATE TABLE mpreg.owner (id text PRIMARY KEY, node text NOT NULL, seen timestamptz NOT NULL);
  CREATE TABLE mpreg.queue (
    number serial PRIMARY KEY, cluster text NOT NULL, name text NOT NULL, config text NOT NULL, routes jsonb NOT NULL DEFAULT '{}', UNIQUE (cluster, name)
  );
  CREATE TABLE mpreg.message (
    id bigserial PRIMARY KEY, queue integer NOT NULL REFERENCES mpreg.queue ON DELETE CASCADE, name text COLLATE "C" NOT NULL, topic text NOT NULL,
    rank bigint NOT NULL, body text NOT NULL, sent timestamptz NOT NULL DEFAULT now(), deliveries_max integer NOT NULL,
    pulled_for float8 NOT NULL, pushed_for float8 NOT NULL, attempt integer NOT NULL DEFAULT 0, due timestamptz, consumers text[], owner text,
    died timestamptz, reason text, detail text, UNIQUE (queue, name)
  );
  CREATE INDEX message_waiting ON mpreg.message (queue, rank DESC, id) WHERE due IS NULL AND died IS NULL;
  CREATE INDEX message_timed ON mpreg.message (queue) WHERE due IS NOT NULL;
  CREATE INDEX message_due ON mpreg.message (due) WHERE due IS NOT NULL;
  CREATE INDEX message_dead ON mpreg.message (queue, died, id) WHERE died IS NOT NULL;
  CREATE INDEX message_owner ON mpreg.message (owner) WHERE owner IS NOT NULL;
  CREATE TABLE mpreg.fingerprint (
    queue integer NOT NULL REFERENCES mpreg.queue ON DELETE CASCADE, text text NOT NULL, message text NOT NULL, ends timestamptz NOT NULL,
    PRIMARY KEY (queue, text)
  );
  CREATE INDEX fingerprint_end ON mpreg.fingerprint (ends);
  CREATE TABLE mpreg.log (name text PRIMARY KEY, first bigint NOT NULL, next bigint NOT NULL, state text);
  CREATE TABLE mpreg.entry (log text NOT NULL, position bigint NOT NULL, body text NOT NULL, PRIMARY KEY (log, position));
  `,
  `
  -- What nodes know a queue by, whichever database it is in.
  ALTER TABLE mpreg.queue ADD COLUMN id uuid NOT NULL DEFAULT gen_random_uuid(), ADD COLUMN paused boolean NOT NULL DEFAULT false,
    ADD COLUMN shares jsonb NOT NULL DEFAULT '{}', ADD COLUMN paced timestamptz NOT NULL DEFAULT '-infinity';
  ALTER TABLE mpreg.message ADD COLUMN key text COLLATE "C", ADD COLUMN progress text, ADD COLUMN reporter text, ADD COLUMN reported timestamptz;
  -- Of the messages of a key one at a time has begun: delivered, and neither acknowledged nor given up.
  CREATE UNIQUE INDEX message_turn ON mpreg.message (queue, key) WHERE key IS NOT NULL AND attempt > 0 AND died IS NULL;
  CREATE INDEX message_keyed ON mpreg.message (queue, key, rank DESC, id) WHERE key IS NOT NULL AND due IS NULL AND died IS NULL;
  DROP INDEX mpreg.message_timed, mpreg.message_due, mpreg.message_owner;
  CREATE INDEX message_timed ON mpreg.message (queue, due) WHERE due IS NOT NULL;
  -- Of what was pushed to subscribers. A consumer that asked for a message may acknowledge it when the node has gone.
  CREATE INDEX message_pushed ON mpreg.message (owner) WHERE owner IS NOT NULL AND consumers = '{}';
  CREATE TABLE mpreg.served (
    queue integer NOT NULL REFERENCES mpreg.queue ON DELETE CASCADE, node text NOT NULL, consumer text NOT NULL, since timestamptz NOT NULL,
    taken bigint NOT NULL, PRIMARY KEY (queue, node, consumer, since)
  );
  CREATE TABLE mpreg.schedule (
    queue integer NOT NULL REFERENCES mpreg.queue ON DELETE CASCADE, name text NOT NULL, due bigint NOT NULL, body text NOT NULL, PRIMARY KEY (queue, name)
  );
  `,
]

/**
 * Tables that the last release does not know and skips, so that it can still open the database.
 * They have no format, and are made where they are missing.
 */
const ADDITIONS: Readonly<Record<string, string>> = {
  // Of keys that are too long for an index: `hash` stands for the key there.
  long_pair: `
    CREATE TABLE mpreg.long_pair (
      namespace text COLLATE "C" NOT NULL, hash text NOT NULL, key text COLLATE "C" NOT NULL, value text NOT NULL, expires bigint,
      PRIMARY KEY (namespace, hash)
    )`,
  key_pace: `${KEY_TABLES};${KEY_FUNCTIONS};${SEND_FUNCTION}`,
  job: JOB_SCHEMA,
}

/** Any number: nodes that start together make the tables one after another. */
const SCHEMA_LOCK = 0x4d505247
/** Large tables take their time. */
const MIGRATION_MS = 24 * 60 * 60 * 1_000

/**
 * Makes the tables, or brings them up to date.
 * @throws StorageError for those of a newer release
 */
export async function bringUpToDate(client: PoolClient, where: string): Promise<void> {
  const run = async (text: string, values: unknown[] = []) =>
    (await client.query<Record<string, unknown>>({ text, values, query_timeout: MIGRATION_MS }))
      .rows
  // IF NOT EXISTS asks for the right to create before it looks.
  const isMissing = async (expression: string) =>
    (await run(`SELECT ${expression} IS NULL AS missing`))[0]?.missing === true

  await run('BEGIN')
  try {
    await run('SET LOCAL statement_timeout = 0')
    await run('SELECT pg_advisory_xact_lock($1)', [SCHEMA_LOCK])
    if (await isMissing("to_regnamespace('mpreg')")) await run('CREATE SCHEMA mpreg')
    if (await isMissing("to_regclass('mpreg.format')"))
      await run('CREATE TABLE mpreg.format (format integer NOT NULL)')
    const format = ((await run('SELECT format FROM mpreg.format'))[0]?.format ?? 0) as number
    if (format > FORMATS.length) {
      throw new StorageError(
        'storage_newer',
        `the tables in ${where} have format ${format}, and this release of MPREG reads formats up to ${FORMATS.length}: run the newer release`,
      )
    }
    for (const sql of FORMATS.slice(format)) await run(sql)
    if (format < FORMATS.length) {
      await run('DELETE FROM mpreg.format')
      await run('INSERT INTO mpreg.format VALUES ($1)', [FORMATS.length])
    }
    for (const [table, sql] of Object.entries(ADDITIONS))
      if (await isMissing(`to_regclass('mpreg.${table}')`)) await run(sql)
    await run('COMMIT')
  } catch (error) {
    // On a connection that broke, the server does this by itself.
    await run('ROLLBACK').catch(() => {})
    throw error
  }
}
