import type { Migration } from './migration.ts'

const HAS_TICKET = "CASE WHEN slot_stage IS NOT NULL THEN state IN ('queued', 'suspended') END"

/*
 * The names of the columns have a prefix, because released statements join jobs with messages. The
 * indexes begin with `queue * 1` and have conditions of their own, so that each statement fits
 * exactly one index, whatever the statistics say.
 */
const COLUMNS = `
ALTER TABLE mpreg.job
  ADD COLUMN IF NOT EXISTS slot_stage    text,             -- delayed, waiting, begun or cancelling
  ADD COLUMN IF NOT EXISTS slot_order    bigint,           -- The id of the run's first message.
  ADD COLUMN IF NOT EXISTS slot_key      text COLLATE "C", -- Its fair key, or ''.
  ADD COLUMN IF NOT EXISTS slot_rivals   text COLLATE "C", -- Its replace key and its owner.
  ADD COLUMN IF NOT EXISTS slot_contests boolean,          -- True until it is seen without a rival.
  ADD COLUMN IF NOT EXISTS slot_due      timestamptz;      -- When its delay ends.

CREATE INDEX IF NOT EXISTS job_slot_line ON mpreg.job ((queue * 1), slot_stage, slot_key, slot_order)
  WHERE ${HAS_TICKET} AND slot_key IS NOT NULL;
CREATE INDEX IF NOT EXISTS job_slot_rivals ON mpreg.job ((queue * 1), slot_rivals, slot_order)
  WHERE ${HAS_TICKET} AND slot_rivals IS NOT NULL;
CREATE INDEX IF NOT EXISTS job_slot_contests ON mpreg.job ((queue * 1), slot_order)
  WHERE ${HAS_TICKET} AND slot_contests;
CREATE INDEX IF NOT EXISTS job_slot_due ON mpreg.job ((queue * 1), slot_due)
  WHERE ${HAS_TICKET} AND slot_due IS NOT NULL;
`

/**
 * Suspends the job of a message that has just entered its queue, unless it has a slot or needs
 * none. It locks no other job, so an application's open transaction delays no other run. A signal
 * resumes a held job like any other, and this function then suspends it again.
 */
const HOLD = `
CREATE OR REPLACE FUNCTION mpreg.hold_job(message_id bigint) RETURNS void LANGUAGE plpgsql
  SET enable_seqscan = off SET jit = off AS $$
DECLARE
  m mpreg.message;
  j mpreg.job;
  head text;
  replaces text;
BEGIN
  SELECT * INTO m FROM mpreg.message WHERE id = message_id;
  SELECT * INTO j FROM mpreg.job WHERE queue = m.queue AND name = m.name;
  IF NOT FOUND OR j.slot_stage IN ('begun', 'cancelling') THEN
    RETURN;
  END IF;
  IF j.slot_stage IS NULL THEN
    head := split_part(m.body, chr(10), 1);
    replaces := nullif(left(split_part(split_part(head, '"x-mpreg-run-replaces":"', 2), '"', 1), 2300), '');
    IF replaces IS NULL AND (coalesce(m.fair_key, '') = '' OR mpreg.open_limit(m.queue) IS NULL) THEN
      RETURN;
    END IF;
    j.slot_stage := CASE WHEN strpos(head, '"x-mpreg-run-nested":"') > 0 THEN 'begun'
      WHEN m.due IS NULL THEN 'waiting' ELSE 'delayed' END;
    -- A run that was started while there was no limit gets a negative order, and so goes first.
    UPDATE mpreg.job
    SET slot_stage = j.slot_stage,
        slot_order = coalesce(slot_order, CASE WHEN replaces IS NULL AND submitted < now()
          THEN (1000 * date_part('epoch', submitted - '9999-01-01Z'))::bigint ELSE m.id END),
        slot_key = coalesce(m.fair_key, ''), slot_contests = replaces IS NOT NULL,
        slot_rivals = replaces || ' ' || coalesce(substring(m.name FROM '^mpreg-user/([^/]+)/'), ''),
        slot_due = CASE WHEN j.slot_stage = 'delayed' THEN m.due END,
        envelope = jsonb_build_object('topic', m.topic, 'rank', m.rank, 'key', m.key,
          'fair_key', m.fair_key, 'deliveries_max', m.deliveries_max, 'pulled_for', m.pulled_for,
          'pushed_for', m.pushed_for, 'wait', jsonb_build_object('reason', 'a slot of their key',
            'sinceMs', round(1000 * date_part('epoch', clock_timestamp())), 'signals', '[]'::jsonb))
    WHERE queue = m.queue AND name = m.name;
  END IF;
  IF j.slot_stage <> 'begun' THEN
    UPDATE mpreg.job SET state = 'suspended', wake = NULL, message = m.body
    WHERE queue = m.queue AND name = m.name;
    DELETE FROM mpreg.message WHERE id = m.id;
  END IF;
END $$;

CREATE OR REPLACE FUNCTION mpreg.open_limit(of_queue integer) RETURNS integer
  LANGUAGE plpgsql STABLE AS $$
BEGIN
  RETURN (SELECT config::json->>'max_open_per_key' FROM mpreg.queue WHERE number = of_queue);
END $$;
`

