/** The functions that send and fetch messages, and that follow the options of their queue. */

import { GIVE_UP, mayLeadKey, UNPARKED_IN_LANE } from '../key-schema.ts'
import { ENTERING_COLUMNS, EVENT_COLUMNS, EVENTS, enqueueAdded, jobsIn } from '../life-cycle.ts'
import { BY_LOOKUP, deliveriesMax } from './fragments.ts'
import { HAS_PARKED_ENOUGH, IS_WANTED, setParked } from './order-keys.ts'

export const MESSAGE_FUNCTIONS = `
-- Whether an overdue delivery stays with a consumer in the process of a replica. A timeout under 15
-- seconds asks for a quicker verdict than heartbeats give. The lease ends after ten minutes, because
-- a replica may have lost the database for good, or no node may be left to declare it dead.
CREATE OR REPLACE FUNCTION mpreg.is_leased(
  of_owner text, consumers text[], due timestamptz, timeout_seconds float8
) RETURNS boolean LANGUAGE plpgsql STABLE COST 1 AS $$
BEGIN
  RETURN timeout_seconds >= 15 AND due > now() - interval '10 min' AND EXISTS (
    SELECT FROM mpreg.replica r
    WHERE r.id = substr(consumers[1], length('consumer_') + 1, 16)
      AND r.owner = of_owner AND r.ended IS NULL);
END $$;

-- An application calls this function to add a message inside its own transaction. It runs with the
-- rights of its owner, so the application's user needs no rights on the tables. Replacing it keeps
-- the rights that were granted.
--
-- It returns null if the database has no such queue, and otherwise the id of the message with an
-- outcome: added, repeated, duplicate or id_taken. It raises no error of its own, because that would
-- abort the application's transaction. Times count from the call and not from now(), which is the
-- start of that transaction. It sends no notification, because transactions that notify commit one
-- at a time.
--
-- For events, it takes a list of groups of rows. It adds a group only if its first row is new, and
-- returns a list that says so for each group.
CREATE OR REPLACE FUNCTION mpreg.send_prepared(queue_id uuid, prepared json) RETURNS json
LANGUAGE plpgsql SECURITY DEFINER
SET search_path = pg_catalog, pg_temp ${BY_LOOKUP} AS $$
DECLARE
  clock timestamptz := clock_timestamp();
  to_queue integer;
  given record;
  added mpreg.message;
  held_count bigint;
  message_id text;
  known text;
  claimed text[] := '{}';
  outcome text := 'added';
  of_event json;
  are_new boolean[] := '{}';
BEGIN
  SELECT number INTO to_queue FROM mpreg.queue WHERE id = queue_id FOR KEY SHARE;
  IF NOT FOUND THEN
    RETURN NULL;
  END IF;
  IF json_typeof(prepared) = 'array' THEN
    FOR of_event IN SELECT json_array_elements(prepared) LOOP
      outcome := CASE WHEN of_event->0 IS NULL THEN 'repeated'
        ELSE mpreg.send_prepared(queue_id, of_event->0)->>'outcome' END;
      are_new := are_new || (outcome = 'added');
      CONTINUE WHEN outcome <> 'added';
      PERFORM mpreg.send_prepared(queue_id, one)
      FROM json_array_elements(of_event) WITH ORDINALITY AS rows (one, place)
      WHERE place > 1;
    END LOOP;
    RETURN to_json(are_new);
  END IF;
  SELECT *, "isJob" AS is_job INTO given FROM json_to_record(prepared) AS members (
    id text, topic text, rank bigint, key text, "fairKey" text, "replaceKey" text, body text,
    "isJob" boolean, "jobFacts" jsonb, priority bigint, "maxRetries" bigint, "delaySeconds" float8,
    "deliveriesMax" integer, "pulledSeconds" float8, "pushedSeconds" float8, tags jsonb);
  message_id := given.id;
  IF given.is_job AND EXISTS (SELECT FROM mpreg.job WHERE queue = to_queue AND name = message_id) THEN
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
      queue, name, topic, rank, key, fair_key, replace_key, body, is_job, job_facts, tags,
      priority, max_retries, delay_seconds, deliveries_max, pulled_for, pushed_for, sent, due)
    SELECT to_queue, message_id, given.topic, given.rank, given.key, given."fairKey",
      given."replaceKey", given.body, given.is_job, given."jobFacts", given.tags,
      given.priority, given."maxRetries", given."delaySeconds",
      given."deliveriesMax", given."pulledSeconds", given."pushedSeconds", clock,
      CASE WHEN given."delaySeconds" > 0 THEN clock + given."delaySeconds" * interval '1 s' END
    ON CONFLICT (queue, name) DO NOTHING
    RETURNING * INTO added;
    IF NOT FOUND THEN
      outcome := 'id_taken';
    ELSIF added.is_job THEN
      WITH entering AS (SELECT ${ENTERING_COLUMNS} FROM (SELECT added.*) m),
      ${enqueueAdded('entering', 'any')}
      SELECT count INTO held_count FROM held;
    END IF;
  END IF;

  IF outcome <> 'added' THEN
    -- A message that was not added must leave no fingerprint.
    DELETE FROM mpreg.fingerprint WHERE queue = to_queue AND text = ANY (claimed);
  ELSIF given."replaceKey" IS NOT NULL THEN
    -- Remove the messages that the new one replaces, without waiting for a lock.
    WITH replaced AS (
      DELETE FROM mpreg.message m
      WHERE id = ANY (ARRAY(
        SELECT id FROM mpreg.message
        WHERE id = ANY (ARRAY(
            SELECT id FROM mpreg.message
            WHERE queue + 0 = to_queue AND replace_key = given."replaceKey"
              AND replace_key IS NOT NULL AND attempt = 0 AND consumers IS NULL AND died IS NULL
            ORDER BY -id
            OFFSET 1))
          AND attempt = 0 AND consumers IS NULL AND died IS NULL
        FOR UPDATE SKIP LOCKED))
      RETURNING ${EVENT_COLUMNS})
    ${EVENTS.remove(jobsIn('replaced'))};
  END IF;
  RETURN json_build_object('id', message_id, 'outcome', outcome);
END $$;

-- Takes up to "most" of the first messages of a fair key, as far as its limits allow, and returns
-- their ids. The argument "node" is the id of the node's run, a space, and the mark of the fetch.
-- Timers fire late, so a rate may catch up by 20 ms.
CREATE OR REPLACE FUNCTION mpreg.take_from_key(
  of_queue integer, of_key text, most bigint, takers text[], topics text[], lifetime float8, node text,
  key_per_second float8, key_in_flight integer
) RETURNS bigint[] LANGUAGE plpgsql AS $$
DECLARE
  c record;
  head tid;
  head_lane text;
  chosen bigint[] := '{}';
BEGIN
  IF key_per_second IS NOT NULL THEN
    most := CASE WHEN EXISTS (
      SELECT FROM mpreg.key_pace
      WHERE queue = of_queue AND key = of_key AND paced > clock_timestamp()) THEN 0 ELSE 1 END;
  END IF;
  IF key_in_flight IS NOT NULL AND most > 0 THEN
    most := least(most, key_in_flight - (
      SELECT count(*) FROM mpreg.message
      WHERE queue + 0 = of_queue AND fair_key = of_key
        AND fair_key IS NOT NULL AND consumers IS NOT NULL AND died IS NULL));
  END IF;
  IF most <= 0 THEN
    RETURN chosen;
  END IF;

  FOR c IN
    SELECT id, key, attempt, is_wanted FROM mpreg.message, LATERAL (SELECT ${IS_WANTED} AS is_wanted) filter
    WHERE queue - 0 = of_queue AND fair_key = of_key AND ${UNPARKED_IN_LANE}
      AND (is_wanted OR ${mayLeadKey('lifetime')})
    ORDER BY rank DESC, id
  LOOP
    IF c.key IS NOT NULL AND c.attempt = 0 THEN
      head := mpreg.head_of_key(of_queue, c.key, c.id, c.is_wanted, topics, lifetime);
      CONTINUE WHEN head IS NULL;
      EXIT WHEN head = ${GIVE_UP};
      SELECT id, fair_key INTO c.id, head_lane FROM mpreg.message WHERE ctid = head;
      IF head_lane <> of_key THEN
        -- The message must wait for the turn of its own fair key.
        ${setParked('of_queue', 'c.id', 'NULL')};
        CONTINUE;
      END IF;
    END IF;
    PERFORM FROM mpreg.message WHERE id = c.id AND coalesce(due, died) IS NULL FOR UPDATE SKIP LOCKED;
    CONTINUE WHEN NOT FOUND;
    chosen := chosen || c.id;
    EXIT WHEN cardinality(chosen) = most;
  END LOOP;
  IF chosen = '{}' THEN
    RETURN chosen;
  END IF;

  ${EVENTS.deliver(`(
    SELECT id, array_remove(ARRAY[takers[place]], NULL) AS consumers, takers[place] IS NULL AS is_pushed,
      split_part(node, ' ', 1) AS owner, nullif(split_part(node, ' ', 2), '') AS token
    FROM unnest(chosen) WITH ORDINALITY AS given (id, place))`)};
  IF key_per_second IS NOT NULL THEN
    INSERT INTO mpreg.key_pace AS p
    VALUES (of_queue, of_key, clock_timestamp() - interval '20 ms' + interval '1 s' / key_per_second)
    ON CONFLICT (queue, key) DO UPDATE
    SET paced = greatest(excluded.paced, p.paced + interval '1 s' / key_per_second);
  END IF;
  RETURN chosen;
END $$;

-- Takes messages from a fair queue, one from each key in turn. The function first locks the queue's
-- row, so limits are exact for any number of nodes. One call examines up to 1,000 keys. If limits
-- hold them all back, the next call continues with the following keys.
CREATE OR REPLACE FUNCTION mpreg.take_in_turn(
  of_queue integer, most bigint, takers text[], topics text[], lifetime float8, node text,
  per_second float8, key_per_second float8, key_in_flight integer
) RETURNS TABLE (place bigint, attempt integer, body text, "hasKey" boolean, wait float8)
LANGUAGE plpgsql SET enable_sort = off SET enable_bitmapscan = off AS $$
#variable_conflict use_column
DECLARE
  began timestamptz;
  next_at timestamptz;
  served_key text;
  latest_key text;
  this_key text;
  looked_at integer := 0;
  turn bigint;
  chosen bigint[];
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
    (
      WITH RECURSIVE keys (lane) AS (
        SELECT (
          SELECT fair_key FROM mpreg.message
          WHERE queue - 0 = of_queue AND ${UNPARKED_IN_LANE}
            AND fair_key > served_key
          ORDER BY fair_key
          LIMIT 1)
        UNION ALL
        SELECT (
          SELECT fair_key FROM mpreg.message
          WHERE queue - 0 = of_queue AND ${UNPARKED_IN_LANE}
            AND fair_key > lane AND fair_key > served_key
          ORDER BY fair_key
          LIMIT 1)
        FROM keys WHERE lane IS NOT NULL)
      SELECT lane FROM keys WHERE lane IS NOT NULL)
    UNION ALL
    (
      WITH RECURSIVE keys (lane) AS (
        SELECT (
          SELECT fair_key FROM mpreg.message
          WHERE queue - 0 = of_queue AND ${UNPARKED_IN_LANE}
            AND fair_key <= served_key
          ORDER BY fair_key
          LIMIT 1)
        UNION ALL
        SELECT (
          SELECT fair_key FROM mpreg.message
          WHERE queue - 0 = of_queue AND ${UNPARKED_IN_LANE}
            AND fair_key > lane AND fair_key <= served_key
          ORDER BY fair_key
          LIMIT 1)
        FROM keys WHERE lane IS NOT NULL)
      SELECT lane FROM keys WHERE lane IS NOT NULL)
    LIMIT 1000
  LOOP
    EXIT WHEN cardinality(taken) >= most;
    looked_at := looked_at + 1;
    chosen := mpreg.take_from_key(of_queue, this_key, 1, ARRAY[takers[cardinality(taken) + 1]], topics,
      lifetime, node, key_per_second, key_in_flight);
    IF chosen <> '{}' OR looked_at = 1000 THEN
      latest_key := this_key;
    END IF;
    CONTINUE WHEN chosen = '{}';
    taken := taken || chosen;
    rotation := rotation || this_key;
  END LOOP;

  -- Every key has had its turn. Further rounds visit only the keys that had a message.
  WHILE looked_at < 1000 AND cardinality(taken) < most AND cardinality(rotation) > 0 LOOP
    this_key := rotation[1];
    rotation := rotation[2:];
    -- The last key that has messages takes all its turns in one statement.
    turn := CASE WHEN rotation = '{}' THEN most - cardinality(taken) ELSE 1 END;
    chosen := mpreg.take_from_key(of_queue, this_key, turn,
      takers[cardinality(taken) + 1 : cardinality(taken) + turn], topics,
      lifetime, node, key_per_second, key_in_flight);
    CONTINUE WHEN chosen = '{}';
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
    SELECT t.place, m.attempt, m.body, m.key IS NOT NULL OR t.id IS NULL AND ${HAS_PARKED_ENOUGH},
      CASE
        WHEN next_at IS NULL THEN 0
        ELSE greatest(0.001, extract(epoch FROM next_at - clock_timestamp()))
      END::float8
    FROM (SELECT) one
    LEFT JOIN unnest(taken) WITH ORDINALITY AS t (id, place) ON true
    LEFT JOIN LATERAL (SELECT * FROM mpreg.message WHERE id = t.id LIMIT 1) m ON true;
END $$;

-- Adapts the columns that were derived from the queue's options when a message was sent.
CREATE OR REPLACE FUNCTION mpreg.queue_reconfigured() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
  before json := OLD.config::json;
  after  json := NEW.config::json;
BEGIN
  NEW.first_config := coalesce(OLD.first_config, OLD.config);
  IF before->>'dead_letter_max_receives' IS DISTINCT FROM after->>'dead_letter_max_receives' THEN
    -- A message keeps the deliveries that it has got by waiting.
    UPDATE mpreg.message m
    SET deliveries_max = ${deliveriesMax('NEW.config', 'NEW.first_config')} + CASE
      WHEN postponed IS NULL THEN 0
      ELSE greatest(0, deliveries_max - ${deliveriesMax('OLD.config', 'NEW.first_config')}) END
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

DROP TRIGGER IF EXISTS queue_reconfigured ON mpreg.queue;
CREATE TRIGGER queue_reconfigured BEFORE UPDATE OF config ON mpreg.queue FOR EACH ROW
  WHEN (OLD.config <> NEW.config) EXECUTE FUNCTION mpreg.queue_reconfigured();

-- A queue that was copied from another database sends no ticks and calls no failure handlers while
-- it is paused.
CREATE OR REPLACE FUNCTION mpreg.is_paused_copy(of_queue integer) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
  RETURN EXISTS (
    SELECT FROM mpreg.queue JOIN mpreg.copied_queue USING (id) WHERE number = of_queue AND paused);
END $$;

-- This function is never called, but it looks costly to the planner. See byIndexOf.
CREATE OR REPLACE FUNCTION mpreg.costly(id bigint) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE COST 1000000 AS 'BEGIN RETURN false; END';
`
