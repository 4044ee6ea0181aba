import type { Migration } from './migration.ts'

/**
 * Takes the notification out of `mpreg.send_prepared`, which migration 4 describes. A transaction
 * that notifies holds one lock for the whole server while it commits, so all transactions that sent
 * a message committed one at a time. Replacing the function keeps the rights that were granted.
 */
export const sendsWithoutNotification: Migration = {
  number: 60,
  name: 'sends without notification',
  sql: `
CREATE OR REPLACE FUNCTION mpreg.send_prepared(queue_id uuid, prepared json) RETURNS json
LANGUAGE plpgsql SECURITY DEFINER
SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
  clock timestamptz := clock_timestamp();
  to_queue integer;
  message_id text := prepared->>'id';
  delay float8 := prepared->>'delaySeconds';
  known text;
  claimed text[] := '{}';
  outcome text := 'added';
BEGIN
  SELECT number INTO to_queue FROM mpreg.queue WHERE id = queue_id FOR KEY SHARE;
  IF NOT FOUND THEN
    RETURN NULL;
  END IF;
  IF starts_with(prepared->>'body', '[ ')
    AND EXISTS (SELECT FROM mpreg.job WHERE queue = to_queue AND name = message_id)
  THEN
    RETURN json_build_object('id', message_id, 'outcome', 'repeated');
  END IF;

  FOREACH known IN ARRAY ARRAY['repeatKey', 'fingerprint'] LOOP
    CONTINUE WHEN prepared->known->>'text' IS NULL;
    INSERT INTO mpreg.fingerprint AS f
    VALUES (to_queue, prepared->known->>'text', message_id,
      clock + (prepared->known->>'seconds')::float8 * interval '1 s')
    ON CONFLICT (queue, text) DO UPDATE
    SET message = excluded.message, ends = excluded.ends
    WHERE f.ends <= clock;
    IF NOT FOUND THEN
      SELECT message INTO message_id FROM mpreg.fingerprint
      WHERE queue = to_queue AND text = prepared->known->>'text';
      outcome := CASE known WHEN 'repeatKey' THEN 'repeated' ELSE 'duplicate' END;
      EXIT;
    END IF;
    claimed := claimed || (prepared->known->>'text');
  END LOOP;

  IF outcome = 'added' THEN
    INSERT INTO mpreg.message (
      queue, name, topic, rank, key, fair_key, replace_key, body,
      deliveries_max, pulled_for, pushed_for, sent, due)
    VALUES (
      to_queue, message_id, prepared->>'topic', (prepared->>'rank')::bigint,
      prepared->>'key', prepared->>'fairKey', prepared->>'replaceKey', prepared->>'body',
      (prepared->>'deliveriesMax')::integer,
      (prepared->>'pulledSeconds')::float8,
      (prepared->>'pushedSeconds')::float8,
      clock,
      CASE WHEN delay > 0 THEN clock + delay * interval '1 s' END)
    ON CONFLICT (queue, name) DO NOTHING;
    outcome := CASE WHEN FOUND THEN 'added' ELSE 'id_taken' END;
  END IF;

  IF outcome = 'added' THEN
    -- Remove the messages that the new one replaces, without waiting for a lock.
    DELETE FROM mpreg.message
    WHERE id = ANY (ARRAY(
      SELECT id FROM mpreg.message
      WHERE id = ANY (ARRAY(
          SELECT id FROM mpreg.message
          WHERE queue + 0 = to_queue AND replace_key = prepared->>'replaceKey'
            AND replace_key IS NOT NULL AND attempt = 0 AND consumers IS NULL AND died IS NULL
          ORDER BY -id
          OFFSET 1))
        AND attempt = 0 AND consumers IS NULL AND died IS NULL
      FOR UPDATE SKIP LOCKED));
  ELSE
    -- A message that was not added must leave no fingerprint.
    DELETE FROM mpreg.fingerprint WHERE queue = to_queue AND text = ANY (claimed);
  END IF;
  RETURN json_build_object('id', message_id, 'outcome', outcome);
END $$`,
}