/** Except for `slot_stage` and `candidates`, the first function is that of migration 51. */
const TRIGGERS = String.raw`
CREATE OR REPLACE FUNCTION mpreg.job_messages_added() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
  refused bigint[];
  candidates bigint[];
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
        trace = excluded.trace,
        slot_stage = CASE WHEN j.state = 'suspended' OR j.slot_stage = 'cancelling' THEN j.slot_stage END
    WHERE j.state NOT IN ('cancelled', 'completed')
    RETURNING queue, name),
  held AS (
    INSERT INTO mpreg.job_part (queue, job, name, value)
    SELECT queue, name, 'hold/ announced', 'parent/' || regexp_replace(
      coalesce(substring(header from $re$^(?:[^"\\]|\\.)*$re$), ''), $re$\\(.)$re$, $re$\1$re$, 'g')
    FROM sent, split_part(split_part(body, chr(10), 1), '"x-mpreg-job-waiter":"', 2) header
    WHERE header <> ''
    ON CONFLICT DO NOTHING)
  SELECT array_agg(id) FILTER (WHERE (queue, name) NOT IN (SELECT queue, name FROM queued)),
         array_agg(id) FILTER (WHERE strpos(split_part(body, chr(10), 1), '"x-mpreg-run-replaces"') > 0
           OR fair_key <> '' AND (
             SELECT strpos(config, '"max_open_per_key"') > 0 FROM mpreg.queue WHERE number = sent.queue))
  INTO refused, candidates FROM sent;
  -- These jobs were cancelled while a node released them, or another node was faster.
  IF refused IS NOT NULL THEN
    DELETE FROM mpreg.message WHERE id = ANY (refused);
  END IF;
  IF candidates IS NOT NULL THEN
    PERFORM mpreg.hold_job(id) FROM unnest(candidates) id;
  END IF;
  RETURN NULL;
END $$;

CREATE OR REPLACE FUNCTION mpreg.job_redriven() RETURNS trigger LANGUAGE plpgsql
  SET enable_seqscan = off AS $$
BEGIN
  UPDATE mpreg.job SET slot_stage = NULL
  WHERE queue = NEW.queue AND name = NEW.name AND slot_stage IS NOT NULL;
  PERFORM mpreg.hold_job(NEW.id);
  RETURN NULL;
END $$;
-- Triggers run in the order of their names, and this one must run after job_died.
DROP TRIGGER IF EXISTS job_redriven ON mpreg.message;
CREATE TRIGGER job_redriven AFTER UPDATE OF died ON mpreg.message FOR EACH ROW
  WHEN (OLD.died IS NOT NULL AND NEW.died IS NULL AND starts_with(NEW.body, '[ '))
  EXECUTE FUNCTION mpreg.job_redriven();

-- The runs that are open when a queue gets a limit go on, and count. Waiting for a locked one could
-- deadlock, so that one gets its ticket when it next resumes.
CREATE OR REPLACE FUNCTION mpreg.queue_limited() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  UPDATE mpreg.job SET slot_stage = 'begun', slot_key = key
  WHERE queue = NEW.number AND name IN (
    SELECT name FROM mpreg.job
    WHERE queue + 0 = NEW.number AND state IN ('queued', 'suspended')
      AND key IS NOT NULL AND slot_stage IS NULL
    FOR NO KEY UPDATE SKIP LOCKED);
  RETURN NULL;
END $$;
DROP TRIGGER IF EXISTS queue_limited ON mpreg.queue;
CREATE TRIGGER queue_limited AFTER UPDATE OF config ON mpreg.queue FOR EACH ROW
  WHEN (OLD.config::json->>'max_open_per_key' IS NULL AND NEW.config::json->>'max_open_per_key' IS NOT NULL)
  EXECUTE FUNCTION mpreg.queue_limited();
`

const TICKETS = `mpreg.job WHERE queue * 1 = of_queue AND ${HAS_TICKET}`
const RIVALS = `${TICKETS} AND slot_rivals = t.slot_rivals AND name <> t.name`

/**
 * Callers take turns by an advisory lock, and each later statement sees what the previous caller
 * began, so the limit is exact for any number of nodes. The function waits for no row. A job that
 * is locked keeps its place, and a later call begins it.
 */
