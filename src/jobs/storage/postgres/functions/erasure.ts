/**
 * Keeps erased jobs from coming back. The trigger runs only for blocked jobs, the children of runs,
 * ticks and the runs of events. Any other job with an id meets its tombstone as a repeat key, which
 * its insert checks anyway.
 */

import {
  ERASED_REFUSAL,
  FENCE_SECONDS,
  FORK_FENCE,
  LATE_FORK_REFUSAL,
  PAST_TOMBSTONE,
  RELAY_ID,
  REUSED_TOMBSTONE,
  STEP_START,
} from '../../../wire/index.ts'
import { JOB_PARTS } from '../../job-table.ts'
import { milliseconds } from '../job-statements.ts'
import { leadingId } from './fragments.ts'
import { CHECK_BLOCKED_JOB } from './required-encryption.ts'

/** With this lock, either a new job sees its tombstone, or the erasure then sees the job. */
export const TOMBSTONE_LOCK = "hashtext('mpreg tombstones')"

/** When the tombstone with this name ends, or null. */
const endOf = (queue: string, name: string): string =>
  `(SELECT ends FROM mpreg.fingerprint WHERE queue = ${queue} AND text = ('erased ' || ${name}) COLLATE "default")`

/** Whether the id was erased at this time or later. The time is in Unix milliseconds, or null. */
export const wasErasedSince = (queue: string, id: string, atMs: string): string => `(
    ${atMs} IS NOT NULL AND (${endOf(queue, `'${PAST_TOMBSTONE}' || ${id}`)}
      > greatest(now(), to_timestamp(${atMs} / 1000 + ${FENCE_SECONDS}))) IS TRUE)`

/** Whether a new event has taken an erased id that applications cannot use yet. */
export const isReused = (queue: string, id: string): string =>
  `(${endOf(queue, `'${REUSED_TOMBSTONE}' || ${id}`)} > now()) IS TRUE`

/** Whether an erasure refuses the forks of the run that was submitted at this time. */
export const refusesForks = (queue: string, id: string, submitted: string): string =>
  `${endOf(queue, `'${FORK_FENCE}' || ${id} || chr(9) || floor(${milliseconds(submitted)})::bigint`)} > now()`

export const ERASURE_FUNCTIONS = `
CREATE OR REPLACE FUNCTION mpreg.refuse_erased() RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
  RAISE '${ERASED_REFUSAL}';
END $$;

CREATE OR REPLACE FUNCTION mpreg.is_in_steps(of_queue integer, run text, wanted text) RETURNS boolean
  LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
  RETURN EXISTS (
    SELECT FROM mpreg.job_part
    WHERE queue = of_queue AND job = run AND name >= 'step/' AND name < 'step0' AND strpos(value, wanted) > 0);
END $$;

-- Lists a fork under its original, or refuses it if no erasure of that run would find it.
CREATE OR REPLACE FUNCTION mpreg.link_fork(of_queue integer, fork text) RETURNS void
  LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
  list text := (SELECT value FROM mpreg.job_part WHERE queue = of_queue AND job = fork AND name = 'step/00000000');
  original text := ${leadingId(`substring(list FROM '.*"fork_of":[{]"job_id":(.*)')`)};
  began timestamptz;
BEGIN
  IF original IS NULL THEN
    RETURN;
  END IF;
  SELECT submitted INTO began FROM mpreg.job WHERE queue = of_queue AND name = original FOR SHARE;
  IF NOT mpreg.is_in_steps(of_queue, original, coalesce(substring(list FROM '${STEP_START.source}'), ''))
    OR ${refusesForks('of_queue', 'original', 'began')}
  THEN
    RAISE '${LATE_FORK_REFUSAL}';
  END IF;
  INSERT INTO mpreg.job_part (queue, job, name, value)
  VALUES (of_queue, original, '${JOB_PARTS.descendant}' || fork, '[]')
  ON CONFLICT DO NOTHING;
END $$;

-- Lists a relay under a stored run that names it only in a step. Another run may have taken the id, so a
-- step must name the relay. That is usually the latest one.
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

CREATE OR REPLACE FUNCTION mpreg.job_was_added() RETURNS trigger LANGUAGE plpgsql
SET enable_seqscan = off AS $$
BEGIN
  IF NEW.after IS NOT NULL OR NEW.parent IS NOT NULL THEN
    PERFORM pg_advisory_xact_lock_shared(${TOMBSTONE_LOCK}, NEW.queue);
  END IF;
  ${CHECK_BLOCKED_JOB};
  IF NEW.after = '[]' THEN
    PERFORM mpreg.link_fork(NEW.queue, NEW.name COLLATE "default");
  END IF;
  IF ${wasErasedSince('NEW.queue', 'NEW.name', 'NEW.scheduled_ms')} AND EXISTS (
    SELECT FROM mpreg.message WHERE queue = NEW.queue AND name = NEW.name AND job_facts ? 'isOfEvent')
  OR EXISTS (
    SELECT FROM unnest(ARRAY[NEW.name, substring(NEW.parent FROM '${RELAY_ID.source}')]) id
    WHERE ${endOf('NEW.queue', 'id')} > now())
  THEN
    -- A fetch that has inserted the job as delivered must fail, or a handler would get it.
    IF NEW.state = 'blocked' OR EXISTS (
      SELECT FROM mpreg.message WHERE queue = NEW.queue AND name = NEW.name AND consumers IS NOT NULL)
    THEN
      PERFORM mpreg.refuse_erased();
    END IF;
    -- An error would also fail the other messages of this statement.
    DELETE FROM mpreg.message WHERE queue = NEW.queue AND name = NEW.name;
    DELETE FROM mpreg.job WHERE queue = NEW.queue AND name = NEW.name;
  END IF;
  RETURN NULL;
END $$;

-- Triggers run in the order of their names, and this one must follow job_tags_added.
DROP TRIGGER IF EXISTS job_was_added ON mpreg.job;
CREATE TRIGGER job_was_added AFTER INSERT ON mpreg.job FOR EACH ROW
  WHEN (NEW.after IS NOT NULL OR NEW.parent IS NOT NULL OR NEW.scheduled_ms IS NOT NULL)
  EXECUTE FUNCTION mpreg.job_was_added();
`
