/**
 * The functions with which the database notices that it was restored, so that it issues no fencing
 * token twice. Migration 70 explains how far the revision then jumps.
 */
export const EPOCH_FUNCTIONS = `
-- The caller has locked the cluster's row in mpreg.coordination. "lost" is the longest time
-- whose changes may be missing, or null if that is unknown.
CREATE OR REPLACE FUNCTION mpreg.begin_epoch(
  in_cluster text, above bigint, kept bigint, lost interval DEFAULT NULL)
RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
  clock bigint := extract(epoch FROM clock_timestamp()) * 1000000;
  fresh bigint := greatest(clock, above + 1, (SELECT max(id) + 1 FROM mpreg.epoch WHERE cluster = in_cluster));
  jump  bigint;
BEGIN
  PERFORM mpreg.commit_synchronously();
  IF kept IS NOT NULL THEN
    SELECT greatest(revision + 1, CASE
      WHEN lost BETWEEN '0 s' AND '10 min' THEN revision + (extract(epoch FROM lost) * 100000)::bigint
      ELSE fresh END)
    INTO jump FROM mpreg.coordination WHERE cluster = in_cluster;
    UPDATE mpreg.coordination SET revision = jump, settings_revision = jump WHERE cluster = in_cluster;
    -- Running nodes may still know a lost queue by its number, so no new queue may get that number.
    PERFORM setval('mpreg.queue_number_seq',
      greatest(nextval('mpreg.queue_number_seq'), clock / 1000000 - 1700000000));
  END IF;
  INSERT INTO mpreg.epoch (cluster, id, lost_after, lost_before) VALUES (in_cluster, fresh, kept, jump);
  DELETE FROM mpreg.epoch WHERE cluster = in_cluster AND id <= (
    SELECT id FROM mpreg.epoch WHERE cluster = in_cluster ORDER BY id DESC OFFSET 1000 LIMIT 1);
  DELETE FROM mpreg.current_epoch WHERE cluster = in_cluster;
  INSERT INTO mpreg.current_epoch VALUES (in_cluster, fresh,
    'mpreg.coordination'::regclass::oid || ' ' || txid_current() % 4294967296, pg_postmaster_start_time());
  RETURN fresh;
END $$;

-- Returns the current epoch, after beginning a new one if the server or the data is not the same.
-- "seen" is the latest epoch that the calling node knows. It reveals the restores that leave no
-- trace in the database, such as the copy of a server that was shut down.
CREATE OR REPLACE FUNCTION mpreg.enter_epoch(in_cluster text, seen bigint)
RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
  latest    bigint; -- The revision. It is null until the cluster's row is locked.
  present   record;
  is_missed boolean;
BEGIN
  -- A standby cannot read an unlogged table. This fails with the usual error for a standby instead.
  IF pg_is_in_recovery() THEN DELETE FROM mpreg.epoch WHERE false; END IF;
  LOOP
    SELECT id, started = pg_postmaster_start_time() AS is_same_server INTO present
    FROM mpreg.current_epoch
    WHERE cluster = in_cluster AND origin = 'mpreg.coordination'::regclass::oid || ' ' || xmin::text;
    IF present.is_same_server AND present.id = coalesce(seen, present.id) THEN RETURN present.id; END IF;
    is_missed := seen IS NOT NULL AND NOT EXISTS (
      SELECT FROM mpreg.epoch
      WHERE cluster = in_cluster AND (id = seen OR (id > seen AND lost_before IS NOT NULL)));
    IF present.is_same_server AND NOT is_missed THEN RETURN present.id; END IF;
    EXIT WHEN latest IS NOT NULL;
    INSERT INTO mpreg.coordination AS c (cluster) VALUES (in_cluster)
      ON CONFLICT (cluster) DO UPDATE SET revision = c.revision RETURNING revision INTO latest;
  END LOOP;
  RETURN mpreg.begin_epoch(in_cluster, seen, CASE
    -- Other nodes have used the restored data already, so any revision may have been issued twice.
    WHEN is_missed AND present.is_same_server THEN 0
    WHEN is_missed THEN latest
    WHEN present.id IS NULL AND EXISTS (SELECT FROM mpreg.epoch WHERE cluster = in_cluster) THEN latest
  END, CASE
    WHEN NOT is_missed AND NOT EXISTS (SELECT FROM mpreg.current_epoch WHERE cluster = in_cluster)
    THEN clock_timestamp() - (SELECT max(checked) FROM mpreg.epoch WHERE cluster = in_cluster)
  END);
END $$;
`
