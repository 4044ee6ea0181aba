import type { Migration } from './migration.ts'

/** Gives runs a deadline. Only open runs that have one are in the index. */
export const runDeadlines: Migration = {
  number: 113,
  name: 'run deadlines',
  locks: { job: 'ACCESS EXCLUSIVE' },
  sql: `
ALTER TABLE mpreg.job ADD COLUMN IF NOT EXISTS deadline timestamptz; -- When a node cancels the run.

CREATE INDEX IF NOT EXISTS job_deadline ON mpreg.job (deadline) WHERE deadline IS NOT NULL AND ended IS NULL`,
}
