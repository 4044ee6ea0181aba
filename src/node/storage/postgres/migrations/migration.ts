/**
 * One step of the schema. A node applies every migration that the table `mpreg.migration` does not
 * list, in the order of their numbers and in one transaction.
 *
 * Nodes of the last release keep running on the migrated database. A migration may therefore add
 * tables, indexes and columns that have a default. It must not remove or rename anything that their
 * statements use. Every table needs a primary key, because logical replication cannot
 * publish an update or a delete without one. Functions and triggers belong in `../functions`.
 *
 * A dump that an earlier release made with `--clean` drops the record of a migration, but not its
 * objects. New migrations therefore say `IF NOT EXISTS` and `OR REPLACE`.
 *
 * A released migration never changes, so its SQL is plain text that uses no constants of the code.
 */
export interface Migration {
  readonly number: number
  readonly name: string
  /** One or more statements, without parameters. */
  readonly sql: string
  /**
   * The tables of earlier migrations that the SQL locks against writes or against autovacuum. The
   * node takes these locks beforehand, in a way that cannot deadlock with a running node.
   */
  readonly locks?: Readonly<Record<string, LockMode>>
  /**
   * Set only for the first migrations, which a database may have without a record of them. The SQL
   * condition holds if the database already has the changes.
   */
  readonly presentIf?: string
}

/**
 * The weakest mode comes first. Storage parameters need the first, indexes, triggers and foreign
 * keys the second, and most other forms of `ALTER` and `DROP` the third.
 */
export const LOCK_MODES = [
  'SHARE UPDATE EXCLUSIVE',
  'SHARE ROW EXCLUSIVE',
  'ACCESS EXCLUSIVE',
] as const
export type LockMode = (typeof LOCK_MODES)[number]
