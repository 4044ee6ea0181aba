import type { Migration } from './migration.ts'

/**
 * Lets a job be suspended and signalled. A suspended job has no message: its row keeps what is
 * needed to add the message again. Earlier releases ignore such a row.
 *
 * Suspending and signalling both lock the job's row, so either the suspension sees the signal, or
 * the signal finds the job suspended.
 */
export const jobSteps: Migration = {
  number: 40,
  name: 'job steps',
  locks: { job: 'ACCESS EXCLUSIVE' },
  sql: `
ALTER TABLE mpreg.job
  ADD COLUMN wake     timestamptz, -- When a suspended job resumes, unless a signal comes first.
  ADD COLUMN envelope jsonb,       -- The columns of its message, besides the body.
  ADD COLUMN signals  integer NOT NULL DEFAULT 0;
CREATE INDEX job_wake ON mpreg.job (wake) WHERE state = 'suspended';

CREATE FUNCTION mpreg.suspend_job(
  of_queue integer, job_id text, consumer text, claimed integer, seen integer, wake_at float8,
  OUT outcome text, OUT ms float8
) LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
  m mpreg.message;
  delivered timestamptz;
BEGIN
  SELECT * INTO m FROM mpreg.message
  WHERE queue = of_queue AND name = job_id AND coalesce(due > now(), false)
    AND consumer = ANY (consumers) AND attempt = claimed AND deliveries_max > 0
  FOR UPDATE;
  IF NOT FOUND THEN
    outcome := 'lost';
    RETURN;
  END IF;
  delivered := mpreg.delivered_at(m.due, m.consumers, m.pulled_for, m.pushed_for);
  UPDATE mpreg.job
  SET state = 'suspended', wake = to_timestamp(wake_at), message = m.body, started = NULL,
      envelope = jsonb_build_object('topic', m.topic, 'rank', m.rank, 'key', m.key,
        'fair_key', m.fair_key, 'deliveries_max', m.deliveries_max, 'pulled_for', m.pulled_for,
        'pushed_for', m.pushed_for),
      attempt_log = mpreg.with_attempt(
        attempt_log, m.attempt, m.consumers, coalesce(started, delivered), NULL)
  WHERE queue = of_queue AND name = job_id AND signals <= seen;
  IF NOT FOUND THEN
    outcome := 'signalled';
    RETURN;
  END IF;
  DELETE FROM mpreg.message WHERE id = m.id;
  outcome := 'suspended';
  ms := 1000 * date_part('epoch', now() - delivered);
END $$;

-- The caller has locked the job. Its message gets a new time of creation, the fourth member of its
-- head, so that the suspension does not count as time in the backlog.
CREATE FUNCTION mpreg.resume_job(j mpreg.job) RETURNS void LANGUAGE plpgsql
  SET enable_seqscan = off AS $$
BEGIN
  INSERT INTO mpreg.message
    (queue, name, topic, rank, key, fair_key, deliveries_max, pulled_for, pushed_for, body)
  SELECT j.queue, j.name, topic, rank, key, fair_key, deliveries_max, pulled_for, pushed_for,
    (SELECT head[1] || extract(epoch FROM now()) || substr(j.message, length(head[1] || head[2]) + 1)
     FROM regexp_match(split_part(j.message, chr(10), 1),
       $re$^(\\[ (?:"(?:[^"\\\\]|\\\\.)*",){3})([^,]+)$re$) head)
  FROM jsonb_populate_record(NULL::mpreg.message, j.envelope)
  ON CONFLICT DO NOTHING;
  -- The trigger job_added has made the job a queued one, and has cleared its progress.
  IF j.progress_count > 0 THEN
    UPDATE mpreg.job SET progress = j.progress, progress_count = j.progress_count
    WHERE queue = j.queue AND name = j.name;
  END IF;
END $$;

CREATE FUNCTION mpreg.signal_job(
  of_queue integer, job_id text, signal_key text, signal_name text, payload text, max integer
) RETURNS text LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
  j mpreg.job;
BEGIN
  SELECT * INTO j FROM mpreg.job WHERE queue = of_queue AND name = job_id FOR NO KEY UPDATE;
  IF NOT FOUND THEN
    RETURN 'unknown';
  ELSIF EXISTS (
    SELECT FROM mpreg.job_part WHERE queue = of_queue AND job = job_id AND name = signal_key
  ) THEN
    RETURN 'queued';
  ELSIF j.state IN ('completed', 'removed') THEN
    RETURN j.state;
  ELSIF j.signals >= max THEN
    RETURN 'full';
  END IF;
  INSERT INTO mpreg.job_part (queue, job, name, value) VALUES
    (of_queue, job_id, signal_key, ''),
    (of_queue, job_id, 'signal/' || lpad(j.signals::text, 8, '0'), format(
      '{"name":%s,"at":%s,"value":%s}', signal_name, extract(epoch FROM clock_timestamp()), payload));
  UPDATE mpreg.job SET signals = signals + 1 WHERE queue = of_queue AND name = job_id;
  IF j.state = 'suspended' THEN
    PERFORM mpreg.resume_job(j);
  END IF;
  RETURN j.state;
END $$`,
}
