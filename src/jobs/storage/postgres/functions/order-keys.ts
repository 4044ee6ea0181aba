/**
 * Keeps the backlog of an order key out of the way of fetches.
 *
 * A message that waits behind another one of its key is *parked*. It is still ready, but it is not
 * in the indexes that fetches read. Parking never decides the order: a fetch checks each message
 * that it finds. Only one rule must therefore hold:
 *
 * **If the first ready message of a key is parked, then another message of that key has begun, or
 * the key is listed in `mpreg.key_change`.**
 *
 * Triggers keep this rule for every writer. A transaction that relies on another message locks it
 * as it commits, so the transaction that removes that message sees what was parked behind it.
 * Nothing here waits for a lock. If a row is locked, the new message is not parked, or the key
 * stays listed until the next poll.
 */

import { GIVE_UP, isWanted, PARKING_LOCK } from '../key-schema.ts'
import { READY } from '../statements/message-states.ts'
import { byIndexOf } from '../statements/spans.ts'

/** Parking a message costs two writes, so a fetch passes this many before it parks any. */
const PASSED_MAX = 8
const PARKED_AT_ONCE = 1_000

/** The number of blocked messages that the fetch in this transaction has passed or parked. */
const PASSED = "coalesce(nullif(current_setting('mpreg.passed', true), ''), '0')::integer"
export const HAS_PARKED_ENOUGH: string = `${PASSED} >= ${PARKED_AT_ONCE}`

const ofKey = (queue: string, key: string): string =>
  `queue = ${queue} AND key = ${key} AND ${byIndexOf('key IS NOT NULL')}`
const OF_KEY = ofKey('of_queue', 'of_key')

const BEGUN_ID = `(SELECT id FROM mpreg.message WHERE ${OF_KEY} AND attempt > 0 AND died IS NULL LIMIT 1)`

const firstReady = (condition: string): string =>
  `FROM mpreg.message WHERE ${condition} AND ${READY} ORDER BY rank DESC, id LIMIT 1`

/** The ready messages before the new one, the nearest first. */
const BEFORE_NEW = `FROM mpreg.message
      WHERE ${ofKey('NEW.queue', 'NEW.key')} AND ${READY} AND rank = NEW.rank AND id < NEW.id
      ORDER BY id DESC`

/** Whether the fetch of a function with the parameters `topics` and `lifetime` wants a message. */
export const IS_WANTED: string = isWanted('topics', 'lifetime')

/** A purge or a move skips locked rows, so parking locks a ready message only if this holds. */
const mayPark = (queue: string): string =>
  `pg_try_advisory_xact_lock_shared(${PARKING_LOCK}, ${queue})`

/** Parks or unparks a ready message unless that would have to wait. `FOUND` says whether it has. */
export const setParked = (queue: string, id: string, value: 'true' | 'NULL'): string => `
  UPDATE mpreg.message SET is_parked = ${value}
  WHERE id = (
    SELECT id FROM mpreg.message
    WHERE id = ${id} AND coalesce(due, died) IS NULL AND (SELECT ${mayPark(queue)})
    FOR NO KEY UPDATE SKIP LOCKED)`

const noteChange = (queue: string, key: string): string =>
  `INSERT INTO mpreg.key_change (queue, key) VALUES (${queue}, ${key}) ON CONFLICT DO NOTHING`

/** At a stricter level, a transaction sees outdated rows, and fails if it locks one. */
const SEES_LATEST = "current_setting('transaction_isolation') = 'read committed'"

/** The triggers also run in the sessions of applications, which have other settings. */
const PLANNED = 'SET enable_seqscan = off SET enable_bitmapscan = off'
/** A deferred trigger runs after `send_prepared` has returned to a user without rights. */
const AS_OWNER = `SECURITY DEFINER SET search_path = pg_catalog, pg_temp ${PLANNED}`

