/** The functions for revisions, locks and shared settings. */
export const COORDINATION_FUNCTIONS = `
-- A fencing token that a crash could take back would be issued twice. So this transaction waits for
-- the disk, and for synchronous standbys, whatever the default of the database is.
CREATE OR REPLACE FUNCTION mpreg.commit_synchronously() RETURNS void LANGUAGE plpgsql AS $$
BEGIN
  IF current_setting('synchronous_commit') IN ('off', 'local', 'remote_write') THEN
    PERFORM set_config('synchronous_commit', 'on', true);
  END IF;
END $$;

CREATE OR REPLACE FUNCTION mpreg.next_revision(in_cluster text) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
  fresh bigint;
BEGIN
  PERFORM mpreg.commit_synchronously();
  PERFORM mpreg.enter_epoch(in_cluster, NULL);
  INSERT INTO mpreg.coordination AS c (cluster, revision) VALUES (in_cluster, 1)
    ON CONFLICT (cluster) DO UPDATE SET revision = c.revision + 1
    RETURNING revision INTO fresh;
  RETURN fresh;
END $$;

CREATE OR REPLACE FUNCTION mpreg.raise_revision(in_cluster text, above bigint, jump bigint)
RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
  fresh bigint := mpreg.next_revision(in_cluster);
BEGIN
  IF fresh > above THEN RETURN fresh; END IF;
  UPDATE mpreg.coordination SET revision = above + jump WHERE cluster = in_cluster;
  RETURN above + jump;
END $$;

-- Gives the free places of a lock to those who have waited longest.
CREATE OR REPLACE FUNCTION mpreg.grant_lock(in_cluster text, in_name text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  place record;
BEGIN
  FOR place IN
    SELECT id FROM (
      SELECT id, token, holders, row_number() OVER (ORDER BY position) AS rank
      FROM mpreg.lease WHERE cluster = in_cluster AND name = in_name
    ) ranked
    WHERE token = 0 AND rank <= holders ORDER BY rank
  LOOP
    UPDATE mpreg.lease SET token = mpreg.next_revision(in_cluster)
    WHERE cluster = in_cluster AND id = place.id;
  END LOOP;
END $$;

-- Removes the leases that were not renewed in time, and returns a new revision.
CREATE OR REPLACE FUNCTION mpreg.expire_leases(in_cluster text) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
  fresh  bigint := mpreg.next_revision(in_cluster);
  moment timestamptz := clock_timestamp();
  freed  text;
BEGIN
  FOR freed IN
    WITH expired AS (
      DELETE FROM mpreg.lease WHERE cluster = in_cluster AND expires <= moment RETURNING name
    )
    SELECT DISTINCT name FROM expired
  LOOP
    PERFORM mpreg.grant_lock(in_cluster, freed);
  END LOOP;
  RETURN fresh;
END $$;

CREATE OR REPLACE FUNCTION mpreg.renew_lease(in_cluster text, in_id text) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
  PERFORM mpreg.commit_synchronously();
  UPDATE mpreg.lease SET expires = clock_timestamp() + lease_ms * interval '1 ms'
  WHERE cluster = in_cluster AND id = in_id AND expires > clock_timestamp();
  RETURN FOUND;
END $$;

-- Returns the fencing token, 0 while others hold the lock, or null if there are too many leases.
-- A repeated request renews the lease and keeps its position.
CREATE OR REPLACE FUNCTION mpreg.acquire_lease(
  in_cluster text, in_id text, in_name text, in_holder text, in_holders integer, in_info text,
  in_lease_ms float8, per_lock_max integer, total_max integer
) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
  fresh  bigint := mpreg.expire_leases(in_cluster);
  others record;
BEGIN
  UPDATE mpreg.lease SET expires = clock_timestamp() + lease_ms * interval '1 ms'
  WHERE cluster = in_cluster AND id = in_id;
  IF NOT FOUND THEN
    SELECT count(*) FILTER (WHERE name = in_name) AS of_lock, count(*) AS total,
           min(holders) FILTER (WHERE name = in_name) AS holders
    INTO others FROM mpreg.lease WHERE cluster = in_cluster;
    IF others.of_lock >= per_lock_max OR others.total >= total_max THEN RETURN NULL; END IF;
    INSERT INTO mpreg.lease (cluster, id, name, holder, holders, info, lease_ms, position, expires)
    VALUES (in_cluster, in_id, in_name, in_holder, coalesce(others.holders, in_holders), in_info,
            in_lease_ms, fresh, clock_timestamp() + in_lease_ms * interval '1 ms');
    PERFORM mpreg.grant_lock(in_cluster, in_name);
  END IF;
  RETURN (SELECT token FROM mpreg.lease WHERE cluster = in_cluster AND id = in_id);
END $$;

CREATE OR REPLACE FUNCTION mpreg.release_lease(in_cluster text, in_id text) RETURNS boolean LANGUAGE plpgsql AS $$
DECLARE
  freed text;
BEGIN
  PERFORM mpreg.expire_leases(in_cluster);
  DELETE FROM mpreg.lease WHERE cluster = in_cluster AND id = in_id RETURNING name INTO freed;
  IF NOT FOUND THEN RETURN false; END IF;
  PERFORM mpreg.grant_lock(in_cluster, freed);
  RETURN true;
END $$;

-- Keeps the latest changes that fit both limits. The changes of one write stay together.
CREATE OR REPLACE FUNCTION mpreg.prune_setting_changes(in_cluster text, count_max bigint, size_max bigint)
RETURNS void LANGUAGE plpgsql AS $$
DECLARE
  cut bigint;
BEGIN
  SELECT max(revision) INTO cut FROM (
    SELECT revision, count(*) OVER newer AS count, sum(size) OVER newer AS size
    FROM mpreg.setting_change WHERE cluster = in_cluster WINDOW newer AS (ORDER BY revision DESC)
  ) summed WHERE count > count_max OR size > size_max;
  DELETE FROM mpreg.setting_change WHERE cluster = in_cluster AND revision <= cut;
  UPDATE mpreg.coordination SET kept_after = coalesce(cut, kept_after), (change_count, change_size) = (
    SELECT count(*), coalesce(sum(size), 0) FROM mpreg.setting_change WHERE cluster = in_cluster
  ) WHERE cluster = in_cluster;
END $$;

-- Applies all writes or none. Sort keys are given in hexadecimal. The answer is {revision},
-- {refused: {key, revision}} or {full: true}.
CREATE OR REPLACE FUNCTION mpreg.write_settings(
  in_cluster text, in_id text, conditions json, writes json,
  size_max bigint, changes_max bigint, changes_size_max bigint
) RETURNS json LANGUAGE plpgsql AS $$
DECLARE
  fresh   bigint := mpreg.next_revision(in_cluster);
  earlier bigint;
  failed  record;
  growth  bigint;
  one     record;
  changed integer := 0;
  added   bigint := 0;
  totals  mpreg.coordination;
BEGIN
  SELECT revision INTO earlier FROM mpreg.setting_write WHERE cluster = in_cluster AND id = in_id;
  IF FOUND THEN RETURN json_build_object('revision', earlier); END IF;

  SELECT c.key, coalesce(s.revision, 0) AS revision INTO failed
  FROM json_to_recordset(conditions) AS c (position integer, sort_key text, key text, revision bigint)
  LEFT JOIN mpreg.setting s ON s.cluster = in_cluster AND s.sort_key = decode(c.sort_key, 'hex')
  WHERE coalesce(s.revision, 0) <> c.revision ORDER BY c.position LIMIT 1;
  IF FOUND THEN RETURN json_build_object('refused', to_json(failed)); END IF;

  SELECT coalesce(sum(CASE WHEN w.value IS NULL THEN 0 ELSE w.size END - coalesce(s.size, 0)), 0)
  INTO growth
  FROM json_to_recordset(writes) AS w (sort_key text, value text, size integer)
  LEFT JOIN mpreg.setting s ON s.cluster = in_cluster AND s.sort_key = decode(w.sort_key, 'hex');
  SELECT * INTO totals FROM mpreg.coordination WHERE cluster = in_cluster;
  IF growth > 0 AND totals.setting_size + growth > size_max THEN
    RETURN json_build_object('full', true);
  END IF;

  FOR one IN
    SELECT * FROM json_to_recordset(writes)
      AS w (position integer, sort_key text, key text, value text, size integer)
  LOOP
    IF one.value IS NULL THEN
      DELETE FROM mpreg.setting WHERE cluster = in_cluster AND sort_key = decode(one.sort_key, 'hex');
      CONTINUE WHEN NOT FOUND;
    ELSE
      INSERT INTO mpreg.setting (cluster, sort_key, key, value, size, revision)
      VALUES (in_cluster, decode(one.sort_key, 'hex'), one.key, one.value, one.size, fresh)
      ON CONFLICT (cluster, sort_key) DO UPDATE
        SET value = excluded.value, size = excluded.size, revision = excluded.revision;
    END IF;
    INSERT INTO mpreg.setting_change (cluster, revision, position, key, value, size)
    VALUES (in_cluster, fresh, one.position, one.key, one.value, one.size);
    changed := changed + 1;
    added := added + one.size;
  END LOOP;

  UPDATE mpreg.coordination
  SET settings_revision = fresh, setting_size = setting_size + growth,
      change_count = change_count + changed, change_size = change_size + added
  WHERE cluster = in_cluster RETURNING * INTO totals;
  -- Old changes are removed in bulk, so that the amortized cost of a write is constant.
  IF totals.change_count > 2 * changes_max OR totals.change_size > 2 * changes_size_max THEN
    PERFORM mpreg.prune_setting_changes(in_cluster, changes_max, changes_size_max);
  END IF;
  DELETE FROM mpreg.setting_write WHERE cluster = in_cluster AND written < now() - interval '10 min';
  INSERT INTO mpreg.setting_write (cluster, id, revision) VALUES (in_cluster, in_id, fresh);
  RETURN json_build_object('revision', fresh);
END $$;
`
