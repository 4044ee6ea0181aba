import type { Migration } from './migration.ts'

/**
 * Gives tags to messages and jobs. A row without tags is in neither index.
 *
 * Jobs are listed by time, which a GIN index cannot do, so they have a table. It has no foreign
 * key, because that would cost a query for each job that is pruned.
 */
export const tags: Migration = {
  number: 122,
  name: 'tags',
  locks: { message: 'ACCESS EXCLUSIVE', job: 'ACCESS EXCLUSIVE' },
  sql: `
ALTER TABLE mpreg.message ADD COLUMN IF NOT EXISTS tags jsonb;
ALTER TABLE mpreg.job ADD COLUMN IF NOT EXISTS tags jsonb, ADD COLUMN IF NOT EXISTS scheduled_ms float8;

CREATE INDEX IF NOT EXISTS message_tags ON mpreg.message USING gin (tags jsonb_path_ops)
  WITH (fastupdate = off) WHERE tags IS NOT NULL;

CREATE TABLE IF NOT EXISTS mpreg.job_tag (
  queue     integer NOT NULL,
  term      text COLLATE "C" NOT NULL, -- NAME=VALUE
  submitted timestamptz NOT NULL,
  job       text COLLATE "C" NOT NULL,
  PRIMARY KEY (queue, term, submitted, job)
);

-- Triggers write the table as the user that changes a job, who may be on an earlier release.
DO $$
DECLARE
  one record;
BEGIN
  FOR one IN
    SELECT acl.* FROM pg_class, aclexplode(coalesce(relacl, acldefault('r', relowner))) acl
    WHERE oid = 'mpreg.job'::regclass
  LOOP
    EXECUTE format('GRANT %s ON mpreg.job_tag TO %s%s', one.privilege_type,
      CASE WHEN one.grantee = 0 THEN 'PUBLIC' ELSE one.grantee::regrole::text END,
      CASE WHEN one.is_grantable THEN ' WITH GRANT OPTION' END);
  END LOOP;
END $$;

-- The table outlives its jobs if the dump of an earlier release is restored.
DELETE FROM mpreg.job_tag t
WHERE NOT EXISTS (SELECT FROM mpreg.job WHERE queue = t.queue AND name = t.job AND tags IS NOT NULL)`,
}
