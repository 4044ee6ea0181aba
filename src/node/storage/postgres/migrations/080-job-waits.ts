import type { Migration } from './migration.ts'

/**
 * Stores what a suspended job waits for. It is a member of the job's envelope, which earlier
 * releases ignore, and which they replace when they suspend the job again.
 */
export const jobWaits: Migration = {
  number: 80,
  name: 'job waits',
  sql: `
CREATE OR REPLACE FUNCTION mpreg.suspend_job_for(
  of_queue integer, job_id text, consumer text, claimed integer, seen integer, wake_at float8,
  wait jsonb, OUT outcome text, OUT ms float8
) LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
  SELECT * INTO outcome, ms FROM mpreg.suspend_job(of_queue, job_id, consumer, claimed, seen, wake_at);
  IF outcome = 'suspended' AND wait IS NOT NULL THEN
    UPDATE mpreg.job SET envelope = envelope || jsonb_build_object('wait', wait)
    WHERE queue = of_queue AND name = job_id;
  END IF;
END $$`,
}
