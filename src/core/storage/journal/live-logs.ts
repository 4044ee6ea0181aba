/**
 * The current state of a journal's logs after applying its records: each log's bounds and state,
 * and the file offset of each entry.
 */
import type { LogBounds } from '../log-store.ts'
import type { JournalRecord } from './record.ts'

export interface LiveLog {
  first: number
  state: string | null
  /** The file offset of each entry. */
  places: number[]
  /** The length of each entry, in bytes. */
  lengths: number[]
}

export class LiveLogs {
  /** Total size of all live entries and states. */
  bytes = 0
  readonly #logs = new Map<string, LiveLog>()

  get all(): ReadonlyMap<string, Readonly<LiveLog>> {
    return this.#logs
  }

  bounds(name: string): LogBounds {
    const { first, places, state } = this.#logs.get(name) ?? { first: 1, places: [], state: null }
    return { first, next: first + places.length, state }
  }

  /**
   * Applies a record's changes to the logs.
   * @param place The record's offset in the file.
   * @returns The log bounds after each change.
   */
  apply({ changes, entriesAt }: JournalRecord, place: number): LogBounds[] {
    const bounds: LogBounds[] = []
    let at = place + entriesAt
    for (const { first = 1, from, lengths, log: name, state, trim } of changes) {
      const log = this.#logs.get(name) ?? { first, state: null, places: [], lengths: [] }
      this.#logs.set(name, log)
      if (from !== undefined) this.#remove(log, Math.max(0, from - log.first), log.places.length)
      for (const length of lengths) {
        log.places.push(at)
        log.lengths.push(length)
        at += length
        this.bytes += length
      }
      if (state !== undefined) {
        this.bytes += state.length - (log.state?.length ?? 0)
        log.state = state
      }
      if (trim !== undefined) log.first += this.#remove(log, 0, trim - log.first)
      bounds.push({ first: log.first, next: log.first + log.places.length, state: log.state })
    }
    return bounds
  }

  #remove({ lengths, places }: LiveLog, start: number, end: number): number {
    if (end <= start) return 0
    const removed = lengths.splice(start, end - start)
    places.splice(start, end - start)
    for (const length of removed) this.bytes -= length
    return removed.length
  }
}
