/**
 * The records of jobs in PostgreSQL. Triggers on the table of messages keep them up to date, in the
 * transaction that changes the message: whichever statement does that, and also if a node of a
 * release without jobs runs it.
 *
 * The conditions of the triggers are all that other messages pay. They look at the start of the
 * body, where that of a job has a space.
 */

/** How the stored text of a job begins. For JSON it equals the `[` of other messages. */
export const JOB_BODY_START = '[ '

const isJob = (row: 'NEW' | 'OLD'): string => `starts_with(${row}.body, '${JOB_BODY_START}')`
/** What a job no longer needs once it is not blocked. */
export const UNBLOCKED = "message = NULL, after = NULL, results = '{}'"

/**
 * A job is `blocked` (it has no message yet), `queued` (its message waits or is in flight), or has
 * `ended`.
 */
export const JOB_SCHEMA = `
  CREATE TABLE mpreg.job (
    queue integer NOT NULL REFERENCES mpreg.queue ON DELETE CASCADE, name text COLLATE "C" NOT NULL, state text NOT NULL,
    submitted timestamptz NOT NULL DEFAULT now(), ended timestamptz, attempts integer NOT NULL DEFAULT 0,
    -- The result of the attempt in "attempts". It counts when that attempt is acknowledged.
    result text, error text, reason text, progress text[] NOT NULL DEFAULT '{}', progress_count integer NOT NULL DEFAULT 0,
    message text, after text, results jsonb NOT NULL DEFAULT '{}', PRIMARY KEY (queue, name)
  );
  CREATE INDEX job_blocked ON mpreg.job (queue, submitted) WHERE state = 'blocked';
  CREATE INDEX job_ended ON mpreg.job (queue, ended) WHERE ended IS NOT NULL;

  -- A message was added, or has died, or was redriven.
  CREATE FUNCTION mpreg.job_message_changed() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
    IF NEW.died IS NOT NULL THEN
      UPDATE mpreg.job SET state = 'failed', ended = now(), attempts = NEW.attempt, result = NULL, error = NEW.detail, reason = NEW.reason
        WHERE queue = NEW.queue AND name = NEW.name AND state = 'queued';
      RETURN NULL;
    END IF;
    INSERT INTO mpreg.job AS j (queue, name, state) VALUES (NEW.queue, NEW.name, 'queued') ON CONFLICT (queue, name) DO UPDATE
      SET state = 'queued', ended = NULL, attempts = 0, error = NULL, reason = NULL, progress = '{}', progress_count = 0, ${UNBLOCKED}
      WHERE j.state NOT IN ('cancelled', 'completed');
    -- The job was cancelled while a node released it, or another node was faster.
    IF NOT FOUND THEN DELETE FROM mpreg.message WHERE id = NEW.id; END IF;
    RETURN NULL;
  END $$;
  CREATE TRIGGER job_added AFTER INSERT ON mpreg.message FOR EACH ROW WHEN (${isJob('NEW')}) EXECUTE FUNCTION mpreg.job_message_changed();
  CREATE TRIGGER job_died AFTER UPDATE OF died ON mpreg.message FOR EACH ROW WHEN (OLD.died IS DISTINCT FROM NEW.died AND ${isJob('NEW')})
    EXECUTE FUNCTION mpreg.job_message_changed();

  -- A message that a consumer has is deleted by its acknowledgement. One that an operator moves has the operator for its consumer.
  CREATE FUNCTION mpreg.job_message_deleted() RETURNS trigger LANGUAGE plpgsql AS $$
  DECLARE
    is_acknowledged boolean := OLD.consumers IS NOT NULL AND NOT starts_with(coalesce(OLD.consumers[1], ''), '(operator) ');
  BEGIN
    UPDATE mpreg.job SET ended = now(), attempts = OLD.attempt, result = CASE WHEN is_acknowledged AND attempts = OLD.attempt THEN result END,
      state = CASE WHEN is_acknowledged THEN 'completed'
        WHEN OLD.sent <= now() - (SELECT (config::json->>'message_ttl_seconds')::float8 FROM mpreg.queue WHERE number = OLD.queue) * interval '1 s'
        THEN 'expired' ELSE 'removed' END
      WHERE queue = OLD.queue AND name = OLD.name AND state = 'queued';
    RETURN NULL;
  END $$;
  CREATE TRIGGER job_deleted AFTER DELETE ON mpreg.message FOR EACH ROW WHEN (${isJob('OLD')}) EXECUTE FUNCTION mpreg.job_message_deleted()`
