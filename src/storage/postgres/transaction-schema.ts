/**
 * The function by which a program adds a message within a transaction of its own. It runs with the
 * rights of its owner, so the user of the program needs no rights on the tables. As everything in
 * key-schema.ts, it stays as it is once it is released.
 */
import { JOB_BODY_START } from './job-schema.ts'
import { idsOfKeys, removing } from './keys.ts'
import { CHANNEL } from './wakes.ts'

/**
 * Takes the id of a queue and a {@link SharedMessage}. Returns null if the database has no such
 * queue, and otherwise the id of the message, with `outcome` `added`, `repeated` (its sender has
 * sent it before, or the queue knows the job), `duplicate` (its content was sent before) or
 * `id_taken`. It raises no error of its own, which would end the transaction of the program.
 *
 * Times count from the call, for `now()` is the beginning of the transaction. The server sends the
 * notification when the transaction commits.
 */
export const SEND_FUNCTION = `
  CREATE FUNCTION mpreg.send_prepared(queue_id uuid, prepared json) RETURNS json LANGUAGE plpgsql SECURITY DEFINER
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
    IF starts_with(prepared->>'body', '${JOB_BODY_START}') AND EXISTS (SELECT FROM mpreg.job WHERE queue = to_queue AND name = message_id) THEN
      RETURN json_build_object('id', message_id, 'outcome', 'repeated');
    END IF;
    FOREACH known IN ARRAY ARRAY['repeatKey', 'fingerprint'] LOOP
      CONTINUE WHEN prepared->known->>'text' IS NULL;
      INSERT INTO mpreg.fingerprint AS f VALUES (to_queue, prepared->known->>'text', message_id, clock + (prepared->known->>'seconds')::float8 * interval '1 s')
        ON CONFLICT (queue, text) DO UPDATE SET message = excluded.message, ends = excluded.ends WHERE f.ends <= clock;
      IF NOT FOUND THEN
        SELECT message INTO message_id FROM mpreg.fingerprint WHERE queue = to_queue AND text = prepared->known->>'text';
        outcome := CASE known WHEN 'repeatKey' THEN 'repeated' ELSE 'duplicate' END;
        EXIT;
      END IF;
      claimed := claimed || (prepared->known->>'text');
    END LOOP;
    IF outcome = 'added' THEN
      INSERT INTO mpreg.message (queue, name, topic, rank, key, fair_key, replace_key, body, deliveries_max, pulled_for, pushed_for, sent, due)
        VALUES (to_queue, message_id, prepared->>'topic', (prepared->>'rank')::bigint, prepared->>'key', prepared->>'fairKey', prepared->>'replaceKey',
          prepared->>'body', (prepared->>'deliveriesMax')::integer, (prepared->>'pulledSeconds')::float8, (prepared->>'pushedSeconds')::float8, clock,
          CASE WHEN delay > 0 THEN clock + delay * interval '1 s' END)
        ON CONFLICT (queue, name) DO NOTHING;
      outcome := CASE WHEN FOUND THEN 'added' ELSE 'id_taken' END;
    END IF;
    IF outcome = 'added' THEN
      ${removing(idsOfKeys("(SELECT to_queue AS queue, prepared->>'replaceKey' AS replace_key)", 1))};
      PERFORM pg_notify('${CHANNEL}', 'transaction ' || to_queue);
    ELSE
      -- Nothing is remembered of a message that is not added.
      DELETE FROM mpreg.fingerprint WHERE queue = to_queue AND text = ANY (claimed);
    END IF;
    RETURN json_build_object('id', message_id, 'outcome', outcome);
  END $$;
  REVOKE EXECUTE ON FUNCTION mpreg.send_prepared FROM PUBLIC`
