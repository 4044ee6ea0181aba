import type { Migration } from './migration.ts'

/**
 * Gives columns to the facts that statements had to find in the text of a message. They stay null
 * in the existing rows, so the time of the lock does not depend on the size of the table.
 */
export const messageColumns: Migration = {
  number: 121,
  name: 'message columns',
  locks: { message: 'ACCESS EXCLUSIVE' },
  sql: `
ALTER TABLE mpreg.message
  ADD COLUMN IF NOT EXISTS is_job        boolean,
  ADD COLUMN IF NOT EXISTS reason_code   text,   -- Why it has died. It counts only while "died" is set.
  ADD COLUMN IF NOT EXISTS priority      bigint, -- It was sent with this option and the next two.
  ADD COLUMN IF NOT EXISTS max_retries   bigint,
  ADD COLUMN IF NOT EXISTS delay_seconds float8`,
}
