/**
 * Nodes and clients up to release 0.6.0 change only a message, and rely on triggers to change its
 * job. These triggers work out which event has happened, and run its statement from
 * `life-cycle.ts`. They also serve an operator who changes messages by hand. They do not run for
 * the statements of this release.
 */

import { CIPHERTEXT_START } from '../../../../core/wire/index.ts'
import {
  JOB_RELAY_HEADER,
  JOB_RELAY_PREFIX,
  JOB_WAITER_HEADER,
  SCHEDULED_HEADER,
  TAGS_HEADER,
} from '../../../wire/index.ts'
import { JOB_PARTS } from '../../job-table.ts'
import {
  ENTERING_COLUMNS,
  EVENTS,
  enqueueAdded,
  enqueueRedriven,
  IS_OLDER_WRITER,
  keepStart,
  REDRIVEN_COLUMNS,
} from '../life-cycle.ts'
import {
  codeOfReason,
  isEncrypted,
  isJob,
  KNOWS_ENCRYPTION,
  REFUSE_OLDER_WRITER,
  reasonCodeOf,
} from '../older-rows.ts'
import { BY_LOOKUP, DELIVERED_AT, leadingId } from './fragments.ts'

/** The delivery that an update has ended or extended. */
const DELIVERY = `(
      SELECT m.queue, m.name, m.attempt, m.consumers, m.body, ${DELIVERED_AT} AS delivered,
        NEW.reason, NEW.detail
      FROM (SELECT OLD.*) m)`

const GONE = `(SELECT m.*, ${DELIVERED_AT} AS delivered, NULL AS result FROM (SELECT gone.*) m)`

