/**
 * What the tables have for `fair_key` and `replace_key`, and the functions that need several
 * statements. The last release skips all of it. What is released stays as it is: a function that
 * has to change gets another name.
 */

/*
 * A queue is empty one moment and long the next, and the planner has statistics minutes later.
 * Until then it would as soon read a whole queue by another index for each key. So the indexes here
 * begin with `queue + 0`, and have conditions of their own: a statement that is written so fits no
 * other index.
 */
/** Messages that are ready, in a fair queue. */
export const IN_LANE = 'fair_key IS NOT NULL AND coalesce(due, died) IS NULL'
export const TAKEN_FROM_LANE = 'fair_key IS NOT NULL AND consumers IS NOT NULL AND died IS NULL'
export const UNDELIVERED = 'attempt = 0 AND consumers IS NULL AND died IS NULL'
export const REPLACEABLE = `replace_key IS NOT NULL AND ${UNDELIVERED}`

export const KEY_TABLES = `
  ALTER TABLE mpreg.message ADD COLUMN fair_key text COLLATE "C", ADD COLUMN replace_key text COLLATE "C";
  CREATE INDEX message_lane ON mpreg.message ((queue + 0), fair_key, rank DESC, id) WHERE ${IN_LANE};
  CREATE INDEX message_lane_taken ON mpreg.message ((queue + 0), fair_key) WHERE ${TAKEN_FROM_LANE};
  CREATE INDEX message_replaceable ON mpreg.message ((queue + 0), replace_key, (-id)) WHERE ${REPLACEABLE};
  -- The key that a fair queue served last. Keys take turns in their alphabetical order.
  CREATE TABLE mpreg.last_key (queue integer PRIMARY KEY REFERENCES mpreg.queue ON DELETE CASCADE, key text COLLATE "C" NOT NULL);
  -- When the rate allows the next delivery of a key.
  CREATE TABLE mpreg.key_pace (
    queue integer NOT NULL REFERENCES mpreg.queue ON DELETE CASCADE, key text COLLATE "C" NOT NULL, paced timestamptz NOT NULL, PRIMARY KEY (queue, key)
  );
  CREATE INDEX key_pace_next ON mpreg.key_pace ((queue + 0), paced)`

/** Timers are late: so much of a rate is made up for. */
const LATENESS = "interval '20 ms'"
/**
 * Keys that one call looks at. If limits hold them all, the next call goes on behind them, a moment
 * later.
 */
const KEYS_LOOKED_AT = 1_000
/** Messages of a key among which it looks for one that does not wait for its `order_key`. */
const MESSAGES_LOOKED_AT = 100

const WANTED = `(topics IS NULL OR topic || '.' ~ ANY (topics)) AND (lifetime IS NULL OR sent > now() - lifetime * interval '1 s')`

/** Takes the first message of a key, unless a limit holds it. Returns its id, or null. */
const TAKE_OF_KEY = `
  CREATE FUNCTION mpreg.take_of_key(
    of_queue integer, of_key text, taker text, topics text[], lifetime float8, node text, key_per_second float8, key_in_flight integer
  ) RETURNS bigint LANGUAGE plpgsql AS $$
  DECLARE
    c record;
    chosen bigint;
  BEGIN
    IF key_per_second IS NOT NULL
      AND EXISTS (SELECT FROM mpreg.key_pace WHERE queue = of_queue AND key = of_key AND paced > clock_timestamp()) THEN
      RETURN NULL;
    END IF;
    IF key_in_flight IS NOT NULL AND key_in_flight <= (SELECT count(*) FROM mpreg.message
        WHERE queue + 0 = of_queue AND fair_key = of_key AND ${TAKEN_FROM_LANE}) THEN
      RETURN NULL;
    END IF;
    FOR c IN SELECT id, key, attempt FROM mpreg.message WHERE queue + 0 = of_queue AND fair_key = of_key AND ${IN_LANE} AND ${WANTED}
        ORDER BY rank DESC, id LIMIT ${MESSAGES_LOOKED_AT} LOOP
      IF c.key IS NOT NULL AND c.attempt = 0 THEN
        -- Another message of its order_key has begun, or is before it. Ranges keep the key in the order, which only one index each has.
        CONTINUE WHEN (SELECT id FROM mpreg.message WHERE queue = of_queue AND key BETWEEN c.key AND c.key AND attempt > 0 AND died IS NULL
          ORDER BY key LIMIT 1) IS NOT NULL;
        CONTINUE WHEN c.id <> (SELECT id FROM mpreg.message WHERE queue = of_queue AND key BETWEEN c.key AND c.key AND due IS NULL AND died IS NULL
          AND ${WANTED} ORDER BY key, rank DESC, id LIMIT 1);
      END IF;
      SELECT id INTO chosen FROM mpreg.message WHERE id = c.id AND coalesce(due, died) IS NULL FOR UPDATE SKIP LOCKED;
      EXIT WHEN FOUND;
    END LOOP;
    IF chosen IS NULL THEN
      RETURN NULL;
    END IF;
    UPDATE mpreg.message SET attempt = attempt + 1, owner = node, progress = NULL, consumers = array_remove(ARRAY[taker], NULL),
      due = now() + CASE WHEN taker IS NULL THEN pushed_for ELSE pulled_for END * interval '1 s' WHERE id = chosen;
    IF key_per_second IS NOT NULL THEN
      INSERT INTO mpreg.key_pace AS p VALUES (of_queue, of_key, clock_timestamp() - ${LATENESS} + interval '1 s' / key_per_second)
        ON CONFLICT (queue, key) DO UPDATE SET paced = greatest(excluded.paced, p.paced + interval '1 s' / key_per_second);
    END IF;
    RETURN chosen;
  END $$`

