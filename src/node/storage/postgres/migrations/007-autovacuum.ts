import type { Migration } from './migration.ts'

/**
 * Each message leaves two dead rows, whose index entries lie exactly where the next fetch begins.
 * By default, autovacuum waits until a fifth of a table is dead, which takes long behind a large
 * backlog, and it skips the indexes if few pages have dead rows.
 */
export const autovacuum: Migration = {
  number: 7,
  name: 'autovacuum',
  locks: { message: 'SHARE UPDATE EXCLUSIVE', fingerprint: 'SHARE UPDATE EXCLUSIVE' },
  sql: `
ALTER TABLE mpreg.message SET (
  autovacuum_vacuum_scale_factor = 0.01,
  autovacuum_vacuum_threshold = 1000,
  autovacuum_vacuum_cost_limit = 2000,
  vacuum_index_cleanup = true
);
ALTER TABLE mpreg.fingerprint SET (
  autovacuum_vacuum_scale_factor = 0.05,
  autovacuum_vacuum_cost_limit = 2000
);
`,
}
