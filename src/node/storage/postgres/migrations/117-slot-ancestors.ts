import type { Migration } from './migration.ts'

/** Records from which runs a borrower has its slot. Only the functions of slots use the column. */
export const slotAncestors: Migration = {
  number: 117,
  name: 'slot ancestors',
  locks: { job: 'ACCESS EXCLUSIVE' },
  sql: `
ALTER TABLE mpreg.job ADD COLUMN IF NOT EXISTS slot_ancestors integer[]`,
}