const firstKeyWhere = (bounds: string): string =>
  `(SELECT fair_key FROM mpreg.message WHERE queue + 0 = of_queue AND ${IN_LANE} AND ${bounds} ORDER BY fair_key LIMIT 1)`

/** The keys that have messages ready, from one index probe each. */
const keysWhere = (bound: string): string => `(
  WITH RECURSIVE keys (lane) AS (
    SELECT ${firstKeyWhere(`fair_key ${bound}`)}
    UNION ALL SELECT ${firstKeyWhere(`fair_key > lane AND fair_key ${bound}`)} FROM keys WHERE lane IS NOT NULL)
  SELECT lane FROM keys WHERE lane IS NOT NULL)`

const takeOfKey =
  'mpreg.take_of_key(of_queue, this_key, takers[cardinality(taken) + 1], topics, lifetime, node, key_per_second, key_in_flight)'

/**
 * Takes messages of a fair queue, one of each key in turn; arguments and rows are those of the
 * statement in takes.ts. The row of the queue is locked first, and each statement after that sees
 * what the node before has taken: so limits are exact, however many nodes take.
 */
const TAKE_IN_TURN = `
  CREATE FUNCTION mpreg.take_in_turn(
    of_queue integer, most bigint, takers text[], topics text[], lifetime float8, node text, per_second float8, key_per_second float8, key_in_flight integer
  ) RETURNS TABLE (place bigint, attempt integer, body text, "hasKey" boolean, wait float8) LANGUAGE plpgsql SET enable_sort = off SET enable_bitmapscan = off AS $$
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
    SELECT paced INTO next_at FROM mpreg.queue WHERE number = of_queue AND NOT paused FOR NO KEY UPDATE;
    IF NOT FOUND THEN
      RETURN;
    END IF;
    began := clock_timestamp();
    next_at := greatest(next_at, began - ${LATENESS});
    IF per_second IS NOT NULL THEN
      most := least(most, greatest(0, floor(extract(epoch FROM began - next_at) * per_second) + 1));
    END IF;
    served_key := coalesce((SELECT key FROM mpreg.last_key WHERE queue = of_queue), '');
    latest_key := served_key;

    FOR this_key IN ${keysWhere('> served_key')} UNION ALL ${keysWhere('<= served_key')} LIMIT ${KEYS_LOOKED_AT} LOOP
      EXIT WHEN cardinality(taken) >= most;
      looked_at := looked_at + 1;
      chosen := ${takeOfKey};
      IF chosen IS NOT NULL OR looked_at = ${KEYS_LOOKED_AT} THEN
        latest_key := this_key;
      END IF;
      CONTINUE WHEN chosen IS NULL;
      taken := taken || chosen;
      rotation := rotation || this_key;
    END LOOP;
    -- Every key has had its turn: further rounds are for those that had a message.
    WHILE looked_at < ${KEYS_LOOKED_AT} AND cardinality(taken) < most AND cardinality(rotation) > 0 LOOP
      this_key := rotation[1];
      rotation := rotation[2:];
      chosen := ${takeOfKey};
      CONTINUE WHEN chosen IS NULL;
      latest_key := this_key;
      taken := taken || chosen;
      rotation := rotation || this_key;
    END LOOP;

    IF latest_key <> served_key THEN
      INSERT INTO mpreg.last_key VALUES (of_queue, latest_key) ON CONFLICT (queue) DO UPDATE SET key = excluded.key;
    END IF;
    IF per_second IS NOT NULL AND cardinality(taken) > 0 THEN
      next_at := next_at + cardinality(taken) * interval '1 s' / per_second;
      UPDATE mpreg.queue SET paced = next_at WHERE number = of_queue;
    END IF;
    IF next_at <= began THEN
      next_at := least((SELECT min(paced) FROM mpreg.key_pace WHERE queue + 0 = of_queue AND paced > began),
        CASE WHEN looked_at = ${KEYS_LOOKED_AT} THEN clock_timestamp() + interval '200 ms' END);
    END IF;
    RETURN QUERY SELECT t.place, m.attempt, m.body, m.key IS NOT NULL,
        CASE WHEN next_at IS NULL THEN 0 ELSE greatest(0.001, extract(epoch FROM next_at - clock_timestamp())) END::float8
      FROM (SELECT) one LEFT JOIN unnest(taken) WITH ORDINALITY AS t (id, place) ON true
        LEFT JOIN LATERAL (SELECT * FROM mpreg.message WHERE id = t.id LIMIT 1) m ON true;
  END $$`

export const KEY_FUNCTIONS = `${TAKE_OF_KEY};${TAKE_IN_TURN}`