export const OLDER_WRITER_FUNCTIONS = String.raw`
CREATE OR REPLACE FUNCTION mpreg.job_trace(body text) RETURNS text LANGUAGE sql IMMUTABLE AS $$
  SELECT nullif(
    left(split_part(split_part(split_part(body, chr(10), 1), '"traceparent":"', 2), '-', 2), 32), '')
$$;

-- Nodes before release 0.6.0 add messages without job_facts, so their facts are read from the headers.
-- The text is unescaped by hand, because the server refuses to parse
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
    'scheduledMs', substring(split_part(head, '"${SCHEDULED_HEADER}":"', 2) FROM '^([0-9]{1,15})"')::bigint,
    'timeOffset', length(substring(head FROM $re$^\[ (?:"(?:[^"\\]|\\.)*",){3}$re$)),
    'isNested', nullif(strpos(head, '"x-mpreg-run-nested":"') > 0, false)));
END $$;

-- Reads a whole number from the options in the first line of a message's body.
CREATE OR REPLACE FUNCTION mpreg.message_option(body text, name text) RETURNS bigint
  LANGUAGE sql IMMUTABLE AS $$
  SELECT substring(split_part(body, chr(10), 1) FROM '[{,]"' || name || '":(-?[0-9]+)')::bigint
$$;

-- Release 0.6.0 does not check the header, so it may contain anything. The limit on its size keeps
-- each tag within what an index can hold.
CREATE OR REPLACE FUNCTION mpreg.tags_in(head text) RETURNS jsonb LANGUAGE plpgsql STABLE AS $$
DECLARE
  tags jsonb;
BEGIN
  tags := (substring(head FROM $re$[{,]"${TAGS_HEADER}":("(?:[^"\\]|\\.)*")$re$)::jsonb #>> '{}')::jsonb;
  RETURN (
    SELECT tags FROM jsonb_each(tags)
    HAVING bool_and(jsonb_typeof(value) = 'string' AND octet_length(key || value::text) < 1000));
EXCEPTION WHEN data_exception OR program_limit_exceeded THEN
  RETURN NULL;
END $$;

CREATE OR REPLACE FUNCTION mpreg.message_filled() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF ${isEncrypted('NEW.body')} THEN
    ${REFUSE_OLDER_WRITER};
  END IF;
  NEW.is_job := ${isJob('NEW')};
  IF strpos(split_part(NEW.body, chr(10), 1), '"${TAGS_HEADER}":') > 0 THEN
    NEW.tags := mpreg.tags_in(split_part(NEW.body, chr(10), 1));
    -- The facts of release 0.6.0 lack scheduledMs.
    NEW.job_facts := mpreg.facts_in_headers(NEW.name, NEW.body) || NEW.job_facts;
  END IF;
  NEW.reason_code := ${codeOfReason('NEW.reason')};
  RETURN NEW;
END $$;

DROP TRIGGER IF EXISTS message_filled ON mpreg.message;
CREATE TRIGGER message_filled BEFORE INSERT ON mpreg.message FOR EACH ROW
  WHEN (NEW.is_job IS NULL) EXECUTE FUNCTION mpreg.message_filled();

CREATE OR REPLACE FUNCTION mpreg.job_messages_added() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
  held_count bigint;
BEGIN
  IF EXISTS (SELECT FROM added WHERE is_job) THEN
    WITH entering AS (SELECT ${ENTERING_COLUMNS} FROM added m WHERE died IS NULL),
    ${enqueueAdded('entering', 'any')}
    SELECT count INTO held_count FROM held;
  END IF;
  RETURN NULL;
END $$;

DROP TRIGGER IF EXISTS job_added ON mpreg.message;
CREATE TRIGGER job_added AFTER INSERT ON mpreg.message REFERENCING NEW TABLE AS added
  FOR EACH STATEMENT WHEN (${IS_OLDER_WRITER}) EXECUTE FUNCTION mpreg.job_messages_added();

CREATE OR REPLACE FUNCTION mpreg.job_delivery_changed() RETURNS trigger LANGUAGE plpgsql
  SET enable_seqscan = off AS $$
BEGIN
  IF coalesce(OLD.died, NEW.died) IS NOT NULL OR NOT ${isJob('OLD')}
    OR NOT mpreg.is_delivered(OLD.consumers)
  THEN
    RETURN NULL;
  ELSIF NEW.attempt < OLD.attempt THEN
    ${EVENTS.giveBack(DELIVERY)};
  ELSIF NEW.attempt = OLD.attempt AND NEW.consumers IS NOT NULL THEN
    ${keepStart(DELIVERY)};
  ELSE
    ${EVENTS.requeue(DELIVERY)};
  END IF;
  RETURN NULL;
END $$;

-- The server prepares this condition for every fetch, so the function checks the rest.
DROP TRIGGER IF EXISTS job_delivery_changed ON mpreg.message;
CREATE TRIGGER job_delivery_changed AFTER UPDATE OF due ON mpreg.message FOR EACH ROW
  WHEN (OLD.consumers IS NOT NULL AND OLD.is_job IS NOT FALSE AND ${IS_OLDER_WRITER})
  EXECUTE FUNCTION mpreg.job_delivery_changed();

-- A message has become a dead letter. It may still have the code from before a redrive.
CREATE OR REPLACE FUNCTION mpreg.job_message_changed() RETURNS trigger LANGUAGE plpgsql
  SET enable_seqscan = off AS $$
BEGIN
  UPDATE mpreg.message SET reason_code = ${codeOfReason('NEW.reason')} WHERE id = NEW.id;
  IF ${isJob('NEW')} THEN
    ${EVENTS.fail(DELIVERY)};
  END IF;
  RETURN NULL;
END $$;

DROP TRIGGER IF EXISTS job_died ON mpreg.message;
CREATE TRIGGER job_died AFTER UPDATE OF died ON mpreg.message FOR EACH ROW
  WHEN (OLD.died IS NULL AND NEW.died IS NOT NULL AND ${IS_OLDER_WRITER})
  EXECUTE FUNCTION mpreg.job_message_changed();

CREATE OR REPLACE FUNCTION mpreg.job_redriven() RETURNS trigger LANGUAGE plpgsql
  ${BY_LOOKUP} AS $$
DECLARE
  held_count bigint;
BEGIN
  WITH redriven AS (
    SELECT ${REDRIVEN_COLUMNS}, ${reasonCodeOf('OLD')} AS reason_code FROM (SELECT NEW.*) m),
  ${enqueueRedriven('redriven')}
  SELECT count INTO held_count FROM held;
  RETURN NULL;
END $$;

DROP TRIGGER IF EXISTS job_redriven ON mpreg.message;
CREATE TRIGGER job_redriven AFTER UPDATE OF died ON mpreg.message FOR EACH ROW
  WHEN (OLD.died IS NOT NULL AND NEW.died IS NULL AND NEW.is_job IS NOT FALSE AND ${IS_OLDER_WRITER})
  EXECUTE FUNCTION mpreg.job_redriven();

-- Deleting a message that a consumer has acknowledges it, unless an operator is moving it.
CREATE OR REPLACE FUNCTION mpreg.job_messages_deleted() RETURNS trigger LANGUAGE plpgsql
  SET enable_seqscan = off SET jit = off AS $$
DECLARE
  gone mpreg.message;
BEGIN
  -- A job that was completed with a result, or was cancelled, already has its outcome.
  FOR gone IN
    SELECT d.* FROM deleted d
    WHERE ${isJob('d')} AND d.died IS NULL
      AND (SELECT state FROM mpreg.job WHERE queue = d.queue AND name = d.name) = 'queued'
  LOOP
    IF mpreg.is_delivered(gone.consumers) THEN
      ${EVENTS.complete(GONE)};
    ELSIF gone.sent <= now() - interval '1 s' * (
      SELECT (config::json->>'message_ttl_seconds')::float8 FROM mpreg.queue WHERE number = gone.queue)
    THEN
      ${EVENTS.expire(GONE)};
    ELSE
      ${EVENTS.remove(GONE)};
    END IF;
  END LOOP;
  RETURN NULL;
END $$;

DROP TRIGGER IF EXISTS job_deleted ON mpreg.message;
CREATE TRIGGER job_deleted AFTER DELETE ON mpreg.message REFERENCING OLD TABLE AS deleted
  FOR EACH STATEMENT WHEN (${IS_OLDER_WRITER}) EXECUTE FUNCTION mpreg.job_messages_deleted();
`