export const ORDER_KEY_FUNCTIONS: string = `
-- A fetch calls this for each message with a key that it finds and that has not begun. It returns the
-- row to deliver, or null if there is none. That row is a later one if the fetch does not want the
-- first message of the key, and the first one that it wants is parked.
--
-- It parks the blocked messages that were not parked on insert, such as delayed ones. When it has
-- parked enough for one transaction, it tells the fetch to give up.
CREATE OR REPLACE FUNCTION mpreg.head_of_key(
  of_queue integer, of_key text, found_id bigint, is_wanted boolean, topics text[], lifetime float8
) RETURNS tid LANGUAGE plpgsql AS $$
DECLARE
  head record;
  passed integer;
BEGIN
  IF is_wanted THEN
    SELECT id, ctid AS tid INTO head ${firstReady(`${BEGUN_ID} IS NULL AND ${OF_KEY} AND ${IS_WANTED}`)};
    IF head.id = found_id THEN
      RETURN head.tid;
    END IF;
  ELSE
    SELECT id INTO head ${firstReady(`${BEGUN_ID} IS NULL AND ${OF_KEY}`)};
    IF head.id = found_id THEN
      RETURN (SELECT CASE WHEN is_parked THEN ctid END ${firstReady(`${OF_KEY} AND ${IS_WANTED}`)});
    END IF;
  END IF;

  passed := ${PASSED};
  IF passed >= ${PARKED_AT_ONCE} THEN
    RETURN ${GIVE_UP};
  ELSIF passed >= ${PASSED_MAX} THEN
    ${setParked('of_queue', 'found_id', 'true')};
    IF NOT FOUND THEN
      RETURN NULL;
    END IF;
    ${noteChange('of_queue', 'of_key')};
  END IF;
  PERFORM set_config('mpreg.passed', (passed + 1)::text, true);
  RETURN NULL;
END $$;

-- Unparks the first message of a key, unless another one has begun. It returns false if that message
-- or its queue is locked, because the holder of the lock may be removing or parking it.
CREATE OR REPLACE FUNCTION mpreg.advance_key(of_queue integer, of_key text) RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
  head_id bigint;
  was_parked boolean;
BEGIN
  PERFORM FROM mpreg.message WHERE id = ${BEGUN_ID} AND attempt > 0 AND died IS NULL
  FOR SHARE SKIP LOCKED;
  IF FOUND THEN
    RETURN true;
  END IF;
  SELECT id INTO head_id ${firstReady(OF_KEY)};
  IF NOT FOUND THEN
    RETURN true;
  ELSIF NOT ${mayPark('of_queue')} THEN
    RETURN false;
  END IF;
  SELECT is_parked INTO was_parked FROM mpreg.message WHERE id = head_id AND coalesce(due, died) IS NULL
  FOR NO KEY UPDATE SKIP LOCKED;
  IF was_parked THEN
    UPDATE mpreg.message SET is_parked = NULL WHERE id = head_id;
  END IF;
  RETURN FOUND;
END $$;

-- Parks a new message that has two others before it. Its commit locks the nearer one, which is then
-- not the message that a fetch is about to take.
CREATE OR REPLACE FUNCTION mpreg.keyed_message_added() RETURNS trigger LANGUAGE plpgsql ${PLANNED} AS $$
BEGIN
  IF coalesce(NEW.due, NEW.died) IS NULL AND ${SEES_LATEST} THEN
    SELECT true INTO NEW.is_parked ${BEFORE_NEW} OFFSET 1 LIMIT 1;
  END IF;
  RETURN NEW;
END $$;

DROP TRIGGER IF EXISTS keyed_message_added ON mpreg.message;
CREATE TRIGGER keyed_message_added BEFORE INSERT ON mpreg.message FOR EACH ROW
  WHEN (NEW.key IS NOT NULL) EXECUTE FUNCTION mpreg.keyed_message_added();

-- The messages before a parked one may have been handled while its transaction was open.
CREATE OR REPLACE FUNCTION mpreg.parked_message_added() RETURNS trigger LANGUAGE plpgsql ${AS_OWNER} AS $$
BEGIN
  IF ${SEES_LATEST} AND ${mayPark('NEW.queue')} THEN
    PERFORM FROM mpreg.message
    WHERE id = (SELECT id ${BEFORE_NEW} LIMIT 1) AND coalesce(due, died) IS NULL
    FOR KEY SHARE SKIP LOCKED;
  END IF;
  IF NOT FOUND THEN
    UPDATE mpreg.message SET is_parked = NULL WHERE id = NEW.id;
  END IF;
  RETURN NULL;
END $$;

DROP TRIGGER IF EXISTS parked_message_added ON mpreg.message;
CREATE CONSTRAINT TRIGGER parked_message_added AFTER INSERT ON mpreg.message INITIALLY DEFERRED
  FOR EACH ROW WHEN (NEW.is_parked) EXECUTE FUNCTION mpreg.parked_message_added();

-- A message has been deleted, has died, or has changed its state without having begun.
CREATE OR REPLACE FUNCTION mpreg.keyed_message_moved() RETURNS trigger LANGUAGE plpgsql ${AS_OWNER} AS $$
DECLARE
  head record;
  had_begun boolean := OLD.attempt > 0 AND OLD.died IS NULL;
  was_unparked boolean := coalesce(OLD.due, OLD.died) IS NULL AND OLD.is_parked IS NOT TRUE;
BEGIN
  IF had_begun AND ${SEES_LATEST} THEN
    -- An unparked successor needs no lock: a transaction that removes or parks it at the same time
    -- fails to lock this row, and so advances the key itself.
    SELECT id, is_parked INTO head ${firstReady(ofKey('OLD.queue', 'OLD.key'))};
    IF head.is_parked IS NOT TRUE THEN
      RETURN NULL;
    END IF;
    ${setParked('OLD.queue', 'head.id', 'NULL')};
    IF FOUND THEN
      RETURN NULL;
    END IF;
  END IF;
  IF had_begun OR was_unparked OR NEW.is_parked THEN
    ${noteChange('OLD.queue', 'OLD.key')};
  END IF;
  RETURN NULL;
END $$;

DROP TRIGGER IF EXISTS keyed_message_deleted ON mpreg.message;
CREATE TRIGGER keyed_message_deleted AFTER DELETE ON mpreg.message FOR EACH ROW
  WHEN (OLD.key IS NOT NULL) EXECUTE FUNCTION mpreg.keyed_message_moved();

DROP TRIGGER IF EXISTS keyed_message_moved ON mpreg.message;
CREATE TRIGGER keyed_message_moved AFTER UPDATE OF due, died, rank ON mpreg.message FOR EACH ROW
  WHEN (OLD.key IS NOT NULL AND (NEW.attempt = 0 OR NEW.died IS NOT NULL))
  EXECUTE FUNCTION mpreg.keyed_message_moved();

-- Advances each key once at the commit, however many of its messages the transaction has changed.
CREATE OR REPLACE FUNCTION mpreg.key_changed() RETURNS trigger LANGUAGE plpgsql ${AS_OWNER} AS $$
BEGIN
  IF ${SEES_LATEST} AND mpreg.advance_key(NEW.queue, NEW.key) THEN
    DELETE FROM mpreg.key_change WHERE writer = NEW.writer AND queue = NEW.queue AND key = NEW.key;
  END IF;
  RETURN NULL;
END $$;

DROP TRIGGER IF EXISTS key_changed ON mpreg.key_change;
CREATE CONSTRAINT TRIGGER key_changed AFTER INSERT ON mpreg.key_change INITIALLY DEFERRED
  FOR EACH ROW EXECUTE FUNCTION mpreg.key_changed();

-- No other user may attach these functions to a table of their own.
REVOKE EXECUTE ON FUNCTION mpreg.parked_message_added, mpreg.keyed_message_moved, mpreg.key_changed
FROM PUBLIC;
`
