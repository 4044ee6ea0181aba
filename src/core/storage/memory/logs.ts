import type { LogBounds, LogStore } from '../log-store.ts'

interface Log {
  first: number
  entries: string[]
  state: string | null
}
export type LogData = Map<string, Log>

export function createLogMap(data: LogData): LogStore {
  function find(name: string): Log {
    const known = data.get(name) ?? { first: 1, entries: [], state: null }
    data.set(name, known)
    return known
  }

  function bounds(name: string): LogBounds {
    const { entries, first, state } = find(name)
    return { first, next: first + entries.length, state }
  }

  return {
    bounds,
    write(name, { entries, from, state }) {
      const log = find(name)
      if (from !== undefined)
        log.entries.length = Math.min(log.entries.length, Math.max(0, from - log.first))
      log.entries.push(...entries)
      log.state = state ?? log.state
      return bounds(name)
    },
    read(name, position, max) {
      const { entries, first } = find(name)
      const start = Math.max(0, position - first)
      return entries.slice(start, start + max)
    },
    trim(name, position) {
      const log = find(name)
      const dropped = log.entries.splice(0, Math.max(0, position - log.first))
      log.first += dropped.length
    },
  }
}
