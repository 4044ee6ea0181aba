import type { Migration } from './migration.ts'

/**
 * A fetch from a fair queue marks its messages as the other fetches do. The mark follows the id of
 * the node's run in the argument `node`, so that earlier releases can call the same functions.
 */
export const markedFetches: Migration = {
  number: 72,
  name: 'marked fetches',
  sql: `
CREATE OR REPLACE FUNCTION mpreg.take_of_key(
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
      owner = split_part(node, ' ', 1),
      reporter = nullif(split_part(node, ' ', 2), ''),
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
END $$`,
}
