/** Keeps a failed run under another id. See jobs/server/front/jobs/kept-runs.ts. */
import { JOB_PARTS } from '../../job-table.ts'
import { EVENTS } from '../life-cycle.ts'
import { refusesForks, TOMBSTONE_LOCK } from './erasure.ts'

const KEPT = `(
      SELECT of_queue AS queue, kept_id AS name, kept_message AS message, '[]' AS after,
        run.key, run.trace, run.signals, run.slot_order, run.tags, NULL::text AS parent,
        kept_error AS error, NULL::text AS cause, kept_log AS attempt_log)`

export const KEPT_RUN_FUNCTIONS = `
-- Calls begin_job, and stores the run that it replaces as "kept_id". The caller passes that run's texts,
-- because they may need to be encrypted again. It also returns false if they lack a signal.
CREATE OR REPLACE FUNCTION mpreg.begin_job_and_keep(
  of_queue integer, job_id text, ended_at timestamptz, job_message text, job_key text, job_trace text,
  signal_key text, signal_name text, payload text, start text, inherited text[],
  kept_id text, kept_message text, kept_error text, kept_log jsonb, part_names text[], part_values text[]
) RETURNS boolean LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
DECLARE
  run mpreg.job;
BEGIN
  PERFORM pg_advisory_xact_lock_shared(${TOMBSTONE_LOCK}, of_queue);
  PERFORM FROM mpreg.message WHERE queue = of_queue AND name = job_id FOR UPDATE;
  -- A transaction that has signalled the run holds a weak lock on it, and its signal belongs to that run.
  PERFORM FROM mpreg.job WHERE queue = of_queue AND name = job_id FOR UPDATE SKIP LOCKED;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  PERFORM mpreg.deliver_signals_of(of_queue, job_id);
  SELECT * INTO run FROM mpreg.job WHERE queue = of_queue AND name = job_id;
  IF run.signals > (SELECT count(*) FROM unnest(part_names) one WHERE starts_with(one, '${JOB_PARTS.signal}')) THEN
    RETURN false;
  ELSIF NOT mpreg.begin_job(of_queue, job_id, ended_at, job_message, job_key, job_trace,
    signal_key, signal_name, payload, start, inherited)
  THEN
    RETURN false;
  ELSIF ${refusesForks('of_queue', 'job_id', 'run.submitted')} THEN
    -- The run is being erased, and that erasure might not find the copy.
    RETURN true;
  END IF;
  PERFORM set_config('mpreg.kept_id', kept_id, true);
  ${EVENTS.block(KEPT)};
  ${EVENTS.failDependency(KEPT)};
  -- A failure hook that has the run at this moment is not called again.
  UPDATE mpreg.job
  SET submitted = run.submitted, scheduled_ms = run.scheduled_ms, attempts = run.attempts,
      reason = run.reason, parent = run.parent, children = run.children,
      failure_due = CASE WHEN run.failure_due <= now() THEN run.failure_due END
  WHERE queue = of_queue AND name = kept_id;
  UPDATE mpreg.job_part SET job = kept_id
  WHERE queue = of_queue AND job = job_id AND starts_with(name, '${JOB_PARTS.descendant}');
  INSERT INTO mpreg.job_part (queue, job, name, value)
  SELECT of_queue, kept_id, name, value FROM unnest(part_names, part_values) AS part (name, value)
  UNION ALL
  SELECT of_queue, job_id, '${JOB_PARTS.followsKept}', ''
  ON CONFLICT DO NOTHING;
  RETURN true;
END $$;
`
