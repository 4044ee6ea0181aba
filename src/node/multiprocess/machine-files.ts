/** The files of one process in the temporary directory of its machine. */
import { join } from 'node:path'

export interface ProcessFiles {
  /** Where other processes hand over calls. */
  readonly socket: string
  readonly journal: string
  /** The part of the journal before that. */
  readonly olderJournal: string
}

export function filesOf(directory: string, id: number): ProcessFiles {
  const start = join(directory, `${id}`)
  return {
    socket: process.platform === 'win32' ? join('\\\\?\\pipe', start) : `${start}.sock`,
    journal: `${start}.calls`,
    olderJournal: `${start}.older-calls`,
  }
}
