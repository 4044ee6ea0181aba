import type { Migration } from './migration.ts'

/** Lets every node know for how long a handler has had its message, and a consumer has stayed. */
export const deliveryTimes: Migration = {
  number: 119,
  name: 'delivery times',
  locks: { message: 'ACCESS EXCLUSIVE', served: 'ACCESS EXCLUSIVE' },
  sql: `
ALTER TABLE mpreg.message ADD COLUMN IF NOT EXISTS extended tstzrange; -- From the delivery to its extended deadline.
ALTER TABLE mpreg.served ADD COLUMN IF NOT EXISTS is_brief boolean NOT NULL DEFAULT false`,
}
