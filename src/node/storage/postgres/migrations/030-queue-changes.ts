import type { Migration } from './migration.ts'

/**
 * Lets the options of a queue change while it has messages, lets a message replace one that was
 * already delivered, and counts the waiting messages of each fair key.
 */
export const queueChanges: Migration = {
  number: 30,
  name: 'queue changes',
  locks: { message: 'ACCESS EXCLUSIVE', queue: 'ACCESS EXCLUSIVE' },
  sql: `
-- A stored message that lists no options has the defaults of its queue's first configuration.
ALTER TABLE mpreg.queue ADD COLUMN first_config text;
ALTER TABLE mpreg.message
  ADD COLUMN is_replaced boolean NOT NULL DEFAULT false, -- It was replaced while in flight.
  ADD COLUMN first_id    bigint;                         -- Its id before it was redriven.

-- Earlier releases kept a dead letter beside its successors, and the upgrade must not delete it.
UPDATE mpreg.message SET replace_key = NULL WHERE died IS NOT NULL AND replace_key IS NOT NULL;
CREATE INDEX message_versions ON mpreg.message ((queue + 0), replace_key)
  WHERE replace_key IS NOT NULL;
CREATE INDEX message_lane_delayed ON mpreg.message ((queue + 0), fair_key)
  WHERE fair_key IS NOT NULL AND due IS NOT NULL AND consumers IS NULL;

-- Reads a whole number from the options in the first line of a message's body.
CREATE FUNCTION mpreg.message_option(body text, name text) RETURNS bigint
  LANGUAGE sql IMMUTABLE AS $$
  SELECT substring(split_part(body, chr(10), 1) FROM '[{,]"' || name || '":(-?[0-9]+)')::bigint
$$;

-- Adapts the columns that were derived from the queue's options when a message was sent.
CREATE FUNCTION mpreg.queue_reconfigured() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
  before json := OLD.config::json;
  after  json := NEW.config::json;
BEGIN
  NEW.first_config := coalesce(OLD.first_config, OLD.config);
  IF before->>'dead_letter_max_receives' IS DISTINCT FROM after->>'dead_letter_max_receives' THEN
    UPDATE mpreg.message
    SET deliveries_max = coalesce(
      (after->>'dead_letter_max_receives')::integer,
      mpreg.message_option(body, 'max_retries') + 1,
      (NEW.first_config::json->>'max_retries')::integer + 1)
    WHERE queue = NEW.number AND deliveries_max > 0;
  END IF;
  IF after->>'fair_share' = 'true' OR coalesce(after->>'max_size_per_key',
      after->>'max_in_flight_per_key', after->>'max_deliveries_per_second_per_key') IS NOT NULL THEN
    UPDATE mpreg.message SET fair_key = '' WHERE queue = NEW.number AND fair_key IS NULL;
  END IF;
  IF before->>'max_deliveries_per_second' IS DISTINCT FROM after->>'max_deliveries_per_second' THEN
    NEW.paced := '-infinity';
  END IF;
  RETURN NEW;
END $$;
CREATE TRIGGER queue_reconfigured BEFORE UPDATE OF config ON mpreg.queue FOR EACH ROW
  WHEN (OLD.config <> NEW.config) EXECUTE FUNCTION mpreg.queue_reconfigured()`,
}
