import type { Migration } from './migration.ts'

/** Adds a function that is never called, but that looks costly to the planner. See `byIndexOf`. */
export const plannerHint: Migration = {
  number: 61,
  name: 'planner hint',
  sql: `
CREATE OR REPLACE FUNCTION mpreg.costly(id bigint) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE COST 1000000 AS 'BEGIN RETURN false; END'`,
}
