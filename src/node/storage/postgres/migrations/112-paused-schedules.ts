import type { Migration } from './migration.ts'

/** Lets a schedule be paused. The trigger `schedule_held` makes earlier releases obey that. */
export const pausedSchedules: Migration = {
  number: 112,
  name: 'paused schedules',
  locks: { schedule: 'ACCESS EXCLUSIVE' },
  sql: `
ALTER TABLE mpreg.schedule ADD COLUMN IF NOT EXISTS paused boolean NOT NULL DEFAULT false`,
}
