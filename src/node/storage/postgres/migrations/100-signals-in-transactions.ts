import type { Migration } from './migration.ts'

/**
 * Lets an application signal a run in its own transaction, through an outbox. `signal_job` would
 * lock the run until the commit, and stall the statements that many runs share.
 */
export const signalsInTransactions: Migration = {
  number: 100,
  name: 'signals in transactions',
  sql: `
CREATE TABLE IF NOT EXISTS mpreg.pending_signal (
  queue    integer NOT NULL,
  job      text COLLATE "C" NOT NULL,
  id       bigint GENERATED ALWAYS AS IDENTITY,
  prepared json NOT NULL,
  PRIMARY KEY (queue, job, id)
);

-- Returns the state of the run as a JSON string, or NULL if the queue is not in this database.
CREATE OR REPLACE FUNCTION mpreg.signal_prepared(queue_id uuid, prepared json) RETURNS json
LANGUAGE plpgsql SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
  to_queue integer := (SELECT number FROM mpreg.queue WHERE id = queue_id);
  job_id text := prepared->>'id';
  j record;
BEGIN
  IF to_queue IS NULL THEN
    RETURN NULL;
  END IF;
  SELECT state, signals INTO j FROM mpreg.job WHERE queue = to_queue AND name = job_id;
  IF NOT FOUND THEN
    RETURN '"unknown"';
  ELSIF j.state IN ('completed', 'removed') THEN
    RETURN to_json(j.state);
  ELSIF j.signals >= (prepared->>'max')::integer THEN
    RETURN '"full"';
  END IF;
  INSERT INTO mpreg.pending_signal (queue, job, prepared) VALUES (to_queue, job_id, prepared);
  RETURN to_json(j.state);
END $$;
REVOKE EXECUTE ON FUNCTION mpreg.signal_prepared FROM PUBLIC;

-- Gives committed signals to their runs, and returns their queues. It skips a run that is locked.
CREATE OR REPLACE FUNCTION mpreg.deliver_signals(runs_max integer, signals_max integer)
RETURNS SETOF integer LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
DECLARE
  run record;
  one json;
BEGIN
  FOR run IN SELECT DISTINCT queue, job FROM mpreg.pending_signal ORDER BY 1, 2 LIMIT runs_max LOOP
    PERFORM FROM mpreg.job WHERE queue = run.queue AND name = run.job FOR NO KEY UPDATE SKIP LOCKED;
    CONTINUE WHEN NOT FOUND
      AND EXISTS (SELECT FROM mpreg.job WHERE queue = run.queue AND name = run.job);
    FOR one IN
      WITH taken AS (
        DELETE FROM mpreg.pending_signal WHERE queue = run.queue AND job = run.job RETURNING *)
      SELECT prepared FROM taken ORDER BY id
    LOOP
      PERFORM mpreg.signal_job(
        run.queue, run.job, one->>'key', one->>'name', one->>'value', signals_max);
    END LOOP;
    RETURN NEXT run.queue;
  END LOOP;
END $$`,
}
