/** The files of one process in the temporary directory of its machine. */
import { join } from 'node:path'

export interface ProcessFiles {
  /** The socket on which other processes hand over calls. */
  readonly socket: string
  readonly journal: string
  /** The previous journal file, kept after a rotation. */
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
