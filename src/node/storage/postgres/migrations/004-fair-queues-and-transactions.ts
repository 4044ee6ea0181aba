import type { Migration } from './migration.ts'

/*
 * A queue is empty one moment and long the next, and the planner's statistics follow minutes later.
 * Until then, the planner could read a whole queue through another index for each key. So these
 * indexes begin with `queue + 0` and have conditions of their own: a statement that is written in
 * the same way fits no other index.
 */
const TABLES = `
ALTER TABLE mpreg.message
  ADD COLUMN fair_key text COLLATE "C",
  ADD COLUMN replace_key text COLLATE "C";

CREATE INDEX message_lane ON mpreg.message ((queue + 0), fair_key, rank DESC, id)
  WHERE fair_key IS NOT NULL AND coalesce(due, died) IS NULL;
CREATE INDEX message_lane_taken ON mpreg.message ((queue + 0), fair_key)
  WHERE fair_key IS NOT NULL AND consumers IS NOT NULL AND died IS NULL;
CREATE INDEX message_replaceable ON mpreg.message ((queue + 0), replace_key, (-id))
  WHERE replace_key IS NOT NULL AND attempt = 0 AND consumers IS NULL AND died IS NULL;

-- The key that a fair queue served last. Keys take turns in alphabetical order.
CREATE TABLE mpreg.last_key (
  queue integer PRIMARY KEY REFERENCES mpreg.queue ON DELETE CASCADE,
  key   text COLLATE "C" NOT NULL
);

-- When the rate of a key allows its next delivery.
CREATE TABLE mpreg.key_pace (
  queue integer NOT NULL REFERENCES mpreg.queue ON DELETE CASCADE,
  key   text COLLATE "C" NOT NULL,
  paced timestamptz NOT NULL,
  PRIMARY KEY (queue, key)
);
CREATE INDEX key_pace_next ON mpreg.key_pace ((queue + 0), paced);
`

/**
 * Takes the first message of a fair key, unless a limit holds it back, and returns its id or null.
 * Timers fire late, so a rate may catch up by 20 ms.
 */
const TAKE_OF_KEY = `
CREATE FUNCTION mpreg.take_of_key(
  of_queue integer, of_key text, taker text, topics text[], lifetime float8, node text,
  key_per_second float8, key_in_flight integer
) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
  c record;
  chosen bigint;
BEGIN
  IF key_per_second IS NOT NULL AND EXISTS (
    SELECT FROM mpreg.key_pace
    WHERE queue = of_queue AND key = of_key AND paced > clock_timestamp()
  ) THEN
    RETURN NULL;
  END IF;
  IF key_in_flight IS NOT NULL AND key_in_flight <= (
    SELECT count(*) FROM mpreg.message
    WHERE queue + 0 = of_queue AND fair_key = of_key
      AND fair_key IS NOT NULL AND consumers IS NOT NULL AND died IS NULL
  ) THEN
    RETURN NULL;
  END IF;

  FOR c IN
    SELECT id, key, attempt FROM mpreg.message
    WHERE queue + 0 = of_queue AND fair_key = of_key
      AND fair_key IS NOT NULL AND coalesce(due, died) IS NULL
      AND (topics IS NULL OR topic || '.' ~ ANY (topics))
      AND (lifetime IS NULL OR sent > now() - lifetime * interval '1 s')
    ORDER BY rank DESC, id
    LIMIT 100
  LOOP
    IF c.key IS NOT NULL AND c.attempt = 0 THEN
      -- Skip the message if another one of its order key has begun, or comes before it.
      -- BETWEEN keeps the key in the sort order, which only the intended index provides.
      CONTINUE WHEN (
        SELECT id FROM mpreg.message
        WHERE queue = of_queue AND key BETWEEN c.key AND c.key AND attempt > 0 AND died IS NULL
        ORDER BY key
        LIMIT 1
      ) IS NOT NULL;
      CONTINUE WHEN c.id <> (
        SELECT id FROM mpreg.message
        WHERE queue = of_queue AND key BETWEEN c.key AND c.key AND due IS NULL AND died IS NULL
          AND (topics IS NULL OR topic || '.' ~ ANY (topics))
          AND (lifetime IS NULL OR sent > now() - lifetime * interval '1 s')
        ORDER BY key, rank DESC, id
        LIMIT 1
      );
    END IF;
    SELECT id INTO chosen FROM mpreg.message
    WHERE id = c.id AND coalesce(due, died) IS NULL
    FOR UPDATE SKIP LOCKED;
    EXIT WHEN FOUND;
  END LOOP;
  IF chosen IS NULL THEN
    RETURN NULL;
  END IF;

  UPDATE mpreg.message
  SET attempt = attempt + 1,
      owner = node,
      progress = NULL,
      consumers = array_remove(ARRAY[taker], NULL),
      due = now() + CASE WHEN taker IS NULL THEN pushed_for ELSE pulled_for END * interval '1 s'
  WHERE id = chosen;
  IF key_per_second IS NOT NULL THEN
    INSERT INTO mpreg.key_pace AS p
    VALUES (of_queue, of_key, clock_timestamp() - interval '20 ms' + interval '1 s' / key_per_second)
    ON CONFLICT (queue, key) DO UPDATE
    SET paced = greatest(excluded.paced, p.paced + interval '1 s' / key_per_second);
  END IF;
  RETURN chosen;
END $$;
`