const ADVANCE = `
CREATE OR REPLACE FUNCTION mpreg.advance_slots(
  of_queue integer, most integer, OUT begun integer, OUT superseded text[]
) LANGUAGE plpgsql
  SET enable_seqscan = off SET enable_sort = off SET enable_bitmapscan = off SET jit = off AS $$
DECLARE
  slots integer;
  free integer;
  this_key text;
  t record;
  j mpreg.job;
BEGIN
  PERFORM pg_advisory_xact_lock(hashtext('mpreg slots'), of_queue);
  slots := mpreg.open_limit(of_queue);
  begun := 0;
  superseded := '{}';

  FOR t IN SELECT name FROM ${TICKETS} AND slot_due <= now()
    ORDER BY slot_due FOR NO KEY UPDATE SKIP LOCKED
  LOOP
    UPDATE mpreg.job SET slot_stage = 'waiting', slot_due = NULL WHERE queue = of_queue AND name = t.name;
  END LOOP;

  FOR t IN SELECT name, slot_rivals FROM ${TICKETS} AND slot_contests
    ORDER BY slot_order FOR NO KEY UPDATE SKIP LOCKED
  LOOP
    EXIT WHEN cardinality(superseded) >= most;
    IF (SELECT name FROM ${RIVALS} ORDER BY slot_order LIMIT 1) IS NULL THEN
      UPDATE mpreg.job SET slot_contests = false WHERE queue = of_queue AND name = t.name;
    ELSE
      superseded := superseded || ARRAY(
        SELECT name FROM (
          SELECT name, slot_stage FROM ${TICKETS} AND slot_rivals = t.slot_rivals
          ORDER BY slot_order DESC OFFSET 1) older
        WHERE slot_stage <> 'cancelling' AND name <> ALL (superseded)
        LIMIT most - cardinality(superseded));
    END IF;
  END LOOP;

  -- Each key with waiting runs costs three index probes, however many runs it has. The stages are probed
  -- one by one, because the planner turns an IN list into a filter over all tickets of the queue.
  this_key := (SELECT slot_key FROM ${TICKETS} AND slot_stage = 'waiting' AND slot_key >= ''
    ORDER BY slot_key LIMIT 1);
  WHILE this_key IS NOT NULL AND begun < most LOOP
    free := least(most - begun, CASE WHEN this_key <> '' AND slots IS NOT NULL THEN slots - (
      SELECT count(*) FROM unnest(ARRAY['begun', 'cancelling']) holding,
        LATERAL (SELECT FROM ${TICKETS} AND slot_stage = holding AND slot_key = this_key OFFSET 0) holders) END);
    IF free > 0 THEN
      FOR t IN SELECT name, slot_rivals FROM ${TICKETS}
        AND slot_stage = 'waiting' AND slot_key = this_key ORDER BY slot_order
      LOOP
        CONTINUE WHEN (SELECT name FROM ${RIVALS} ORDER BY slot_order LIMIT 1) IS NOT NULL;
        SELECT * INTO j FROM mpreg.job WHERE queue = of_queue AND name = t.name
        FOR NO KEY UPDATE SKIP LOCKED;
        IF j.state = 'suspended' AND j.slot_stage = 'waiting' THEN
          UPDATE mpreg.job SET slot_stage = 'begun' WHERE queue = of_queue AND name = t.name;
          PERFORM mpreg.resume_job(j);
          begun := begun + 1;
        END IF;
        free := free - 1;
        EXIT WHEN free = 0;
      END LOOP;
    END IF;
    this_key := (
      SELECT slot_key FROM ${TICKETS} AND slot_stage = 'waiting' AND slot_key > this_key
      ORDER BY slot_key LIMIT 1);
  END LOOP;
END $$;

CREATE OR REPLACE FUNCTION mpreg.expedite_job(of_queue integer, job_id text) RETURNS void
  LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
  j mpreg.job;
BEGIN
  SELECT * INTO j FROM mpreg.job WHERE queue = of_queue AND name = job_id FOR NO KEY UPDATE;
  UPDATE mpreg.job
  SET slot_stage = 'cancelling', slot_due = NULL, slot_key = coalesce(slot_key, key, '')
  WHERE queue = of_queue AND name = job_id AND ended IS NULL;
  IF j.state = 'suspended' AND j.slot_stage IN ('delayed', 'waiting') THEN
    PERFORM mpreg.resume_job(j);
  END IF;
END $$`

/**
 * Lets runs wait for a slot, by the rules in slot-store.ts. The new columns count only while their
 * job is queued or suspended, so no statement that ends a job has to know of them.
 */
export const runSlots: Migration = {
  number: 90,
  name: 'run slots',
  locks: { message: 'SHARE ROW EXCLUSIVE', job: 'ACCESS EXCLUSIVE', queue: 'SHARE ROW EXCLUSIVE' },
  sql: COLUMNS + HOLD + TRIGGERS + ADVANCE,
}
