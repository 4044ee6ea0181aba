import type { Migration } from './migration.ts'

/**
 * An ordinary pause stops only deliveries. A queue that was copied from another database also sends
 * no ticks and calls no failure handlers while it is paused.
 */
export const copiedQueues: Migration = {
  number: 71,
  name: 'copied queues',
  sql: `
-- A foreign key would lock mpreg.queue, and the id of a deleted queue is never used again.
CREATE TABLE IF NOT EXISTS mpreg.copied_queue (id uuid PRIMARY KEY);

CREATE OR REPLACE FUNCTION mpreg.is_paused_copy(of_queue integer) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
  RETURN EXISTS (
    SELECT FROM mpreg.queue JOIN mpreg.copied_queue USING (id) WHERE number = of_queue AND paused);
END $$`,
}
