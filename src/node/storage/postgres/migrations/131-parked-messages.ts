import type { Migration } from './migration.ts'

/**
 * Lets fetches skip the messages that wait behind another one of their order key. Each index begins
 * with an expression of its own, for the reason that migration 4 gives.
 */
export const parkedMessages: Migration = {
  number: 131,
  name: 'parked messages',
  locks: { message: 'ACCESS EXCLUSIVE' },
  sql: `
ALTER TABLE mpreg.message ADD COLUMN IF NOT EXISTS is_parked boolean;

CREATE INDEX IF NOT EXISTS message_unparked ON mpreg.message ((queue * 1), rank DESC, id)
  WHERE coalesce(due, died) IS NULL AND (is_parked AND attempt = 0) IS NOT TRUE;
CREATE INDEX IF NOT EXISTS message_lane_unparked ON mpreg.message ((queue - 0), fair_key, rank DESC, id)
  WHERE fair_key IS NOT NULL AND coalesce(died, due) IS NULL AND (attempt = 0 AND is_parked) IS NOT TRUE;

-- The order keys whose first message may have to be unparked.
CREATE TABLE IF NOT EXISTS mpreg.key_change (
  queue  integer NOT NULL,
  key    text COLLATE "C" NOT NULL,
  writer bigint NOT NULL DEFAULT txid_current(), -- With this column, no insert waits for another.
  PRIMARY KEY (writer, queue, key)
);

-- A user who may fetch messages needs the same rights on this table.
DO $$
DECLARE
  one record;
BEGIN
  FOR one IN
    SELECT acl.* FROM pg_class, aclexplode(coalesce(relacl, acldefault('r', relowner))) acl
    WHERE oid = 'mpreg.message'::regclass
  LOOP
    EXECUTE format('GRANT %s ON mpreg.key_change TO %s%s', one.privilege_type,
      CASE WHEN one.grantee = 0 THEN 'PUBLIC' ELSE one.grantee::regrole::text END,
      CASE WHEN one.is_grantable THEN ' WITH GRANT OPTION' END);
  END LOOP;
END $$`,
}
