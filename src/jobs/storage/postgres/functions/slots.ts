/**
 * The functions that let runs wait for a slot, by the rules in `slot-store.ts` of the queues.
 * Triggers note in `mpreg.slot_change` which keys may have a run that can begin, so that the cost
 * of a run does not depend on the other keys.
 *
 * A run that has stepped aside has a negative `slot_depth`. Its envelope has the member `turn` if
 * it rests or returns. `slot_ancestors` has the depths of a borrower's ancestors in its slot, and
 * is null if all earlier runs are its ancestors.
 */

import { EVENTS } from '../life-cycle.ts'
import { ENVELOPE, HAS_TICKET } from './fragments.ts'

const BY_INDEX =
  'SET enable_seqscan = off SET enable_sort = off SET enable_bitmapscan = off SET jit = off'
const TICKETS = `mpreg.job WHERE queue * 1 = of_queue AND ${HAS_TICKET}`
const WAITING = `${TICKETS} AND slot_stage = 'waiting' AND slot_key = of_key`
/**
 * The runs of a key that have begun, each with its slot. The stages are probed one by one, because
 * the planner turns an IN list into a filter over all tickets of the queue.
 */
const HOLDERS = `unnest(ARRAY['begun', 'cancelling']) holding, LATERAL (
      SELECT name, coalesce(slot_id, name) AS slot, slot_depth, slot_ancestors, slot_order,
        CASE WHEN slot_depth < 0 THEN envelope->>'turn' END AS turn
      FROM ${TICKETS} AND slot_stage = holding AND slot_key = of_key OFFSET 0) holders`

/** Sums up the holders of each slot. `top` is the latest one that uses it, if any. */
const SLOTS = `slot, max(abs(slot_depth)) AS depth, max(slot_depth) AS top_depth,
      min(abs(slot_depth)) > 0 AS is_inherited,
      (max(ARRAY[lpad(slot_depth::text, 10, '0'), name]) FILTER (WHERE slot_depth >= 0))[2] AS top`
const WAIT_FOR_SLOT = `'wait', jsonb_build_object(
          'kind', 'slot', 'names', '[]'::jsonb,
          'reason', 'a slot of their key', 'signals', '[]'::jsonb,
          'sinceMs', round(1000 * date_part('epoch', clock_timestamp())))`

const hasRival = (run: string): string => `((
      SELECT name FROM ${TICKETS} AND slot_rivals = ${run}.slot_rivals AND name <> ${run}.name
      ORDER BY slot_order LIMIT 1) IS NOT NULL)`

/** Whether a run has its slot from the run at this depth, directly or indirectly. */
const descendsFrom = (run: string, depth: string): string =>
  `(${depth} < abs(${run}.slot_depth) AND coalesce(${depth} = ANY (${run}.slot_ancestors), true))`

