/** Reports on a journal for operators. This also works while the journal's node is running. */
import { closeSync, openSync } from 'node:fs'
import { LiveLogs } from './live-logs.ts'
import { scanJournal } from './scan.ts'

export interface JournalReport {
  readonly path: string
  readonly bytes: number
  /** The number of entries in each log. */
  readonly logs: readonly { readonly namespace: string; readonly count: number }[]
}

/**
 * Reads the whole journal and summarizes it.
 * @throws {StorageError} If the journal is damaged.
 */
export function inspectJournal(path: string): JournalReport {
  const logs = new LiveLogs()
  const file = openSync(path, 'r')
  try {
    const { fileBytes: bytes } = scanJournal(file, path, (record, place) =>
      logs.apply(record, place),
    )
    return {
      path,
      bytes,
      logs: [...logs.all].map(([namespace, { places }]) => ({ namespace, count: places.length })),
    }
  } finally {
    closeSync(file)
  }
}
