/**
 * Keeps erased jobs from coming back, and lists the descendants of runs, whichever release writes.
 * The trigger runs only for blocked jobs and for the children of runs. Any other job with an id
 * meets its tombstone as a repeat key, which its insert checks anyway.
 */
import {
  ERASED_REFUSAL,
  JOB_RELAY_HEADER,
  JOB_RELAY_PREFIX,
  JOB_WAITER_HEADER,
} from '../../../wire/index.ts'
import { JOB_PARTS } from '../../job-table.ts'
import { APPLIES_EVENTS } from '../life-cycle.ts'
import { afterMember } from '../older-rows.ts'

/** With this lock, either a new job sees its tombstone, or the erasure then sees the job. */
export const TOMBSTONE_LOCK = "hashtext('mpreg tombstones')"

/** The id with which a JSON text begins. An id has only visible ASCII characters. */
const leadingId = (text: string): string =>
  String.raw`substring(${text} FROM $re$^"(?:[^"\\]|\\["\\])*"$re$)::json #>> '{}'`

export const ERASURE_FUNCTIONS = `
CREATE OR REPLACE FUNCTION mpreg.job_was_added() RETURNS trigger LANGUAGE plpgsql
SET enable_seqscan = off AS $$
DECLARE
  relay text := substring(
    coalesce(NEW.parent, ${afterMember('NEW', JOB_WAITER_HEADER)}) FROM '${JOB_RELAY_PREFIX}[0-9A-Za-z_]+');
  ancestor text;
BEGIN
  PERFORM pg_advisory_xact_lock_shared(${TOMBSTONE_LOCK}, NEW.queue);
  IF EXISTS (
    SELECT FROM unnest(ARRAY[NEW.name, relay]) id
    WHERE (SELECT ends FROM mpreg.fingerprint WHERE queue = NEW.queue AND text = 'erased ' || id COLLATE "default") > now())
  THEN
    IF NEW.state = 'blocked' THEN
      RAISE '${ERASED_REFUSAL}';
    END IF;
    -- An error would also fail the other messages of this statement.
    DELETE FROM mpreg.message WHERE queue = NEW.queue AND name = NEW.name AND ${APPLIES_EVENTS};
    DELETE FROM mpreg.job WHERE queue = NEW.queue AND name = NEW.name;
  ELSIF starts_with(NEW.name, '${JOB_RELAY_PREFIX}') THEN
    ancestor := ${leadingId(afterMember('NEW', JOB_RELAY_HEADER))};
  ELSIF ${afterMember('NEW', 'x-mpreg-run-fork')} <> '' THEN
    SELECT ${leadingId(`split_part(value, '"fork_of":{"job_id":', 2)`)} INTO ancestor
    FROM mpreg.job_part WHERE queue = NEW.queue AND job = NEW.name AND name = 'step/00000000';
  END IF;
  IF ancestor IS NOT NULL THEN
    INSERT INTO mpreg.job_part (queue, job, name, value)
    SELECT queue, name, '${JOB_PARTS.descendant}' || NEW.name, NEW.after
    FROM mpreg.job WHERE queue = NEW.queue AND name = ancestor FOR KEY SHARE
    ON CONFLICT (queue, job, name) DO UPDATE SET value = excluded.value
    WHERE NOT starts_with(job_part.value, left(excluded.value, -2));
  END IF;
  RETURN NULL;
END $$;

-- Triggers run in the order of their names, and this one must follow job_tags_added.
DROP TRIGGER IF EXISTS job_was_added ON mpreg.job;
CREATE TRIGGER job_was_added AFTER INSERT ON mpreg.job FOR EACH ROW
  WHEN (NEW.after IS NOT NULL OR NEW.parent IS NOT NULL) EXECUTE FUNCTION mpreg.job_was_added();
`
