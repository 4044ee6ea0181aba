/**
 * The functions that suspend, resume, restart and close a run. Each locks the message before the
 * job, as all statements do. Signalling also locks the job, so either these functions see a signal,
 * or the signal sees what they have done.
 */

import { LATE_FORK_REFUSAL } from '../../../wire/index.ts'
import { INTERRUPTED_NOTE, REWOUND_PARTS } from '../../job-table.ts'
import { EVENTS, MAY_NEED_SLOT } from '../life-cycle.ts'
import { refusesForks, TOMBSTONE_LOCK } from './erasure.ts'
import { DELIVERED_AT, ENVELOPE, isClaimed, OWN_DELIVERIES_MAX } from './fragments.ts'
import { CHECKS_ENCRYPTION } from './required-encryption.ts'

const CLAIMED = `mpreg.message m
  WHERE m.queue = of_queue AND m.name = job_id AND ${isClaimed('consumer', 'claimed', 'of_token')}`

/** See `PostgresJobFacts.timeOffset`. The facts lack it if the head of the message is not ASCII. */
const TIME_OFFSET = String.raw`coalesce((m.job_facts->'timeOffset')::integer,
    length(substring(split_part(m.body, chr(10), 1) FROM $re$^\[ (?:"(?:[^"\\]|\\.)*",){3}$re$)))`