/** Lists the keys within a bound that have ready messages, with one index probe for each key. */
const readyKeys = (bound: string): string => `(
      WITH RECURSIVE keys (lane) AS (
        SELECT (
          SELECT fair_key FROM mpreg.message
          WHERE queue + 0 = of_queue AND fair_key IS NOT NULL AND coalesce(due, died) IS NULL
            AND fair_key ${bound}
          ORDER BY fair_key
          LIMIT 1)
        UNION ALL
        SELECT (
          SELECT fair_key FROM mpreg.message
          WHERE queue + 0 = of_queue AND fair_key IS NOT NULL AND coalesce(due, died) IS NULL
            AND fair_key > lane AND fair_key ${bound}
          ORDER BY fair_key
          LIMIT 1)
        FROM keys WHERE lane IS NOT NULL)
      SELECT lane FROM keys WHERE lane IS NOT NULL)`

/**
 * Takes messages from a fair queue, one from each key in turn. The function first locks the queue's
 * row, and each later statement sees what the previous caller took. Limits are therefore exact for
 * any number of nodes. One call examines up to 1,000 keys. If limits hold them all back, the next
 * call continues with the following keys.
 */
const TAKE_IN_TURN = `
CREATE FUNCTION mpreg.take_in_turn(
  of_queue integer, most bigint, takers text[], topics text[], lifetime float8, node text,
  per_second float8, key_per_second float8, key_in_flight integer
) RETURNS TABLE (place bigint, attempt integer, body text, "hasKey" boolean, wait float8)
LANGUAGE plpgsql SET enable_sort = off SET enable_bitmapscan = off AS $$
DECLARE
  began timestamptz;
  next_at timestamptz;
  served_key text;
  latest_key text;
  this_key text;
  looked_at integer := 0;
  chosen bigint;
  taken bigint[] := '{}';
  rotation text[] := '{}';
BEGIN
  SELECT paced INTO next_at FROM mpreg.queue
  WHERE number = of_queue AND NOT paused
  FOR NO KEY UPDATE;
  IF NOT FOUND THEN
    RETURN;
  END IF;
  began := clock_timestamp();
  next_at := greatest(next_at, began - interval '20 ms');
  IF per_second IS NOT NULL THEN
    most := least(most, greatest(0, floor(extract(epoch FROM began - next_at) * per_second) + 1));
  END IF;
  served_key := coalesce((SELECT key FROM mpreg.last_key WHERE queue = of_queue), '');
  latest_key := served_key;

  FOR this_key IN
    ${readyKeys('> served_key')}
    UNION ALL
    ${readyKeys('<= served_key')}
    LIMIT 1000
  LOOP
    EXIT WHEN cardinality(taken) >= most;
    looked_at := looked_at + 1;
    chosen := mpreg.take_of_key(of_queue, this_key, takers[cardinality(taken) + 1], topics,
      lifetime, node, key_per_second, key_in_flight);
    IF chosen IS NOT NULL OR looked_at = 1000 THEN
      latest_key := this_key;
    END IF;
    CONTINUE WHEN chosen IS NULL;
    taken := taken || chosen;
    rotation := rotation || this_key;
  END LOOP;

  -- Every key has had its turn. Further rounds visit only the keys that had a message.
  WHILE looked_at < 1000 AND cardinality(taken) < most AND cardinality(rotation) > 0 LOOP
    this_key := rotation[1];
    rotation := rotation[2:];
    chosen := mpreg.take_of_key(of_queue, this_key, takers[cardinality(taken) + 1], topics,
      lifetime, node, key_per_second, key_in_flight);
    CONTINUE WHEN chosen IS NULL;
    latest_key := this_key;
    taken := taken || chosen;
    rotation := rotation || this_key;
  END LOOP;

  IF latest_key <> served_key THEN
    INSERT INTO mpreg.last_key VALUES (of_queue, latest_key)
    ON CONFLICT (queue) DO UPDATE SET key = excluded.key;
  END IF;
  IF per_second IS NOT NULL AND cardinality(taken) > 0 THEN
    next_at := next_at + cardinality(taken) * interval '1 s' / per_second;
    UPDATE mpreg.queue SET paced = next_at WHERE number = of_queue;
  END IF;
  IF next_at <= began THEN
    next_at := least(
      (SELECT min(paced) FROM mpreg.key_pace WHERE queue + 0 = of_queue AND paced > began),
      CASE WHEN looked_at = 1000 THEN clock_timestamp() + interval '200 ms' END);
  END IF;

  RETURN QUERY
    SELECT t.place, m.attempt, m.body, m.key IS NOT NULL,
      CASE
        WHEN next_at IS NULL THEN 0
        ELSE greatest(0.001, extract(epoch FROM next_at - clock_timestamp()))
      END::float8
    FROM (SELECT) one
    LEFT JOIN unnest(taken) WITH ORDINALITY AS t (id, place) ON true
    LEFT JOIN LATERAL (SELECT * FROM mpreg.message WHERE id = t.id LIMIT 1) m ON true;
END $$;
`

