/** The functions that give signals to runs, also from the transactions of applications. */

import { ENCRYPTED_JSON, GENERATED_SIGNAL_ID, RELAY_ID } from '../../../wire/index.ts'
import { SIGNAL_KEY_AGES as AGES, JOB_PARTS, LASTING_KEYS_KEPT } from '../../job-table.ts'
import { isEncrypted, keyIdIn } from '../encrypted-rows.ts'
import { EVENTS } from '../life-cycle.ts'
import { isReused } from './erasure.ts'
import { IS_START } from './fragments.ts'
import { checkSignal } from './required-encryption.ts'

const IS_KEY = `queue = of_queue AND job = job_id AND starts_with(name, '${JOB_PARTS.signalKey}')`
const KEYS_OF_ROUNDS = `mpreg.job_part WHERE ${IS_KEY} AND starts_with(value, '${AGES.round}')`

/**
 * Whether a committed `startOrSignal` must come before the signal with this key. After a minute it
 * no longer holds up others, because there may be no process that can begin its run.
 */
export const isBehindStart = (queue: string, id: string, key: string): string => `(
      SELECT prepared->>'key' <> ${key} AND (prepared->>'at')::float8 > date_part('epoch', now()) - 60
      FROM mpreg.pending_signal WHERE queue = ${queue} AND job = ${id} AND ${IS_START} ORDER BY id LIMIT 1)`

const INTO_OUTBOX = `INSERT INTO mpreg.pending_signal (queue, job, prepared) VALUES (to_queue, job_id,
    format('%s,"at":%s}', left(rtrim(prepared::text), -1), extract(epoch FROM clock_timestamp()))::json)`