export const SLOT_FUNCTIONS = `
CREATE OR REPLACE FUNCTION mpreg.open_limit(of_queue integer) RETURNS integer
  LANGUAGE plpgsql STABLE AS $$
BEGIN
  RETURN (SELECT config::json->>'max_open_per_key' FROM mpreg.queue WHERE number = of_queue);
END $$;

-- Suspends the job of a message that has just entered its queue, unless it has a slot or needs none. It
-- locks no other job, so an application's open transaction delays no other run. A signal resumes a held
-- job like any other, and this function then suspends it again. If the job could not be enqueued, because
-- it has ended or another node was faster, the function only withdraws the message.
CREATE OR REPLACE FUNCTION mpreg.hold_job(message_id bigint) RETURNS void LANGUAGE plpgsql
  SET enable_seqscan = off SET jit = off AS $$
DECLARE
  m mpreg.message;
  j mpreg.job;
BEGIN
  SELECT * INTO m FROM mpreg.message WHERE id = message_id;
  SELECT * INTO j FROM mpreg.job WHERE queue = m.queue AND name = m.name;
  IF j.ended IS NOT NULL THEN
    DELETE FROM mpreg.message WHERE id = m.id;
    RETURN;
  ELSIF NOT FOUND OR j.slot_stage IN ('begun', 'cancelling') AND j.slot_depth >= 0 THEN
    RETURN;
  END IF;
  IF j.slot_stage = 'begun' THEN
    UPDATE mpreg.job SET envelope = jsonb_build_object(${ENVELOPE}, 'turn', 'returning', ${WAIT_FOR_SLOT})
    WHERE queue = m.queue AND name = m.name;
    INSERT INTO mpreg.slot_change (queue, key) VALUES (m.queue, j.slot_key);
  ELSIF j.slot_stage IS NULL THEN
    IF j.slot_rivals IS NULL AND (coalesce(m.fair_key, '') = '' OR mpreg.open_limit(m.queue) IS NULL) THEN
      RETURN;
    END IF;
    j.slot_stage := CASE
      WHEN m.job_facts ? 'isNested' THEN 'begun'
      WHEN m.due IS NULL THEN 'waiting'
      ELSE 'delayed' END;
    -- A run that was started while there was no limit gets a negative order, and so goes first.
    UPDATE mpreg.job
    SET slot_stage = j.slot_stage,
        slot_order = coalesce(slot_order, CASE WHEN slot_rivals IS NULL AND submitted < now()
          THEN (1000 * date_part('epoch', submitted - '9999-01-01Z'))::bigint ELSE m.id END),
        slot_key = coalesce(m.fair_key, ''), slot_contests = slot_rivals IS NOT NULL,
        slot_id = NULL, slot_depth = 0, slot_due = CASE WHEN j.slot_stage = 'delayed' THEN m.due END,
        envelope = jsonb_build_object(${ENVELOPE}, ${WAIT_FOR_SLOT})
    WHERE queue = m.queue AND name = m.name;
    IF j.slot_stage = 'begun' THEN
      RETURN;
    END IF;
  END IF;
  ${EVENTS.hold('(SELECT m.queue, m.name, m.body)')};
  DELETE FROM mpreg.message WHERE id = m.id;
END $$;

-- Lets a borrower that has just been suspended yield or rest, if rule 8 says so.
CREATE OR REPLACE FUNCTION mpreg.step_aside(of_queue integer, job_id text, wants_to_yield boolean)
RETURNS void LANGUAGE plpgsql ${BY_INDEX} AS $$
DECLARE
  of_key text;
  own_slot text;
  yields boolean;
  own_depth integer;
  rests boolean;
BEGIN
  SELECT slot_key, slot_id, slot_depth INTO of_key, own_slot, own_depth
  FROM mpreg.job WHERE queue = of_queue AND name = job_id;
  SELECT wants_to_yield AND max(slot_depth) = own_depth,
    bool_or(slot_depth < 0 AND NOT ${descendsFrom('holders', 'own_depth')})
  INTO yields, rests FROM ${HOLDERS} WHERE slot = own_slot;
  IF yields OR rests THEN
    UPDATE mpreg.job
    SET slot_depth = -slot_depth,
        envelope = envelope || CASE WHEN yields THEN '{}' ELSE '{"turn": "resting"}' END::jsonb
    WHERE queue = of_queue AND name = job_id;
    INSERT INTO mpreg.slot_change (queue, key) VALUES (of_queue, of_key);
  END IF;
END $$;

-- Lets a suspended borrower yield, unless a later run uses its slot. The lock of advance_slots keeps the
-- run from lending the slot meanwhile. It waits for no row, because the caller tries again.
CREATE OR REPLACE FUNCTION mpreg.yield_slot(of_queue integer, job_id text)
RETURNS void LANGUAGE plpgsql ${BY_INDEX} AS $$
DECLARE
  j mpreg.job;
  of_key text;
BEGIN
  PERFORM pg_advisory_xact_lock(hashtext('mpreg slots'), of_queue);
  SELECT * INTO j FROM mpreg.job WHERE queue = of_queue AND name = job_id FOR NO KEY UPDATE SKIP LOCKED;
  of_key := j.slot_key;
  IF j.state = 'suspended' AND j.slot_stage = 'begun'
    AND (j.slot_depth > 0 OR j.slot_depth < 0 AND j.envelope->>'turn' = 'resting')
    AND NOT EXISTS (SELECT FROM ${HOLDERS} WHERE slot = j.slot_id AND slot_depth > abs(j.slot_depth))
  THEN
    UPDATE mpreg.job SET slot_depth = -abs(slot_depth), envelope = envelope - 'turn'
    WHERE queue = of_queue AND name = job_id;
    INSERT INTO mpreg.slot_change (queue, key) VALUES (of_queue, of_key);
  END IF;
END $$;

-- Gives each slot of a key back to the runs that may return to it, the earliest first. The latest user of
-- a slot descends from all other users, so it is enough to compare a run with that one. The function
-- returns the number of those runs, and whether it has had to leave one that was locked.
CREATE OR REPLACE FUNCTION mpreg.return_to_slots(
  of_queue integer, of_key text, is_limited boolean, OUT returned integer, OUT was_locked boolean
) LANGUAGE plpgsql ${BY_INDEX} AS $$
DECLARE
  t record;
  one record;
  latest record;
  j mpreg.job;
BEGIN
  returned := 0;
  was_locked := false;
  FOR t IN SELECT slot FROM ${HOLDERS} GROUP BY slot HAVING bool_or(turn = 'returning') LOOP
    SELECT slot_depth, slot_ancestors INTO latest FROM ${HOLDERS}
    WHERE slot = t.slot AND slot_depth >= 0 ORDER BY slot_depth DESC LIMIT 1;
    FOR one IN
      SELECT name, -slot_depth AS slot_depth, slot_ancestors FROM ${HOLDERS}
      WHERE slot = t.slot AND turn = 'returning'
      ORDER BY slot_order
    LOOP
      CONTINUE WHEN is_limited AND latest.slot_depth IS NOT NULL
        AND NOT ${descendsFrom('one', 'latest.slot_depth')}
        AND NOT ${descendsFrom('latest', 'one.slot_depth')};
      SELECT * INTO j FROM mpreg.job WHERE queue = of_queue AND name = one.name FOR NO KEY UPDATE SKIP LOCKED;
      IF FOUND AND j.state = 'suspended' AND j.slot_depth < 0 THEN
        UPDATE mpreg.job SET slot_depth = -slot_depth WHERE queue = of_queue AND name = one.name;
        PERFORM mpreg.resume_job(j);
        returned := returned + 1;
      ELSE
        was_locked := true;
      END IF;
      IF one.slot_depth > coalesce(latest.slot_depth, 0) THEN
        SELECT one.slot_depth, one.slot_ancestors INTO latest;
      END IF;
    END LOOP;
  END LOOP;
END $$;

-- A run has joined its line, has begun or has ended.
CREATE OR REPLACE FUNCTION mpreg.job_slot_changed() RETURNS trigger LANGUAGE plpgsql
  SET enable_seqscan = off AS $$
BEGIN
  IF NEW.ended IS NOT NULL OR NEW.slot_stage IN ('begun', 'cancelling') THEN
    DELETE FROM mpreg.slot_loan WHERE queue = NEW.queue AND borrower = NEW.name;
  END IF;
  IF NEW.slot_stage = 'waiting' OR NEW.slot_stage IS NOT NULL AND NEW.ended IS NOT NULL
    AND (NEW.slot_rivals IS NOT NULL OR mpreg.open_limit(NEW.queue) IS NOT NULL)
  THEN
    INSERT INTO mpreg.slot_change (queue, key, rivals) VALUES (NEW.queue, NEW.slot_key, NEW.slot_rivals);
  END IF;
  RETURN NULL;
END $$;

DROP TRIGGER IF EXISTS job_slot_changed ON mpreg.job;
CREATE TRIGGER job_slot_changed AFTER UPDATE OF ended, slot_stage ON mpreg.job FOR EACH ROW
  WHEN (CASE WHEN NEW.ended IS NULL THEN NEW.slot_stage <> coalesce(OLD.slot_stage, '')
    ELSE OLD.ended IS NULL AND (NEW.slot_stage IS NOT NULL OR OLD.state = 'blocked') END)
  EXECUTE FUNCTION mpreg.job_slot_changed();

-- The limit of a queue has changed. The runs that are open when it gets one go on, and count. Waiting
-- for a locked one could deadlock, so that one gets its ticket when it next resumes.
CREATE OR REPLACE FUNCTION mpreg.queue_limited() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  IF OLD.config::json->>'max_open_per_key' IS NOT NULL THEN
    INSERT INTO mpreg.slot_change (queue) VALUES (NEW.number);
    RETURN NULL;
  END IF;
  UPDATE mpreg.job SET slot_stage = 'begun', slot_key = key, slot_id = NULL, slot_depth = 0
  WHERE queue = NEW.number AND name IN (
    SELECT name FROM mpreg.job
    WHERE queue + 0 = NEW.number AND state IN ('queued', 'suspended')
      AND key IS NOT NULL AND slot_stage IS NULL
    FOR NO KEY UPDATE SKIP LOCKED);
  RETURN NULL;
END $$;

DROP TRIGGER IF EXISTS queue_limited ON mpreg.queue;
CREATE TRIGGER queue_limited AFTER UPDATE OF config ON mpreg.queue FOR EACH ROW
  WHEN (OLD.config::json->>'max_open_per_key' IS DISTINCT FROM NEW.config::json->>'max_open_per_key')
  EXECUTE FUNCTION mpreg.queue_limited();

-- These two tables have no foreign keys, so that a dump which lacks them can be restored over them.
CREATE OR REPLACE FUNCTION mpreg.queue_slots_deleted() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  DELETE FROM mpreg.slot_loan WHERE queue = OLD.number;
  DELETE FROM mpreg.slot_change WHERE queue = OLD.number;
  RETURN NULL;
END $$;

DROP TRIGGER IF EXISTS queue_slots_deleted ON mpreg.queue;
CREATE TRIGGER queue_slots_deleted AFTER DELETE ON mpreg.queue FOR EACH ROW
  EXECUTE FUNCTION mpreg.queue_slots_deleted();

-- Replaces the loans that a run has through one relay. "lenders" is a JSON list of Lender. A job that
-- is blocked is about to join its line, because it is being retried or has just been started.
CREATE OR REPLACE FUNCTION mpreg.lend_slots(of_queue integer, job_id text, of_relay text, lenders jsonb)
RETURNS void LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
  j record;
BEGIN
  SELECT coalesce(nullif(slot_key, ''), key) AS key, slot_order INTO j FROM mpreg.job
  WHERE queue = of_queue AND name = job_id AND ended IS NULL
    AND (state = 'blocked' OR slot_stage IN ('delayed', 'waiting'))
  FOR NO KEY UPDATE;
  IF NOT FOUND THEN
    RETURN;
  END IF;
  DELETE FROM mpreg.slot_loan WHERE queue = of_queue AND borrower = job_id AND relay = of_relay;
  INSERT INTO mpreg.slot_loan (queue, borrower, relay, lender, is_firm, place)
  SELECT of_queue, job_id, of_relay, one->>'job_id', (one->>'is_firm')::boolean, coalesce(j.slot_order, 0)
  FROM jsonb_array_elements(lenders) one WHERE one->>'fair_key' = j.key
  ON CONFLICT DO NOTHING;
  IF FOUND THEN
    INSERT INTO mpreg.slot_change (queue, key) VALUES (of_queue, j.key);
  END IF;
END $$;

-- Begins a held run in a slot. It waits for no row, and returns false if the run is locked.
CREATE OR REPLACE FUNCTION mpreg.begin_in_slot(of_queue integer, job_id text, slot text, depth integer)
RETURNS boolean LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
  j mpreg.job;
BEGIN
  SELECT * INTO j FROM mpreg.job WHERE queue = of_queue AND name = job_id FOR NO KEY UPDATE SKIP LOCKED;
  IF NOT FOUND OR j.state <> 'suspended' OR j.slot_stage IS DISTINCT FROM 'waiting' THEN
    RETURN false;
  END IF;
  UPDATE mpreg.job SET slot_stage = 'begun', slot_id = slot, slot_depth = depth, slot_ancestors = NULL
  WHERE queue = of_queue AND name = job_id;
  PERFORM mpreg.resume_job(j);
  RETURN true;
END $$;

-- Begins up to "most" runs of one key. Those that return to their slot come first, then those that get a
-- free slot, and then borrowers. It returns their number. If it has to leave a run that could begin, it
-- notes the key for the next call.
CREATE OR REPLACE FUNCTION mpreg.advance_key(of_queue integer, of_key text, slots integer, most integer)
RETURNS integer LANGUAGE plpgsql ${BY_INDEX} AS $$
DECLARE
  earliest bigint := (SELECT slot_order FROM ${WAITING} ORDER BY slot_order LIMIT 1);
  free integer := most;
  chosen integer := 0;
  begun integer := 0;
  t record;
  lenders text[];
  is_resting boolean;
  borrower_id text;
  chosen_lender text;
  ancestors integer[];
  was_passed_over boolean := false;
  was_locked boolean := false;
BEGIN
  IF of_key <> '' THEN
    SELECT * INTO begun, was_locked FROM mpreg.return_to_slots(of_queue, of_key, slots IS NOT NULL);
  END IF;
  IF was_locked OR begun > 0 AND earliest IS NOT NULL THEN
    INSERT INTO mpreg.slot_change (queue, key) VALUES (of_queue, of_key);
  END IF;
  IF earliest IS NULL OR was_locked OR begun > 0 THEN
    RETURN begun;
  END IF;
  IF of_key <> '' AND slots IS NOT NULL THEN
    free := least(most, slots - (SELECT count(*) FROM (SELECT FROM ${HOLDERS} GROUP BY slot) used));
  END IF;
  FOR t IN SELECT name, slot_rivals FROM ${WAITING} AND free > 0 ORDER BY slot_order LOOP
    CONTINUE WHEN ${hasRival('t')};
    chosen := chosen + 1;
    begun := begun + mpreg.begin_in_slot(of_queue, t.name, t.name || ' ' || txid_current(), 0)::integer;
    EXIT WHEN chosen = free;
  END LOOP;

  -- Of the runs that share a slot, the latest one that uses it can lend it, unless a descendant rests. Its
  -- descendants, which have stepped aside, can always lend it.
  FOR t IN
    SELECT ${SLOTS}
    FROM ${HOLDERS} WHERE chosen >= free AND chosen = begun GROUP BY slot
  LOOP
    EXIT WHEN chosen >= most;
    SELECT array_agg(name ORDER BY slot_depth), bool_or(turn = 'resting') INTO lenders, is_resting
    FROM ${HOLDERS}
    WHERE t.top_depth < t.depth AND slot = t.slot AND slot_depth < 0
      AND (t.top IS NULL OR ${descendsFrom('holders', 't.top_depth')});
    IF is_resting IS NOT TRUE THEN
      lenders := lenders || t.top;
    END IF;
    SELECT borrower, lender_id INTO borrower_id, chosen_lender
    FROM unnest(lenders) WITH ORDINALITY AS lending (lender_id, preference), LATERAL (
      SELECT borrower
      FROM (SELECT * FROM mpreg.slot_loan WHERE queue + 0 = of_queue AND lender = lender_id ORDER BY place) loan,
        LATERAL (SELECT * FROM mpreg.job WHERE queue = of_queue AND name = borrower LIMIT 1) b
      WHERE b.state = 'suspended' AND b.slot_stage = 'waiting' AND b.slot_key = of_key
        AND (is_firm OR NOT t.is_inherited OR b.slot_order = earliest) AND NOT ${hasRival('b')}
      LIMIT 1) first_borrower
    ORDER BY preference LIMIT 1;
    was_passed_over := was_passed_over OR t.is_inherited AND borrower_id IS NULL;
    CONTINUE WHEN borrower_id IS NULL;
    chosen := chosen + 1;
    -- If the lender has left the slot meanwhile, there is no row, and the next call chooses again.
    WITH run AS MATERIALIZED (SELECT holders.* FROM ${HOLDERS} WHERE slot = t.slot)
    SELECT CASE WHEN NOT bool_and(is_ancestor) THEN array_agg(abs(run.slot_depth)) FILTER (WHERE is_ancestor) END
    INTO ancestors
    FROM run lending, run, LATERAL (
      SELECT run.name = lending.name OR ${descendsFrom('lending', 'abs(run.slot_depth)')} AS is_ancestor) lineage
    WHERE lending.name = chosen_lender
    HAVING count(*) > 0;
    CONTINUE WHEN NOT FOUND;
    CONTINUE WHEN NOT mpreg.begin_in_slot(of_queue, borrower_id, t.slot, t.depth + 1);
    begun := begun + 1;
    IF ancestors IS NOT NULL THEN
      UPDATE mpreg.job SET slot_ancestors = ancestors WHERE queue = of_queue AND name = borrower_id;
    END IF;
  END LOOP;

  -- Another run may now be the earliest, which lets it borrow an inherited slot.
  IF begun < chosen OR chosen >= most OR begun > 0 AND was_passed_over THEN
    INSERT INTO mpreg.slot_change (queue, key) VALUES (of_queue, of_key);
  END IF;
  RETURN begun;
END $$;

-- Begins the runs whose turn has come, and lists those that a newer run supersedes. Callers take turns
-- by an advisory lock, and each later statement sees what the previous caller began, so the limit is
-- exact for any number of nodes.
CREATE OR REPLACE FUNCTION mpreg.advance_slots(
  of_queue integer, most integer, OUT begun integer, OUT superseded text[]
) LANGUAGE plpgsql ${BY_INDEX} AS $$
DECLARE
  slots integer;
  keys text[];
  this_key text;
  t record;
BEGIN
  PERFORM pg_advisory_xact_lock(hashtext('mpreg slots'), of_queue);
  begun := 0;
  superseded := '{}';

  FOR t IN SELECT name FROM ${TICKETS} AND slot_due <= now()
    ORDER BY slot_due FOR NO KEY UPDATE SKIP LOCKED
  LOOP
    UPDATE mpreg.job SET slot_stage = 'waiting', slot_due = NULL WHERE queue = of_queue AND name = t.name;
  END LOOP;

  FOR t IN SELECT name, slot_rivals FROM ${TICKETS} AND slot_contests
    ORDER BY slot_order FOR NO KEY UPDATE SKIP LOCKED
  LOOP
    EXIT WHEN cardinality(superseded) >= most;
    IF NOT ${hasRival('t')} THEN
      UPDATE mpreg.job SET slot_contests = false WHERE queue = of_queue AND name = t.name;
    ELSE
      superseded := superseded || ARRAY(
        SELECT name FROM (
          SELECT name, slot_stage FROM ${TICKETS} AND slot_rivals = t.slot_rivals
          ORDER BY slot_order DESC OFFSET 1) older
        WHERE slot_stage <> 'cancelling' AND name <> ALL (superseded)
        LIMIT most - cardinality(superseded));
    END IF;
  END LOOP;

  -- The end of a run also concerns the key of its rival.
  WITH taken AS (
    DELETE FROM mpreg.slot_change WHERE ctid = ANY (ARRAY(
      SELECT ctid FROM mpreg.slot_change WHERE queue = of_queue ORDER BY id LIMIT 5 * most))
    RETURNING key, rivals)
  SELECT array_agg(key) INTO keys FROM (
    SELECT key FROM taken
    UNION
    SELECT slot_key FROM taken, LATERAL (
      SELECT slot_key FROM ${TICKETS} AND slot_rivals = rivals ORDER BY slot_order LIMIT 1) rival) changed;
  slots := mpreg.open_limit(of_queue);
  FOREACH this_key IN ARRAY coalesce(keys, '{}') LOOP
    IF this_key IS NULL THEN
      INSERT INTO mpreg.slot_change (queue, key)
      SELECT of_queue, slot_key FROM ${TICKETS} AND slot_stage = 'waiting' AND slot_key >= ''
      UNION
      SELECT of_queue, slot_key FROM ${TICKETS} AND slot_stage = 'begun' AND slot_key >= '' AND slot_depth < 0;
    ELSIF begun >= most THEN
      INSERT INTO mpreg.slot_change (queue, key) VALUES (of_queue, this_key);
    ELSE
      begun := begun + mpreg.advance_key(of_queue, this_key, slots, most - begun);
    END IF;
  END LOOP;
END $$;

-- Marks a run as being cancelled, so that it begins at once and is delivered first. A run that has
-- stepped aside gets a slot of its own, like a held one, because a sibling may be using the other.
CREATE OR REPLACE FUNCTION mpreg.expedite_job(of_queue integer, job_id text) RETURNS void
  LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
  j mpreg.job;
BEGIN
  -- The present delivery can no longer complete the run. A later one reads the cancellation first.
  UPDATE mpreg.message m SET job_facts = m.job_facts || jsonb_build_object('cancelledIn', m.token)
  WHERE m.queue = of_queue AND m.name = job_id AND m.consumers IS NOT NULL AND m.died IS NULL;
  SELECT * INTO j FROM mpreg.job WHERE queue = of_queue AND name = job_id FOR NO KEY UPDATE;
  UPDATE mpreg.job
  SET slot_stage = 'cancelling', slot_due = NULL, slot_key = coalesce(slot_key, key, ''),
      slot_id = CASE WHEN slot_depth >= 0 THEN slot_id END, slot_depth = greatest(slot_depth, 0)
  WHERE queue = of_queue AND name = job_id AND ended IS NULL;
  IF j.state = 'suspended' AND (j.slot_stage IN ('delayed', 'waiting') OR j.slot_depth < 0) THEN
    PERFORM mpreg.resume_job(j);
  END IF;
END $$;
`
