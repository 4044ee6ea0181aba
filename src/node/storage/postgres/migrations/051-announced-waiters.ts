import type { Migration } from './migration.ts'

/**
 * Gives a job a hold in the transaction that adds its message, if the message has the header
 * `x-mpreg-job-waiter`. The rest of the function is that of migration 20.
 *
 * The header is unescaped by hand, because the server refuses to parse some JSON strings, and one
 * such message would fail the whole statement.
 */
export const announcedWaiters: Migration = {
  number: 51,
  name: 'announced waiters',
  sql: String.raw`
CREATE OR REPLACE FUNCTION mpreg.job_messages_added() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
  refused bigint[];
BEGIN
  IF NOT EXISTS (SELECT FROM added WHERE starts_with(body, '[ ')) THEN
    RETURN NULL;
  END IF;
  WITH sent AS (SELECT * FROM added WHERE starts_with(body, '[ ') AND died IS NULL),
  queued AS (
    INSERT INTO mpreg.job AS j (queue, name, state, key, trace)
    SELECT queue, name, 'queued', coalesce(key, nullif(fair_key, ''), replace_key),
           mpreg.job_trace(body)
    FROM sent
    ON CONFLICT (queue, name) DO UPDATE
    SET state = 'queued', ended = NULL, attempts = 0, error = NULL, reason = NULL, progress = '{}',
        progress_count = 0, message = NULL, children = coalesce(j.after, j.children), after = NULL,
        cause = NULL, failure_due = NULL, key = coalesce(j.key, excluded.key),
        trace = excluded.trace
    WHERE j.state NOT IN ('cancelled', 'completed')
    RETURNING queue, name),
  held AS (
    INSERT INTO mpreg.job_part (queue, job, name, value)
    SELECT queue, name, 'hold/ announced', 'parent/' || regexp_replace(
      coalesce(substring(header from $re$^(?:[^"\\]|\\.)*$re$), ''), $re$\\(.)$re$, $re$\1$re$, 'g')
    FROM sent, split_part(split_part(body, chr(10), 1), '"x-mpreg-job-waiter":"', 2) header
    WHERE header <> ''
    ON CONFLICT DO NOTHING)
  SELECT array_agg(id) INTO refused FROM sent
  WHERE (queue, name) NOT IN (SELECT queue, name FROM queued);
  -- These jobs were cancelled while a node released them, or another node was faster.
  IF refused IS NOT NULL THEN
    DELETE FROM mpreg.message WHERE id = ANY (refused);
  END IF;
  RETURN NULL;
END $$`,
}