export const SIGNAL_FUNCTIONS = `
-- Adds a signal to a job, and resumes the job if it is suspended. "origin" is a SignalOrigin, and "start"
-- is JSON or null. It returns a SignalOutcome, and the state that the job had. Both types, and the
-- rules, are in job-life-cycle.ts of the queues. "sent_at" replaces the present time, in Unix seconds.
CREATE OR REPLACE FUNCTION mpreg.store_signal(
  of_queue integer, job_id text, signal_key text, signal_name text, payload text, start text,
  origin text, max integer, sent_at numeric, OUT outcome text, OUT state text, OUT wait text
) LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
  j mpreg.job;
BEGIN
  SELECT * INTO j FROM mpreg.job WHERE queue = of_queue AND name = job_id FOR NO KEY UPDATE;
  state := coalesce(j.state, 'unknown');
  outcome := CASE
    WHEN j.state IS NULL THEN 'refused'
    WHEN EXISTS (SELECT FROM mpreg.job_part WHERE queue = of_queue AND job = job_id AND name = signal_key)
      THEN 'repeated'
    WHEN origin = 'transaction' THEN 'stored'
    WHEN origin = 'senderForRetry' AND j.state IN ('failed', 'expired')
      THEN CASE WHEN j.signals < max THEN 'stored' ELSE 'full' END
    WHEN j.state IN ('completed', 'removed') OR j.ended IS NOT NULL AND origin <> 'node' THEN 'refused'
    WHEN j.is_closed AND origin <> 'node' THEN 'ending'
    WHEN j.slot_stage = 'cancelling' AND start IS NOT NULL THEN 'ending'
    WHEN j.signals >= max THEN 'full'
    ELSE 'stored' END;
  IF outcome <> 'stored' THEN
    RETURN;
  END IF;
  -- This is the outcome of a relay, and another customer's run may have taken the id.
  -- A stored run may name its relay only in a step.
  IF origin = 'node' AND signal_name ~ '^"${RELAY_ID.source}"$' THEN
    PERFORM FROM mpreg.job_part
    WHERE queue = of_queue AND job = job_id AND name = '${JOB_PARTS.descendant}' || btrim(signal_name, '"');
    IF NOT FOUND AND NOT mpreg.is_in_steps(of_queue, job_id, signal_name) THEN
      outcome := 'refused';
      state := 'unknown';
      RETURN;
    END IF;
  END IF;
  -- signal_prepared has checked the signal of a transaction.
  IF origin <> 'transaction' THEN
    ${checkSignal('of_queue', 'signal_name', 'payload')};
  END IF;
  -- Workers order signals by their times, so a signal is never older than the one before it.
  IF sent_at IS NOT NULL THEN
    sent_at := greatest(sent_at, (
      SELECT substring(value FROM '","at":([0-9.]+)')::numeric FROM mpreg.job_part
      WHERE queue = of_queue AND job = job_id AND name = 'signal/' || lpad((j.signals - 1)::text, 8, '0')));
  END IF;
  INSERT INTO mpreg.job_part (queue, job, name, value) VALUES
    (of_queue, job_id, signal_key, CASE
      WHEN start IS NOT NULL OR starts_with(signal_key, '${JOB_PARTS.signalKey}${GENERATED_SIGNAL_ID}')
      THEN '${AGES.lasting}' ELSE '${AGES.fresh}' END),
    (of_queue, job_id, 'signal/' || lpad(j.signals::text, 8, '0'), format(
      '{"name":%s,"at":%s,"value":%s%s}',
      signal_name, coalesce(sent_at, extract(epoch FROM clock_timestamp())::numeric), payload, ',"start":' || start));
  UPDATE mpreg.job SET signals = signals + 1 WHERE queue = of_queue AND name = job_id;
  IF j.state = 'suspended' THEN
    wait := j.envelope->>'wait';
    PERFORM mpreg.resume_job(j);
  END IF;
END $$;

-- Like store_signal, but the signals of committed transactions come first.
CREATE OR REPLACE FUNCTION mpreg.add_signal(
  of_queue integer, job_id text, signal_key text, signal_name text, payload text, start text,
  origin text, max integer, OUT outcome text, OUT state text, OUT wait text
) LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
  IF EXISTS (SELECT FROM mpreg.pending_signal WHERE queue = of_queue AND job = job_id) THEN
    -- The signals for a run that has ended are left to the poll, which reports them.
    PERFORM mpreg.deliver_signals_of(of_queue, job_id) FROM mpreg.job
    WHERE queue = of_queue AND name = job_id AND ended IS NULL;
    IF origin <> 'node' AND ${isBehindStart('of_queue', 'job_id', 'signal_key')} THEN
      outcome := 'ending';
      state := 'blocked';
      RETURN;
    END IF;
  END IF;
  SELECT * INTO outcome, state, wait
  FROM mpreg.store_signal(of_queue, job_id, signal_key, signal_name, payload, start, origin, max, NULL);
END $$;

-- Called when a run starts over. SIGNAL_KEY_AGES in job-table.ts has the rules.
CREATE OR REPLACE FUNCTION mpreg.age_signal_keys(of_queue integer, job_id text) RETURNS void
  LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
  latest integer := (SELECT max(substr(value, ${AGES.round.length + 1})::integer) FROM ${KEYS_OF_ROUNDS});
BEGIN
  DELETE FROM mpreg.job_part WHERE ${IS_KEY} AND value = '${AGES.old}';
  UPDATE mpreg.job_part
  SET value = CASE value WHEN '${AGES.fresh}' THEN '${AGES.old}'
    ELSE '${AGES.round}' || lpad((coalesce(latest, 0) + 1)::text, 8, '0') END
  WHERE ${IS_KEY} AND value IN ('${AGES.fresh}', '${AGES.lasting}');
  DELETE FROM ${KEYS_OF_ROUNDS} AND value < (
    SELECT value FROM ${KEYS_OF_ROUNDS} ORDER BY value DESC OFFSET ${LASTING_KEYS_KEPT - 1} LIMIT 1);
END $$;

-- Stores a new run as a blocked job with nothing to wait for, together with its signal, which follows
-- the records of the "inherited" ones. It replaces the job that ended at "ended_at", or requires that there
-- is none if that is null. It returns false if that is no longer so, if the handler of the ended job
-- still holds its key, or if that job has had the signal.
CREATE OR REPLACE FUNCTION mpreg.begin_job(
  of_queue integer, job_id text, ended_at timestamptz, job_message text, job_key text, job_trace text,
  signal_key text, signal_name text, payload text, start text, inherited text[]
) RETURNS boolean LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
  IF strpos(array_to_string(inherited, ''), '"value":${ENCRYPTED_JSON}') > 0 AND NOT ${isEncrypted('job_message')} THEN
    RAISE check_violation USING MESSAGE = 'this work is encrypted, and is left to a process that has its key';
  END IF;
  IF ended_at IS NOT NULL THEN
    -- A redrive locks the dead letter before the job.
    PERFORM FROM mpreg.message WHERE queue = of_queue AND name = job_id FOR UPDATE;
    PERFORM FROM mpreg.job
    WHERE queue = of_queue AND name = job_id AND ended = ended_at
      AND NOT EXISTS (SELECT FROM mpreg.message WHERE queue = of_queue AND name = job_id AND died IS NULL)
    FOR NO KEY UPDATE;
    IF NOT FOUND THEN
      RETURN false;
    END IF;
    IF EXISTS (SELECT FROM mpreg.job_part WHERE queue = of_queue AND job = job_id AND name = signal_key) THEN
      RETURN false;
    END IF;
    DELETE FROM mpreg.message WHERE queue = of_queue AND name = job_id;
    DELETE FROM mpreg.job_part
    WHERE queue = of_queue AND job = job_id AND NOT starts_with(name, 'signalled/')
      AND NOT starts_with(name, '${JOB_PARTS.answer}') AND name <> '${JOB_PARTS.followsKept}'
      AND NOT starts_with(name, '${JOB_PARTS.descendant}');
    PERFORM mpreg.age_signal_keys(of_queue, job_id);
  END IF;
  -- The run takes its place in the line for a slot now, although its message comes a moment later.
  -- Other runs have the id of their message as their place, so it draws one that no message will have.
  WITH run AS (
    SELECT of_queue AS queue, job_id AS name, job_message AS message, job_key AS key, job_trace AS trace,
      cardinality(inherited) AS signals, nextval('mpreg.message_id_seq') AS slot_order, ended_at AS ended)
  ${EVENTS.start('run')};
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  INSERT INTO mpreg.job_part (queue, job, name, value)
  SELECT of_queue, job_id, 'signal/' || lpad((place - 1)::text, 8, '0'), value
  FROM unnest(inherited) WITH ORDINALITY AS signal (value, place);
  PERFORM mpreg.store_signal(
    of_queue, job_id, signal_key, signal_name, payload, start, 'sender', cardinality(inherited) + 1, NULL);
  RETURN true;
END $$;

-- This follows begin_job, as tag_job does.
CREATE OR REPLACE FUNCTION mpreg.backdate_job(of_queue integer, job_id text, sent timestamptz) RETURNS boolean
  LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
  UPDATE mpreg.job SET submitted = sent WHERE queue = of_queue AND name = job_id;
  RETURN FOUND;
END $$;

-- An application calls this function to signal a run inside its own transaction. The signal goes into an
-- outbox, because add_signal would lock the run until the commit, and stall the statements that many runs
-- share. The weak lock only keeps the run from closing, so that it does not end over this signal.
--
-- It returns null if the queue is not in this database, and otherwise the state of the run as a JSON
-- string. Clients take a signal for refused if that is completed, cancelled or removed.
CREATE OR REPLACE FUNCTION mpreg.signal_prepared(queue_id uuid, prepared json) RETURNS json
LANGUAGE plpgsql SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
  to_queue integer := (SELECT number FROM mpreg.queue WHERE id = queue_id);
  job_id text := prepared->>'id';
  j record;
  deadline timestamptz := clock_timestamp() + interval '10 seconds';
BEGIN
  IF to_queue IS NULL THEN
    RETURN NULL;
  END IF;
  ${checkSignal('to_queue', "prepared->>'name'", "prepared->>'value'")};
  -- A startOrSignal needs no lock, because its run is chosen after the commit. Later signals follow it.
  IF ${IS_START} OR EXISTS (
    SELECT FROM mpreg.pending_signal p WHERE queue = to_queue AND job = job_id AND p.${IS_START})
  THEN
    IF EXISTS (SELECT FROM mpreg.fingerprint WHERE queue = to_queue AND text = 'erased ' || job_id AND ends > now())
      OR ${isReused('to_queue', 'job_id')}
    THEN
      RETURN '"removed"';
    ELSIF EXISTS (SELECT FROM mpreg.job_part WHERE queue = to_queue AND job = job_id AND name = prepared->>'key') THEN
      RETURN '"queued"';
    ELSIF (SELECT ended IS NULL AND signals >= (prepared->>'max')::integer FROM mpreg.job WHERE queue = to_queue AND name = job_id) THEN
      RETURN '"full"';
    END IF;
    ${INTO_OUTBOX};
    RETURN '"queued"';
  END IF;
  PERFORM FROM mpreg.job WHERE queue = to_queue AND name = job_id FOR KEY SHARE;
  LOOP
    SELECT state, ended, is_closed, signals INTO j FROM mpreg.job WHERE queue = to_queue AND name = job_id;
    IF NOT FOUND THEN
      RETURN '"unknown"';
    ELSIF EXISTS (SELECT FROM mpreg.job_part WHERE queue = to_queue AND job = job_id AND name = prepared->>'key') THEN
      RETURN '"queued"';
    END IF;
    EXIT WHEN j.ended IS NOT NULL OR NOT j.is_closed;
    -- A closed run may still go on, so the answer waits for the end of its delivery. A transaction
    -- that keeps one snapshot would never see that end.
    IF clock_timestamp() > deadline OR current_setting('transaction_isolation') IN ('repeatable read', 'serializable') THEN
      RAISE serialization_failure USING MESSAGE = format(
        'the signal was not stored, because run %s is about to complete; repeat the transaction', job_id);
    END IF;
    PERFORM pg_sleep(0.01);
  END LOOP;
  IF j.ended IS NOT NULL
    AND NOT (j.state IN ('failed', 'expired') AND (prepared->>'keep_for_retry')::boolean IS TRUE)
  THEN
    RETURN to_json(CASE WHEN j.state IN ('failed', 'expired') THEN 'removed' ELSE j.state END);
  ELSIF j.signals >= (prepared->>'max')::integer THEN
    RETURN '"full"';
  END IF;
  ${INTO_OUTBOX};
  RETURN to_json(j.state);
END $$;

-- Gives a run the signals that have been committed for it. Each keeps the time at which its
-- transaction sent it, so that it does not lose against a timeout while it is in the outbox.
--
-- It stops at a startOrSignal that needs a new run, or whose encryption key is not that of the open
-- run. committed-starts.ts takes over from there.
CREATE OR REPLACE FUNCTION mpreg.deliver_signals_of(of_queue integer, job_id text) RETURNS void
  LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
DECLARE
  place bigint;
  one json;
BEGIN
  PERFORM FROM mpreg.job WHERE queue = of_queue AND name = job_id FOR NO KEY UPDATE;
  FOR place, one IN SELECT id, prepared FROM mpreg.pending_signal WHERE queue = of_queue AND job = job_id ORDER BY id LOOP
    IF one->'run' IS NOT NULL THEN
      PERFORM FROM mpreg.job j
      WHERE queue = of_queue AND name = job_id AND ended IS NULL AND NOT is_closed
        AND slot_stage IS DISTINCT FROM 'cancelling' AND NOT (${isReused('of_queue', 'job_id')})
        AND coalesce(one->>'key_id', '') = ${keyIdIn('coalesce(j.message, (SELECT body FROM mpreg.message WHERE queue = of_queue AND name = job_id))')}
      FOR NO KEY UPDATE;
      EXIT WHEN NOT FOUND AND EXISTS (SELECT FROM mpreg.queue WHERE number = of_queue)
        AND NOT EXISTS (SELECT FROM mpreg.job_part WHERE queue = of_queue AND job = job_id AND name = one->>'key');
    END IF;
    DELETE FROM mpreg.pending_signal WHERE queue = of_queue AND job = job_id AND id = place;
    CONTINUE WHEN NOT FOUND;
    PERFORM mpreg.store_signal(of_queue, job_id,
      one->>'key', one->>'name', one->>'value', one->>'start', 'transaction', 0, (one->>'at')::numeric);
  END LOOP;
END $$;

-- Empties the outbox, except for runs that are locked or have yet to begin. It returns the queue of
-- each run, and the id of one that has ended in the meantime.
CREATE OR REPLACE FUNCTION mpreg.deliver_signals(runs_max integer, OUT to_queue integer, OUT ended_job text)
RETURNS SETOF record LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
DECLARE
  run record;
BEGIN
  FOR run IN
    SELECT queue, job FROM mpreg.pending_signal p GROUP BY 1, 2
    HAVING NOT bool_or(${IS_START})
      OR (SELECT ended IS NULL FROM mpreg.job WHERE queue = p.queue AND name = p.job)
      OR NOT EXISTS (SELECT FROM mpreg.queue WHERE number = p.queue)
    ORDER BY 1, 2 LIMIT runs_max
  LOOP
    SELECT CASE WHEN ended IS NOT NULL THEN name END INTO ended_job
    FROM mpreg.job WHERE queue = run.queue AND name = run.job FOR NO KEY UPDATE SKIP LOCKED;
    CONTINUE WHEN NOT FOUND AND EXISTS (SELECT FROM mpreg.job WHERE queue = run.queue AND name = run.job);
    PERFORM mpreg.deliver_signals_of(run.queue, run.job);
    to_queue := run.queue;
    RETURN NEXT;
  END LOOP;
END $$;
`
