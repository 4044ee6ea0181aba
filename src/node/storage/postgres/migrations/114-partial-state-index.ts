import type { Migration } from './migration.ts'

/**
 * Keeps statements that look a job up by its name away from the index of states. If the table was
 * empty when it was analysed, reading that whole index looks as cheap as using the primary key.
 *
 * The predicate holds for every row, but only a statement that compares `queue + 0` implies it.
 */
export const partialStateIndex: Migration = {
  number: 114,
  name: 'partial state index',
  locks: { job: 'ACCESS EXCLUSIVE' },
  sql: `
DROP INDEX IF EXISTS mpreg.job_state;
CREATE INDEX job_state ON mpreg.job ((queue + 0), state, submitted, name) WHERE queue + 0 IS NOT NULL`,
}
