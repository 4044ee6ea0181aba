/**
 * Keeps erased jobs from coming back, whichever release writes.
 * The trigger runs only for blocked jobs and for the children of runs. Any other job with an id
 * meets its tombstone as a repeat key, which its insert checks anyway.
 */
import { ERASED_REFUSAL, JOB_RELAY_PREFIX } from '../../../wire/index.ts'
import { APPLIES_EVENTS, IS_OLDER_WRITER } from '../life-cycle.ts'

/** With this lock, either a new job sees its tombstone, or the erasure then sees the job. */
export const TOMBSTONE_LOCK = "hashtext('mpreg tombstones')"

export const ERASURE_FUNCTIONS = `
CREATE OR REPLACE FUNCTION mpreg.job_was_added() RETURNS trigger LANGUAGE plpgsql
SET enable_seqscan = off AS $$
DECLARE
  parent text := NEW.parent;
BEGIN
  PERFORM pg_advisory_xact_lock_shared(${TOMBSTONE_LOCK}, NEW.queue);
  IF NEW.state = 'blocked' AND ${IS_OLDER_WRITER} THEN
    parent := mpreg.older_job_blocked(NEW);
  END IF;
  IF EXISTS (
    SELECT FROM unnest(ARRAY[NEW.name, substring(parent FROM '${JOB_RELAY_PREFIX}[0-9A-Za-z_]+')]) id
    WHERE (SELECT ends FROM mpreg.fingerprint WHERE queue = NEW.queue AND text = 'erased ' || id COLLATE "default") > now())
  THEN
    IF NEW.state = 'blocked' THEN
      RAISE '${ERASED_REFUSAL}';
    END IF;
    -- An error would also fail the other messages of this statement.
    DELETE FROM mpreg.message WHERE queue = NEW.queue AND name = NEW.name AND ${APPLIES_EVENTS};
    DELETE FROM mpreg.job WHERE queue = NEW.queue AND name = NEW.name;
  END IF;
  RETURN NULL;
END $$;

-- Triggers run in the order of their names, and this one must follow job_tags_added.
DROP TRIGGER IF EXISTS job_was_added ON mpreg.job;
CREATE TRIGGER job_was_added AFTER INSERT ON mpreg.job FOR EACH ROW
  WHEN (NEW.after IS NOT NULL OR NEW.parent IS NOT NULL) EXECUTE FUNCTION mpreg.job_was_added();
`
