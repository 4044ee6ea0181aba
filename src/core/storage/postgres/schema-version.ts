/** The version of the schema that this release needs. A client reads it without any migration. */
import { StorageError } from '../errors.ts'

/**
 * The highest number in `mpreg.format` that this release accepts. Every release refuses a higher
 * number than its own, so only a change that must lock older releases out may raise it.
 */
export const FORMAT = 2
/** The number of the last migration. All missing ones are applied together. */
export const LAST_MIGRATION = 143
/** The last migration of release 0.8.0, which may run beside this one. */
export const LAST_MIGRATION_OF_0_8 = 141

/** @throws {StorageError} If a newer release has locked this one out. */
export function checkFormat(format: number, place: string): void {
  if (format <= FORMAT) return
  throw new StorageError(
    'storage_newer',
    `the tables in ${place} have format ${format}, and this release of MPREG reads formats up to ${FORMAT}: run the newer release`,
  )
}
