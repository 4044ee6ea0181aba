/**
 * The triggers that change a job in the same transaction as its message, whichever statement or
 * release changes that message. They follow the table in `job-life-cycle.ts` of the queues. The
 * body of a job's message starts with `[ `, so other messages cost only the conditions of the
 * triggers.
 */
import { workflowQueue } from '../../../../core/wire/index.ts'
import { INTERRUPTED_NOTE } from '../../job-table.ts'

export const JOB_FUNCTIONS = String.raw`
-- A message has no column for the start of its delivery, but its first deadline reveals it.
CREATE OR REPLACE FUNCTION mpreg.delivered_at(
  due timestamptz, consumers text[], pulled_for float8, pushed_for float8
) RETURNS timestamptz LANGUAGE sql STABLE AS $$
  SELECT due - CASE WHEN consumers = '{}' THEN pushed_for ELSE pulled_for END * interval '1 s'
$$;

-- An operator who moves a message stands where its consumer would.
CREATE OR REPLACE FUNCTION mpreg.is_delivered(consumers text[]) RETURNS boolean LANGUAGE sql IMMUTABLE AS $$
  SELECT consumers IS NOT NULL AND NOT starts_with(coalesce(consumers[1], ''), '(operator) ')
$$;

-- Appends an attempt that ends now, and keeps the latest 50.
CREATE OR REPLACE FUNCTION mpreg.with_attempt(
  log jsonb, attempt integer, consumers text[], started timestamptz, error text
) RETURNS jsonb LANGUAGE sql STABLE AS $$
  SELECT CASE WHEN jsonb_array_length(log) >= 50 THEN log - 0 ELSE log END
    || jsonb_build_array(jsonb_build_array(
      attempt, consumers[1], date_part('epoch', started), date_part('epoch', now()), error))
$$;

CREATE OR REPLACE FUNCTION mpreg.job_trace(body text) RETURNS text LANGUAGE sql IMMUTABLE AS $$
  SELECT nullif(
    left(split_part(split_part(split_part(body, chr(10), 1), '"traceparent":"', 2), '-', 2), 32), '')
$$;

-- Nodes before release 0.6.0 add messages without job_facts, so their facts are read from the headers.
-- Nothing else reads a header. The text is unescaped by hand, because the server refuses to parse
-- some JSON strings, and one such message would fail the whole statement.
CREATE OR REPLACE FUNCTION mpreg.facts_in_headers(job_id text, body text) RETURNS jsonb
  LANGUAGE plpgsql STABLE AS $$
DECLARE
  head text := split_part(body, chr(10), 1);
  waiter text := substring(split_part(head, '"x-mpreg-job-waiter":"', 2) FROM $re$^(?:[^"\\]|\\.)*$re$);
  replaces text := left(split_part(split_part(head, '"x-mpreg-run-replaces":"', 2), '"', 1), 2300);
BEGIN
  RETURN jsonb_strip_nulls(jsonb_build_object(
    'trace', mpreg.job_trace(head),
    'parent', nullif(regexp_replace(waiter, $re$\\(.)$re$, $re$\1$re$, 'g'), ''),
    'rivals', nullif(replaces, '') || ' ' || coalesce(substring(job_id FROM '^mpreg-user/([^/]+)/'), ''),
    'timeoutMs', substring(split_part(head, '"x-mpreg-run-timeout":"', 2) FROM '^([0-9]{1,13})"')::bigint,
    'isNested', nullif(strpos(head, '"x-mpreg-run-nested":"') > 0, false)));
END $$;

-- The messages of jobs have entered their queues. A job whose parent is known gets a hold, so that it
-- is not pruned before that parent has linked itself.
CREATE OR REPLACE FUNCTION mpreg.job_messages_added() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
  refused bigint[];
  candidates bigint[];
BEGIN
  IF NOT EXISTS (SELECT FROM added WHERE starts_with(body, '[ ')) THEN
    RETURN NULL;
  END IF;
  WITH sent AS (
    SELECT id, queue, name, key, fair_key, replace_key,
           coalesce(job_facts, mpreg.facts_in_headers(name, body)) AS facts
    FROM added WHERE starts_with(body, '[ ') AND died IS NULL),
  queued AS (
    INSERT INTO mpreg.job AS j (queue, name, state, key, trace, parent, slot_rivals, deadline)
    SELECT queue, name, 'queued', coalesce(key, nullif(fair_key, ''), replace_key),
           facts->>'trace', facts->>'parent', facts->>'rivals',
           clock_timestamp() + (facts->>'timeoutMs')::float8 * interval '1 ms'
    FROM sent
    ON CONFLICT (queue, name) DO UPDATE
    SET state = 'queued', ended = NULL, attempts = 0, error = NULL, reason = NULL, progress = '{}',
        progress_count = 0, message = NULL, children = coalesce(j.after, j.children), after = NULL,
        cause = NULL, failure_due = NULL, is_closed = false, key = coalesce(j.key, excluded.key),
        trace = excluded.trace, parent = excluded.parent, slot_rivals = excluded.slot_rivals,
        deadline = CASE WHEN j.state = 'suspended' THEN j.deadline ELSE excluded.deadline END,
        slot_stage = CASE WHEN j.state = 'suspended' OR j.slot_stage = 'cancelling' THEN j.slot_stage END
    WHERE j.state NOT IN ('cancelled', 'completed')
      AND (j.ended IS NULL
        OR (j.queue, j.name) NOT IN (SELECT queue, name FROM sent WHERE facts ? 'isRelease'))
    RETURNING queue, name, parent),
  held AS (
    INSERT INTO mpreg.job_part (queue, job, name, value)
    SELECT queue, name, 'hold/ announced', 'parent/' || parent FROM queued WHERE parent IS NOT NULL
    ON CONFLICT DO NOTHING)
  SELECT array_agg(id) FILTER (WHERE (queue, name) NOT IN (SELECT queue, name FROM queued)),
         array_agg(id) FILTER (WHERE facts ? 'rivals' OR fair_key <> '' AND (
           SELECT strpos(config, '"max_open_per_key"') > 0 FROM mpreg.queue WHERE number = sent.queue))
  INTO refused, candidates FROM sent;
  -- These jobs were cancelled or purged while a node released them, or another node was faster.
  IF refused IS NOT NULL THEN
    DELETE FROM mpreg.message WHERE id = ANY (refused);
  END IF;
  IF candidates IS NOT NULL THEN
    PERFORM mpreg.hold_job(id) FROM unnest(candidates) id;
  END IF;
  RETURN NULL;
END $$;

DROP TRIGGER IF EXISTS job_added ON mpreg.message;
CREATE TRIGGER job_added AFTER INSERT ON mpreg.message REFERENCING NEW TABLE AS added
  FOR EACH STATEMENT EXECUTE FUNCTION mpreg.job_messages_added();

-- The delivery of a job was given back, extended or failed.
CREATE OR REPLACE FUNCTION mpreg.job_delivery_changed() RETURNS trigger LANGUAGE plpgsql
  SET enable_seqscan = off AS $$
DECLARE
  delivered timestamptz := mpreg.delivered_at(OLD.due, OLD.consumers, OLD.pulled_for, OLD.pushed_for);
BEGIN
  IF NEW.attempt < OLD.attempt THEN
    -- The message was given back before a handler saw it.
    UPDATE mpreg.job SET started = NULL, is_closed = false
    WHERE queue = OLD.queue AND name = OLD.name AND (started IS NOT NULL OR is_closed);
  ELSIF NEW.attempt = OLD.attempt AND NEW.consumers IS NOT NULL AND NEW.died IS NULL THEN
    UPDATE mpreg.job SET started = delivered
    WHERE queue = OLD.queue AND name = OLD.name AND state = 'queued' AND started IS NULL;
  ELSE
    UPDATE mpreg.job
    SET started = NULL, is_closed = false,
        attempt_log = mpreg.with_attempt(attempt_log, OLD.attempt, OLD.consumers,
          coalesce(started, delivered), coalesce(NEW.detail, NEW.reason, 'its delivery failed'))
    WHERE queue = OLD.queue AND name = OLD.name AND state = 'queued';
  END IF;
  RETURN NULL;
END $$;

-- Triggers run in the order of their names, and this one must run before job_died. Its condition spells
-- out is_delivered, because the server would parse the body of that function for each statement.
DROP TRIGGER IF EXISTS job_delivery_changed ON mpreg.message;
CREATE TRIGGER job_delivery_changed AFTER UPDATE OF due ON mpreg.message FOR EACH ROW
  WHEN (OLD.consumers IS NOT NULL AND OLD.died IS NULL AND starts_with(OLD.body, '[ ')
    AND NOT starts_with(coalesce(OLD.consumers[1], ''), '(operator) '))
  EXECUTE FUNCTION mpreg.job_delivery_changed();

-- The trigger job_died calls this when a message becomes a dead letter, or is redriven.
CREATE OR REPLACE FUNCTION mpreg.job_message_changed() RETURNS trigger LANGUAGE plpgsql
  SET enable_seqscan = off AS $$
BEGIN
  IF NEW.died IS NOT NULL THEN
    UPDATE mpreg.job
    SET state = 'failed', ended = now(), attempts = NEW.attempt, result = NULL, error = NEW.detail,
        reason = NEW.reason, message = NEW.body, failure_due = now()
    WHERE queue = NEW.queue AND name = NEW.name AND state = 'queued';
    RETURN NULL;
  END IF;
  INSERT INTO mpreg.job AS j (queue, name, state, key, trace, slot_rivals)
  SELECT NEW.queue, NEW.name, 'queued', coalesce(NEW.key, nullif(NEW.fair_key, '')),
         facts->>'trace', facts->>'rivals'
  FROM coalesce(NEW.job_facts, mpreg.facts_in_headers(NEW.name, NEW.body)) facts
  ON CONFLICT (queue, name) DO UPDATE
  SET state = 'queued', ended = NULL, attempts = 0, error = NULL, reason = NULL, progress = '{}',
      progress_count = 0, message = NULL, children = coalesce(j.after, j.children), after = NULL,
      cause = NULL, failure_due = NULL, is_closed = false, slot_rivals = excluded.slot_rivals
  WHERE j.state NOT IN ('cancelled', 'completed');
  IF NOT FOUND THEN
    DELETE FROM mpreg.message WHERE id = NEW.id;
  ELSIF OLD.reason = 'Max retries exceeded'
    AND starts_with((SELECT name FROM mpreg.queue WHERE number = NEW.queue), '${workflowQueue('')}')
  THEN
    -- INTERRUPTED_NOTE in job-table.ts says why a run gets this record.
    INSERT INTO mpreg.job_part (queue, job, name, value)
    SELECT NEW.queue, NEW.name, 'step/' || lpad(count(*)::text, 8, '0'), format(
      '[{%1$s${INTERRUPTED_NOTE.members},"started_at":%2$s,"at":%2$s}]',
      max(substring(value FROM $re$${INTERRUPTED_NOTE.generation.source}$re$)) FILTER (WHERE name = 'step/00000000'),
      extract(epoch FROM now()))
    FROM mpreg.job_part WHERE queue = NEW.queue AND job = NEW.name AND starts_with(name, 'step/')
    ON CONFLICT DO NOTHING;
  END IF;
  RETURN NULL;
END $$;

DROP TRIGGER IF EXISTS job_died ON mpreg.message;
CREATE TRIGGER job_died AFTER UPDATE OF died ON mpreg.message FOR EACH ROW
  WHEN (OLD.died IS DISTINCT FROM NEW.died AND starts_with(NEW.body, '[ '))
  EXECUTE FUNCTION mpreg.job_message_changed();

-- Deleting a message that a consumer has acknowledges it, unless an operator is moving it.
-- The settings keep a plan that was made for an empty table from scanning a full one later.
CREATE OR REPLACE FUNCTION mpreg.job_messages_deleted() RETURNS trigger LANGUAGE plpgsql
  SET enable_seqscan = off SET jit = off AS $$
DECLARE
  gone record;
  ending text;
BEGIN
  -- A job that was completed with a result, or was cancelled, already has its outcome.
  FOR gone IN
    SELECT d.* FROM deleted d
    WHERE starts_with(d.body, '[ ') AND d.died IS NULL
      AND (SELECT state FROM mpreg.job WHERE queue = d.queue AND name = d.name) = 'queued'
  LOOP
    ending := CASE
      WHEN mpreg.is_delivered(gone.consumers) THEN 'completed'
      WHEN gone.sent <= now() - interval '1 s' * (
        SELECT (config::json->>'message_ttl_seconds')::float8 FROM mpreg.queue
        WHERE number = gone.queue) THEN 'expired'
      ELSE 'removed' END;
    UPDATE mpreg.job
    SET state = ending, ended = now(), attempts = gone.attempt, started = NULL,
        result = CASE WHEN ending = 'completed' AND attempts = gone.attempt THEN result END,
        message = CASE WHEN ending = 'expired' THEN gone.body END,
        failure_due = CASE WHEN ending = 'expired' THEN now() END,
        results = CASE WHEN ending = 'expired' THEN results ELSE '{}' END,
        attempt_log = CASE WHEN ending <> 'completed' THEN attempt_log
          ELSE mpreg.with_attempt(attempt_log, gone.attempt, gone.consumers, coalesce(started,
            mpreg.delivered_at(gone.due, gone.consumers, gone.pulled_for, gone.pushed_for)), NULL) END
    WHERE queue = gone.queue AND name = gone.name AND state = 'queued';
  END LOOP;
  RETURN NULL;
END $$;

DROP TRIGGER IF EXISTS job_deleted ON mpreg.message;
CREATE TRIGGER job_deleted AFTER DELETE ON mpreg.message REFERENCING OLD TABLE AS deleted
  FOR EACH STATEMENT EXECUTE FUNCTION mpreg.job_messages_deleted();

-- A job that cannot run again no longer needs the results of its dependencies.
CREATE OR REPLACE FUNCTION mpreg.job_input_dropped() RETURNS trigger LANGUAGE plpgsql
  SET enable_seqscan = off AS $$
BEGIN
  DELETE FROM mpreg.job_part
  WHERE queue = NEW.queue AND job = NEW.name AND name >= 'input/' AND name < 'input0';
  RETURN NULL;
END $$;

DROP TRIGGER IF EXISTS job_input_dropped ON mpreg.job;
CREATE TRIGGER job_input_dropped AFTER UPDATE OF state ON mpreg.job FOR EACH ROW
  WHEN (NEW.children IS NOT NULL AND NEW.state IN ('completed', 'removed'))
  EXECUTE FUNCTION mpreg.job_input_dropped();
`