/** The text after a member's name in the message of the blocked job `j`, or an empty text. */
const afterMember = (name: string): string => `split_part(j.message, '"${name}":', 2)`

/** These releases do not list the descendants of a run, which an erasure needs. */
export const OLDER_DESCENDANT_FUNCTIONS = `
-- Another run may have taken the id, so a step must name the relay. That is usually the latest one.
CREATE OR REPLACE FUNCTION mpreg.link_older_plan(of_queue integer, run text, relay text, awaited text)
  RETURNS void LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
  PERFORM FROM mpreg.job WHERE queue = of_queue AND name = run FOR SHARE;
  INSERT INTO mpreg.job_part (queue, job, name, value)
  SELECT queue, job, '${JOB_PARTS.descendant}' || relay, awaited FROM mpreg.job_part
  WHERE queue = of_queue AND job = run AND name >= 'step/' AND name < 'step0'
    AND strpos(value, '"relay":"' || relay || '"') > 0
  ORDER BY name DESC LIMIT 1
  ON CONFLICT (queue, job, name) DO UPDATE SET value = excluded.value;
END $$;

-- Lists a relay under its run. It returns the text that begins with the job's waiter.
CREATE OR REPLACE FUNCTION mpreg.older_job_blocked(j mpreg.job) RETURNS text
  LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
  IF starts_with(j.name, '${JOB_RELAY_PREFIX}') THEN
    PERFORM mpreg.link_older_plan(j.queue, ${leadingId(afterMember(JOB_RELAY_HEADER))}, j.name COLLATE "default", j.after);
  END IF;
  RETURN ${afterMember(JOB_WAITER_HEADER)};
END $$;
`

/**
 * These releases would take a ciphertext for a value. The triggers keep them away from encrypted
 * work, so that a node with the key does it.
 */
export const ENCRYPTED_WORK_FUNCTIONS = `
-- It raises no error, because the fetch may also carry acknowledgements and new messages. A fetch of
-- release 0.5.0 leaves the token as it was.
CREATE OR REPLACE FUNCTION mpreg.older_fetch() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF ${isEncrypted('OLD.body')} THEN
    RETURN NULL;
  END IF;
  RETURN NEW;
END $$;

DROP TRIGGER IF EXISTS older_fetch ON mpreg.message;
CREATE TRIGGER older_fetch BEFORE UPDATE OF attempt ON mpreg.message FOR EACH ROW
  WHEN (NEW.attempt > OLD.attempt
    AND starts_with(nullif(NEW.token, OLD.token), '${KNOWS_ENCRYPTION}') IS NOT TRUE)
  EXECUTE FUNCTION mpreg.older_fetch();

CREATE OR REPLACE FUNCTION mpreg.older_failure_hook() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF ${IS_OLDER_WRITER} AND ${isEncrypted('NEW.message')} THEN
    ${REFUSE_OLDER_WRITER};
  END IF;
  RETURN NULL;
END $$;

DROP TRIGGER IF EXISTS older_failure_hook ON mpreg.job;
CREATE TRIGGER older_failure_hook AFTER UPDATE OF failure_due ON mpreg.job FOR EACH ROW
  WHEN (NEW.failure_due > now()) EXECUTE FUNCTION mpreg.older_failure_hook();

-- A fork gets the payload of its original, but not the header that marks it as a ciphertext.
CREATE OR REPLACE FUNCTION mpreg.older_fork() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF ${IS_OLDER_WRITER} AND strpos(NEW.message, '"x-mpreg-run-fork":"') > 0
    AND strpos(NEW.message, '"payload":"' || chr(92) || '"${CIPHERTEXT_START}') > 0
  THEN
    ${REFUSE_OLDER_WRITER};
  END IF;
  RETURN NULL;
END $$;

DROP TRIGGER IF EXISTS older_fork ON mpreg.job;
CREATE TRIGGER older_fork AFTER INSERT ON mpreg.job FOR EACH ROW
  WHEN (NEW.after = '[]') EXECUTE FUNCTION mpreg.older_fork();

-- The outcome of a dependency must be encrypted again for the job that has waited for it.
CREATE OR REPLACE FUNCTION mpreg.older_outcome() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF ${IS_OLDER_WRITER} AND NEW.name ~ '^input/(dependency/|inherited-error)'
    AND strpos(NEW.value, '${CIPHERTEXT_START}') > 0
  THEN
    ${REFUSE_OLDER_WRITER};
  END IF;
  RETURN NULL;
END $$;

DROP TRIGGER IF EXISTS older_outcome ON mpreg.job_part;
CREATE TRIGGER older_outcome AFTER INSERT ON mpreg.job_part FOR EACH ROW
  WHEN (starts_with(NEW.name, 'input/')) EXECUTE FUNCTION mpreg.older_outcome();
`