export const STEP_FUNCTIONS = `
-- Ends a delivery, unless the job has more signals than its worker has seen. A suspended job has no
-- message, so its row keeps what is needed to add the message again.
CREATE OR REPLACE FUNCTION mpreg.suspend_job(
  of_queue integer, job_id text, consumer text, claimed integer, of_token text, seen integer,
  wake_at float8, wait jsonb, OUT outcome text, OUT ms float8
) LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
  found_message mpreg.message;
  is_borrower boolean;
BEGIN
  SELECT * INTO found_message FROM ${CLAIMED} FOR UPDATE;
  IF NOT FOUND THEN
    outcome := 'lost';
    RETURN;
  END IF;
  -- The count of attempts starts again, so the job loses the deliveries that it has got by waiting.
  IF found_message.postponed IS NOT NULL THEN
    SELECT ${OWN_DELIVERIES_MAX} INTO found_message.deliveries_max FROM (SELECT found_message.*) m;
  END IF;
  ${EVENTS.suspend(`(
    SELECT m.*, ${DELIVERED_AT} AS delivered, to_timestamp(wake_at) AS wake, seen AS signals_seen,
      jsonb_build_object(${ENVELOPE})
        || CASE WHEN wait IS NULL THEN '{}' ELSE jsonb_build_object('wait', wait) END AS envelope
    FROM (SELECT found_message.*) m)`)}
  RETURNING 1000 * date_part('epoch', now() - e.delivered), job.slot_stage = 'begun' AND job.slot_depth > 0
  INTO ms, is_borrower;
  IF NOT FOUND THEN
    outcome := 'signalled';
    RETURN;
  END IF;
  DELETE FROM mpreg.message WHERE id = found_message.id;
  IF is_borrower THEN
    PERFORM mpreg.step_aside(of_queue, job_id, coalesce(wait ? 'yieldsSlot', false));
  END IF;
  outcome := 'suspended';
END $$;

-- The caller has locked the job. Its message gets a new time of creation, the fourth member of its
-- head, so that the suspension does not count as time in the backlog.
CREATE OR REPLACE FUNCTION mpreg.resume_job(j mpreg.job) RETURNS void LANGUAGE plpgsql
  SET enable_seqscan = off AS $$
DECLARE
  m mpreg.message := jsonb_populate_record(NULL::mpreg.message, j.envelope);
  time_start integer;
  may_need_slot boolean;
BEGIN
  m.name := j.name;
  m.body := j.message;
  time_start := ${TIME_OFFSET} + 1;
  INSERT INTO mpreg.message (queue, name, topic, rank, key, fair_key, is_job, job_facts,
    priority, max_retries, delay_seconds, deliveries_max, pulled_for, pushed_for, tags, body)
  SELECT j.queue, j.name, m.topic, m.rank, m.key, m.fair_key, true, m.job_facts,
    m.priority, m.max_retries, 0, m.deliveries_max, m.pulled_for, m.pushed_for, j.tags,
    overlay(m.body PLACING extract(epoch FROM now()) || ','
      FROM time_start FOR strpos(substr(m.body, time_start, 40), ','))
  WHERE ${CHECKS_ENCRYPTION}
  ON CONFLICT DO NOTHING
  RETURNING id INTO m.id;
  IF NOT FOUND THEN
    RETURN;
  END IF;
  ${EVENTS.wake('(SELECT j.queue, j.name, m.fair_key, m.job_facts AS facts)')}
  RETURNING ${MAY_NEED_SLOT} INTO may_need_slot;
  IF may_need_slot THEN
    PERFORM mpreg.hold_job(m.id);
  END IF;
END $$;

-- Replaces the history of a run with one list of records, and numbers the signals that stay from 0.
-- With a token, it also ends the delivery, so that no late write of that delivery reaches the new
-- history. It returns how long the delivery has taken, or null if it had ended before.
CREATE OR REPLACE FUNCTION mpreg.restart_job(
  of_queue integer, job_id text, consumer text, claimed integer, of_token text, records text,
  dropped integer[]
) RETURNS float8 LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
  kept text[];
  ms float8 := 0;
BEGIN
  PERFORM FROM ${CLAIMED} FOR UPDATE;
  IF NOT FOUND THEN
    RETURN NULL;
  END IF;
  PERFORM FROM mpreg.job WHERE queue = of_queue AND name = job_id FOR NO KEY UPDATE;
  -- A worker without a token may repeat its request while it still has the run.
  PERFORM FROM mpreg.job_part
  WHERE queue = of_queue AND job = job_id AND name = 'step/00000000' AND value = records;
  IF NOT FOUND THEN
    kept := ARRAY(
      SELECT value FROM mpreg.job_part
      WHERE queue = of_queue AND job = job_id AND starts_with(name, 'signal/')
        AND name NOT IN (SELECT 'signal/' || lpad(place::text, 8, '0') FROM unnest(dropped) place)
      ORDER BY name);
    DELETE FROM mpreg.job_part
    WHERE queue = of_queue AND job = job_id AND (starts_with(name, 'step/') OR starts_with(name, 'signal/'));
    PERFORM mpreg.age_signal_keys(of_queue, job_id);
    INSERT INTO mpreg.job_part (queue, job, name, value)
    SELECT of_queue, job_id, 'step/00000000', records
    UNION ALL
    SELECT of_queue, job_id, 'signal/' || lpad((place - 1)::text, 8, '0'), value
    FROM unnest(kept) WITH ORDINALITY AS signal (value, place);
    ${EVENTS.restart('(SELECT of_queue AS queue, job_id AS name, cardinality(kept) AS signals_kept)')};
  END IF;
  IF of_token IS NOT NULL THEN
    ms := (mpreg.suspend_job(of_queue, job_id, consumer, claimed, of_token, 2147483647, NULL, NULL)).ms;
    PERFORM mpreg.resume_job(j) FROM mpreg.job j WHERE queue = of_queue AND name = job_id;
  END IF;
  RETURN ms;
END $$;

-- Gives a run another history. JobStore.rewind of the queues has the rules, and SeenRun describes the
-- parameters that begin with "seen".
CREATE OR REPLACE FUNCTION mpreg.rewind_job(
  of_queue integer, job_id text, seen_submitted timestamptz, seen_ended timestamptz, seen_generation text,
  seen_signals integer, seen_next_list text, seen_conflicting_text text, names text[], texts text[],
  signal_count integer, job_message text
) RETURNS boolean LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
  held mpreg.message;
  run mpreg.job;
BEGIN
  PERFORM pg_advisory_xact_lock_shared(${TOMBSTONE_LOCK}, of_queue);
  SELECT * INTO held FROM mpreg.message WHERE queue = of_queue AND name = job_id FOR UPDATE;
  SELECT * INTO run FROM mpreg.job WHERE queue = of_queue AND name = job_id FOR NO KEY UPDATE;
  IF run.submitted IS DISTINCT FROM seen_submitted OR ${refusesForks('of_queue', 'job_id', 'run.submitted')} THEN
    RAISE '${LATE_FORK_REFUSAL}';
  END IF;
  IF (run.ended, run.signals) IS DISTINCT FROM (seen_ended, seen_signals)
    -- The run has been resumed between the two locks, or its last handler still holds its key.
    OR (run.state = 'queued') <> (held.id IS NOT NULL AND held.died IS NULL)
    OR EXISTS (
      SELECT FROM mpreg.job_part
      WHERE queue = of_queue AND job = job_id AND name >= seen_next_list AND name < 'step0'
        AND strpos(value, seen_conflicting_text) > 0)
    OR seen_generation <> coalesce((
      SELECT substring(value FROM $re$${INTERRUPTED_NOTE.generation.source}$re$) FROM mpreg.job_part
      WHERE queue = of_queue AND job = job_id AND name = 'step/00000000'), '')
  THEN
    RETURN false;
  END IF;
  IF run.ended IS NOT NULL THEN
    DELETE FROM mpreg.message WHERE id = held.id;
    ${EVENTS.start(`(
      SELECT run.queue, run.name, job_message AS message, run.key, run.trace, 0 AS signals,
        nextval('mpreg.message_id_seq') AS slot_order, run.ended)`)};
  ELSIF held.consumers IS NOT NULL THEN
    IF (mpreg.suspend_job(of_queue, job_id, held.consumers[1], held.attempt, held.token, 2147483647, NULL, NULL)).outcome = 'lost' THEN
      RETURN false;
    END IF;
  END IF;
  DELETE FROM mpreg.job_part WHERE queue = of_queue AND job = job_id
    AND (${REWOUND_PARTS.map((prefix) => `starts_with(name, '${prefix}')`).join(' OR ')});
  INSERT INTO mpreg.job_part (queue, job, name, value) SELECT of_queue, job_id, * FROM unnest(names, texts);
  UPDATE mpreg.job SET signals = signal_count, tags = run.tags, submitted = run.submitted, scheduled_ms = run.scheduled_ms
  WHERE queue = of_queue AND name = job_id RETURNING * INTO run;
  IF run.state = 'suspended' THEN
    PERFORM mpreg.resume_job(run);
  END IF;
  RETURN true;
END $$;

-- Makes a run refuse signals until its delivery ends, unless it has more than its worker has seen.
-- A transaction that has signalled the run holds a weak lock on its row, which only FOR UPDATE
-- conflicts with. While such a transaction is open, the outcome is "pending".
CREATE OR REPLACE FUNCTION mpreg.close_job(
  of_queue integer, job_id text, consumer text, claimed integer, of_token text, seen integer
) RETURNS text LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
  PERFORM FROM ${CLAIMED} FOR KEY SHARE;
  IF NOT FOUND THEN
    RETURN 'lost';
  END IF;
  PERFORM FROM mpreg.job WHERE queue = of_queue AND name = job_id FOR NO KEY UPDATE;
  PERFORM FROM mpreg.job WHERE queue = of_queue AND name = job_id FOR UPDATE SKIP LOCKED;
  IF NOT FOUND THEN
    RETURN 'pending';
  END IF;
  PERFORM mpreg.deliver_signals_of(of_queue, job_id);
  ${EVENTS.close('(SELECT of_queue AS queue, job_id AS name, seen AS signals_seen)')};
  RETURN CASE WHEN FOUND THEN 'closed' ELSE 'signalled' END;
END $$;

-- Returns open runs whose deadline has passed. A deadline stays in the past until its run is cleaning
-- up, because it keeps the run from completing. It does move closer to the present, so that runs
-- which nobody cancels cannot hide the others.
CREATE OR REPLACE FUNCTION mpreg.take_overdue_in(queues integer[], most integer, OUT of_queue integer, OUT job_id text)
RETURNS SETOF record LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
DECLARE
  is_cancelling boolean;
BEGIN
  -- A blocked job is being retried, and gets a new deadline with its message.
  FOR of_queue, job_id, is_cancelling IN
    SELECT queue, name, slot_stage = 'cancelling' FROM mpreg.job
    WHERE deadline <= now() AND ended IS NULL AND state <> 'blocked' AND queue - 0 = ANY (queues)
    ORDER BY deadline LIMIT most FOR NO KEY UPDATE SKIP LOCKED
  LOOP
    UPDATE mpreg.job
    SET deadline = CASE WHEN is_cancelling THEN NULL ELSE greatest(deadline, now() - interval '1 s') END
    WHERE queue = of_queue AND name = job_id;
    CONTINUE WHEN is_cancelling;
    RETURN NEXT;
  END LOOP;
END $$;
`
