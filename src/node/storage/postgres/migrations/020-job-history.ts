import type { Migration } from './migration.ts'

/**
 * Gives each job a key, a trace id, a log of attempts and named parts, and keeps the message of a
 * job that can be retried. Adding and deleting messages now costs one trigger call per statement
 * instead of one per job.
 *
 * The new indexes start with the expression `queue + 0`, so that the planner never mistakes one of
 * them for a good way to find a job by its name.
 */
export const jobHistory: Migration = {
  number: 20,
  name: 'job history',
  locks: { message: 'ACCESS EXCLUSIVE', job: 'ACCESS EXCLUSIVE' },
  sql: `
-- Statements lock messages before jobs, so the migration does the same.
LOCK TABLE mpreg.message IN ACCESS EXCLUSIVE MODE;
ALTER TABLE mpreg.job
  ADD COLUMN key         text COLLATE "C",
  ADD COLUMN trace       text,
  ADD COLUMN children    text,        -- The value of "after", once the job is no longer blocked.
  ADD COLUMN cause       text,        -- The dependency because of which the job has failed.
  ADD COLUMN failure_due timestamptz, -- When a failure handler may take the job.
  ADD COLUMN started     timestamptz, -- Set once the deadline of the running attempt has moved.
  ADD COLUMN attempt_log jsonb NOT NULL DEFAULT '[]';
CREATE INDEX job_state ON mpreg.job ((queue + 0), state, submitted, name);
CREATE INDEX job_key ON mpreg.job ((queue + 0), key, submitted, name) WHERE key IS NOT NULL;
CREATE INDEX job_caused ON mpreg.job ((queue + 0), name) WHERE cause IS NOT NULL;
CREATE INDEX job_unhandled ON mpreg.job ((queue + 0), failure_due) WHERE failure_due IS NOT NULL;

CREATE TABLE mpreg.job_part (
  queue integer NOT NULL,
  job   text COLLATE "C" NOT NULL,
  name  text COLLATE "C" NOT NULL,
  value text NOT NULL,
  PRIMARY KEY (queue, job, name),
  FOREIGN KEY (queue, job) REFERENCES mpreg.job ON DELETE CASCADE
);

-- A message has no column for the start of its delivery, but its first deadline reveals it.
CREATE FUNCTION mpreg.delivered_at(
  due timestamptz, consumers text[], pulled_for float8, pushed_for float8
) RETURNS timestamptz LANGUAGE sql STABLE AS $$
  SELECT due - CASE WHEN consumers = '{}' THEN pushed_for ELSE pulled_for END * interval '1 s'
$$;

-- An operator who moves a message stands where its consumer would.
CREATE FUNCTION mpreg.is_delivered(consumers text[]) RETURNS boolean LANGUAGE sql IMMUTABLE AS $$
  SELECT consumers IS NOT NULL AND NOT starts_with(coalesce(consumers[1], ''), '(operator) ')
$$;

-- Appends an attempt that ends now, and keeps the latest 50.
CREATE FUNCTION mpreg.with_attempt(
  log jsonb, attempt integer, consumers text[], started timestamptz, error text
) RETURNS jsonb LANGUAGE sql STABLE AS $$
  SELECT CASE WHEN jsonb_array_length(log) >= 50 THEN log - 0 ELSE log END
    || jsonb_build_array(jsonb_build_array(
      attempt, consumers[1], date_part('epoch', started), date_part('epoch', now()), error))
$$;

CREATE FUNCTION mpreg.job_trace(body text) RETURNS text LANGUAGE sql IMMUTABLE AS $$
  SELECT nullif(
    left(split_part(split_part(split_part(body, chr(10), 1), '"traceparent":"', 2), '-', 2), 32), '')
$$;

CREATE FUNCTION mpreg.job_messages_added() RETURNS trigger LANGUAGE plpgsql AS $$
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
    RETURNING queue, name)
  SELECT array_agg(id) INTO refused FROM sent
  WHERE (queue, name) NOT IN (SELECT queue, name FROM queued);
  -- These jobs were cancelled while a node released them, or another node was faster.
  IF refused IS NOT NULL THEN
    DELETE FROM mpreg.message WHERE id = ANY (refused);
  END IF;
  RETURN NULL;
END $$;
DROP TRIGGER job_added ON mpreg.message;
CREATE TRIGGER job_added AFTER INSERT ON mpreg.message REFERENCING NEW TABLE AS added
  FOR EACH STATEMENT EXECUTE FUNCTION mpreg.job_messages_added();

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
  INSERT INTO mpreg.job AS j (queue, name, state, key, trace)
  VALUES (NEW.queue, NEW.name, 'queued', coalesce(NEW.key, nullif(NEW.fair_key, '')),
          mpreg.job_trace(NEW.body))
  ON CONFLICT (queue, name) DO UPDATE
  SET state = 'queued', ended = NULL, attempts = 0, error = NULL, reason = NULL, progress = '{}',
      progress_count = 0, message = NULL, children = coalesce(j.after, j.children), after = NULL,
      cause = NULL, failure_due = NULL
  WHERE j.state NOT IN ('cancelled', 'completed');
  IF NOT FOUND THEN
    DELETE FROM mpreg.message WHERE id = NEW.id;
  END IF;
  RETURN NULL;
END $$;

CREATE FUNCTION mpreg.job_delivery_changed() RETURNS trigger LANGUAGE plpgsql
  SET enable_seqscan = off AS $$
DECLARE
  delivered timestamptz := mpreg.delivered_at(OLD.due, OLD.consumers, OLD.pulled_for, OLD.pushed_for);
BEGIN
  IF NEW.attempt < OLD.attempt THEN
    -- The message was given back before a handler saw it.
    UPDATE mpreg.job SET started = NULL
    WHERE queue = OLD.queue AND name = OLD.name AND started IS NOT NULL;
  ELSIF NEW.attempt = OLD.attempt AND NEW.consumers IS NOT NULL AND NEW.died IS NULL THEN
    UPDATE mpreg.job SET started = delivered
    WHERE queue = OLD.queue AND name = OLD.name AND state = 'queued' AND started IS NULL;
  ELSE
    UPDATE mpreg.job
    SET started = NULL, attempt_log = mpreg.with_attempt(attempt_log, OLD.attempt, OLD.consumers,
          coalesce(started, delivered), coalesce(NEW.detail, NEW.reason, 'its delivery failed'))
    WHERE queue = OLD.queue AND name = OLD.name AND state = 'queued';
  END IF;
  RETURN NULL;
END $$;
-- Triggers run in the order of their names, and this one must run before job_died.
CREATE TRIGGER job_delivery_changed AFTER UPDATE OF due ON mpreg.message FOR EACH ROW
  WHEN (OLD.died IS NULL AND mpreg.is_delivered(OLD.consumers) AND starts_with(OLD.body, '[ '))
  EXECUTE FUNCTION mpreg.job_delivery_changed();

-- The settings keep a plan that was made for an empty table from scanning a full one later.
CREATE FUNCTION mpreg.job_messages_deleted() RETURNS trigger LANGUAGE plpgsql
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
DROP TRIGGER job_deleted ON mpreg.message;
DROP FUNCTION mpreg.job_message_deleted();
CREATE TRIGGER job_deleted AFTER DELETE ON mpreg.message REFERENCING OLD TABLE AS deleted
  FOR EACH STATEMENT EXECUTE FUNCTION mpreg.job_messages_deleted();

CREATE FUNCTION mpreg.job_input_dropped() RETURNS trigger LANGUAGE plpgsql
  SET enable_seqscan = off AS $$
BEGIN
  DELETE FROM mpreg.job_part
  WHERE queue = NEW.queue AND job = NEW.name AND name >= 'input/' AND name < 'input0';
  RETURN NULL;
END $$;
CREATE TRIGGER job_input_dropped AFTER UPDATE OF state ON mpreg.job FOR EACH ROW
  WHEN (NEW.children IS NOT NULL AND NEW.state IN ('completed', 'removed'))
  EXECUTE FUNCTION mpreg.job_input_dropped()`,
}
