import type { Migration } from './migration.ts'

/**
 * Lets a run of a workflow start over with an empty history. The function locks the message and
 * then the job, as a suspension does, so a concurrent signal is either renumbered or added later.
 */
export const jobRestarts: Migration = {
  number: 41,
  name: 'job restarts',
  sql: `
CREATE OR REPLACE FUNCTION mpreg.restart_job(
  of_queue integer, job_id text, consumer text, claimed integer, records text, dropped integer[]
) RETURNS boolean LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
  kept text[];
BEGIN
  PERFORM FROM mpreg.message
  WHERE queue = of_queue AND name = job_id AND coalesce(due > now(), false)
    AND consumer = ANY (consumers) AND attempt = claimed AND deliveries_max > 0
  FOR KEY SHARE;
  IF NOT FOUND THEN
    RETURN false;
  END IF;
  PERFORM FROM mpreg.job WHERE queue = of_queue AND name = job_id FOR NO KEY UPDATE;
  PERFORM FROM mpreg.job_part
  WHERE queue = of_queue AND job = job_id AND name = 'step/00000000' AND value = records;
  IF FOUND THEN
    RETURN true;
  END IF;

  kept := ARRAY(
    SELECT value FROM mpreg.job_part
    WHERE queue = of_queue AND job = job_id AND starts_with(name, 'signal/')
      AND name NOT IN (SELECT 'signal/' || lpad(place::text, 8, '0') FROM unnest(dropped) place)
    ORDER BY name);
  DELETE FROM mpreg.job_part
  WHERE queue = of_queue AND job = job_id AND (starts_with(name, 'step/')
    OR starts_with(name, 'signal/') OR (starts_with(name, 'signalled/') AND value <> ''));
  UPDATE mpreg.job_part SET value = 'old'
  WHERE queue = of_queue AND job = job_id AND starts_with(name, 'signalled/');
  INSERT INTO mpreg.job_part (queue, job, name, value)
  SELECT of_queue, job_id, 'step/00000000', records
  UNION ALL
  SELECT of_queue, job_id, 'signal/' || lpad((place - 1)::text, 8, '0'), value
  FROM unnest(kept) WITH ORDINALITY AS signal (value, place);
  UPDATE mpreg.job SET signals = cardinality(kept) WHERE queue = of_queue AND name = job_id;
  RETURN true;
END $$`,
}
