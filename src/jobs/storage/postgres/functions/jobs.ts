/** The functions that the statements of `life-cycle.ts` use, and a trigger that tidies up. */

export const JOB_FUNCTIONS = `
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
