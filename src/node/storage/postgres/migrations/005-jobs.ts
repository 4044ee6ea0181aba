import type { Migration } from './migration.ts'

/**
 * Creates the job records. Triggers on the message table update a record in the same transaction
 * that changes its message, regardless of which statement or release makes the change. The body of
 * a job starts with `[ `, so for other messages the only cost is evaluating the trigger conditions.
 */
export const jobs: Migration = {
  number: 5,
  name: 'jobs',
  locks: { message: 'SHARE ROW EXCLUSIVE', queue: 'SHARE ROW EXCLUSIVE' },
  presentIf: "to_regclass('mpreg.job') IS NOT NULL",
  sql: `
CREATE TABLE mpreg.job (
  queue          integer NOT NULL REFERENCES mpreg.queue ON DELETE CASCADE,
  name           text COLLATE "C" NOT NULL,
  state          text NOT NULL,
  submitted      timestamptz NOT NULL DEFAULT now(),
  ended          timestamptz,
  attempts       integer NOT NULL DEFAULT 0,
  result         text, -- It counts once the attempt in "attempts" is acknowledged.
  error          text,
  reason         text,
  progress       text[] NOT NULL DEFAULT '{}',
  progress_count integer NOT NULL DEFAULT 0,
  message        text, -- This column and the next two are set while the job is blocked.
  after          text,
  results        jsonb NOT NULL DEFAULT '{}',
  PRIMARY KEY (queue, name)
);
CREATE INDEX job_blocked ON mpreg.job (queue, submitted) WHERE state = 'blocked';
CREATE INDEX job_ended ON mpreg.job (queue, ended) WHERE ended IS NOT NULL;

-- The message of a job was added, became a dead letter, or was redriven.
CREATE FUNCTION mpreg.job_message_changed() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF NEW.died IS NOT NULL THEN
    UPDATE mpreg.job
    SET state = 'failed', ended = now(), attempts = NEW.attempt,
        result = NULL, error = NEW.detail, reason = NEW.reason
    WHERE queue = NEW.queue AND name = NEW.name AND state = 'queued';
    RETURN NULL;
  END IF;
  INSERT INTO mpreg.job AS j (queue, name, state)
  VALUES (NEW.queue, NEW.name, 'queued')
  ON CONFLICT (queue, name) DO UPDATE
  SET state = 'queued', ended = NULL, attempts = 0, error = NULL, reason = NULL,
      progress = '{}', progress_count = 0, message = NULL, after = NULL, results = '{}'
  WHERE j.state NOT IN ('cancelled', 'completed');
  -- The job was cancelled while a node released it, or another node was faster.
  IF NOT FOUND THEN
    DELETE FROM mpreg.message WHERE id = NEW.id;
  END IF;
  RETURN NULL;
END $$;

CREATE TRIGGER job_added AFTER INSERT ON mpreg.message
  FOR EACH ROW WHEN (starts_with(NEW.body, '[ '))
  EXECUTE FUNCTION mpreg.job_message_changed();
CREATE TRIGGER job_died AFTER UPDATE OF died ON mpreg.message
  FOR EACH ROW WHEN (OLD.died IS DISTINCT FROM NEW.died AND starts_with(NEW.body, '[ '))
  EXECUTE FUNCTION mpreg.job_message_changed();

-- Deleting a message that a consumer holds acknowledges it, unless an operator is moving it.
CREATE FUNCTION mpreg.job_message_deleted() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
  is_acknowledged boolean := OLD.consumers IS NOT NULL
    AND NOT starts_with(coalesce(OLD.consumers[1], ''), '(operator) ');
BEGIN
  UPDATE mpreg.job
  SET ended = now(),
      attempts = OLD.attempt,
      result = CASE WHEN is_acknowledged AND attempts = OLD.attempt THEN result END,
      state = CASE
        WHEN is_acknowledged THEN 'completed'
        WHEN OLD.sent <= now() - interval '1 s' * (
          SELECT (config::json->>'message_ttl_seconds')::float8
          FROM mpreg.queue WHERE number = OLD.queue
        ) THEN 'expired'
        ELSE 'removed'
      END
  WHERE queue = OLD.queue AND name = OLD.name AND state = 'queued';
  RETURN NULL;
END $$;

CREATE TRIGGER job_deleted AFTER DELETE ON mpreg.message
  FOR EACH ROW WHEN (starts_with(OLD.body, '[ '))
  EXECUTE FUNCTION mpreg.job_message_deleted();
`,
}
