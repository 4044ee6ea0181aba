import type { Migration } from './migration.ts'

/**
 * Earlier releases created `mpreg.format` without a primary key. A publication `FOR ALL TABLES`
 * then makes the server refuse every change to that table.
 */
export const replicaIdentity: Migration = {
  number: 6,
  name: 'replica identity',
  locks: { format: 'ACCESS EXCLUSIVE' },
  sql: 'ALTER TABLE mpreg.format REPLICA IDENTITY FULL',
}