/**
 * An application calls this function to add a message inside its own transaction. The function runs
 * with the rights of its owner, so the application's user needs no rights on the tables.
 *
 * It returns null if the database has no such queue. Otherwise it returns the id of the message and
 * an `outcome`: `added`, `repeated` (the sender has sent it before, or the queue knows the job),
 * `duplicate` (the content was sent before) or `id_taken`. It raises no error of its own, because
 * that would abort the application's transaction.
 *
 * Times count from the call, since `now()` is the start of the transaction. The server sends the
 * notification when the transaction commits.
 */
const SEND_PREPARED = `
CREATE FUNCTION mpreg.send_prepared(queue_id uuid, prepared json) RETURNS json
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
    PERFORM pg_notify('mpreg_wake', 'transaction ' || to_queue);
  ELSE
    -- A message that was not added must leave no fingerprint.
    DELETE FROM mpreg.fingerprint WHERE queue = to_queue AND text = ANY (claimed);
  END IF;
  RETURN json_build_object('id', message_id, 'outcome', outcome);
END $$;
REVOKE EXECUTE ON FUNCTION mpreg.send_prepared FROM PUBLIC;
`

/** Fair keys, replace keys, and sending inside a transaction of the application. */
export const fairQueuesAndTransactions: Migration = {
  number: 4,
  name: 'fair queues and transactions',
  locks: { message: 'ACCESS EXCLUSIVE', queue: 'SHARE ROW EXCLUSIVE' },
  presentIf: "to_regclass('mpreg.key_pace') IS NOT NULL",
  sql: TABLES + TAKE_OF_KEY + TAKE_IN_TURN + SEND_PREPARED,
}
