/** Entries of a storage that a bad disk has changed. */
import type { LogScope } from '../base/index.ts'
import type { KeyValueStore } from './key-value-store.ts'
import type { Promised } from './storage.ts'

/**
 * What `read` makes of a stored text; undefined where that is damaged. One entry must not keep a
 * node from starting, or the others from being read. The log names it, and not what stands in it.
 *
 * @param what as the beginning of a sentence: `the schedules of queue orders`
 */
export function readIntact<T>(log: LogScope, what: string, read: () => T): T | undefined {
  try {
    return read()
  } catch {
    log.error(
      `${what} can not be read, and left out: the storage is damaged. mpreg storage verify shows more`,
    )
    return undefined
  }
}

/**
 * The entries of a namespace whose values are JSON, without those that are damaged.
 * @throws StorageError (by way of the promise)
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
