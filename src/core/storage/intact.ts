/** Helpers for skipping stored entries that a faulty disk has corrupted. */
import type { LogScope } from '../base/index.ts'
import type { KeyValueStore } from './key-value-store.ts'
import type { Promised } from './storage.ts'

/**
 * Returns the result of `read`, which parses a stored value, or undefined if the value is damaged.
 * One damaged entry must not stop a node from starting or from reading the other entries. The error
 * log names the entry but does not include its content.
 * @param what Names the entry at the start of the log message, such as `the schedules of queue
 *   orders`.
 */
export function readIntact<T>(log: LogScope, what: string, read: () => T): T | undefined {
  try {
    return read()
  } catch {
    log.error(
      `${what} cannot be read, and is skipped: the storage is damaged. Run mpreg storage verify for details`,
    )
    return undefined
  }
}

/**
 * Lists and parses the entries of a namespace whose values are JSON, skipping damaged ones. Rejects
 * with StorageError if the namespace cannot be read.
 */
export async function intactEntries<T>(
  keys: Pick<Promised<KeyValueStore>, 'list'>,
  namespace: string,
  nowMs: number,
  log: LogScope,
): Promise<{ readonly key: string; readonly value: T }[]> {
  const found = await keys.list(namespace, '', nowMs)
  return found.flatMap(({ key, value: text }) => {
    const value = readIntact(log, `entry ${key} of ${namespace}`, () => JSON.parse(text) as T)
    return value === undefined ? [] : [{ key, value }]
  })
}
