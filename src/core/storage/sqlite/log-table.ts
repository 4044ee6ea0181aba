import type { DatabaseSync } from 'node:sqlite'
import type { LogStore } from '../log-store.ts'

interface LogRow {
  readonly number: number
  readonly first: number
  readonly next: number
  readonly state: string | null
}

export function createLogTable(db: DatabaseSync): LogStore {
  const select = db.prepare('SELECT number, first, next, state FROM log WHERE name = ?')
  const create = db.prepare('INSERT INTO log (name, first, next) VALUES (?, 1, 1)')
  const update = db.prepare('UPDATE log SET first = ?, next = ?, state = ? WHERE number = ?')
  const append = db.prepare('INSERT INTO entry (log, position, body) VALUES (?, ?, ?)')
  const cutTail = db.prepare('DELETE FROM entry WHERE log = ? AND position >= ?')
  const cutHead = db.prepare('DELETE FROM entry WHERE log = ? AND position < ?')
  const read = db.prepare(
    'SELECT body FROM entry WHERE log = ? AND position >= ? ORDER BY position LIMIT ?',
  )

  const find = (name: string): LogRow | undefined =>
    select.get(name) as unknown as LogRow | undefined

  function made(name: string): LogRow {
    const known = find(name)
    if (known !== undefined) return known
    create.run(name)
    return find(name) as LogRow
  }

  return {
    bounds(name) {
      const { first, next, state } = find(name) ?? { first: 1, next: 1, state: null }
      return { first, next, state }
    },

    write(name, { entries, from, state: given }) {
      const { first, next: end, number, state: known } = made(name)
      const start = Math.max(first, Math.min(from ?? end, end))
      if (start < end) cutTail.run(number, start)
      for (const [index, body] of entries.entries()) append.run(number, start + index, body)
      const next = start + entries.length
      const state = given ?? known
      update.run(first, next, state, number)
      return { first, next, state }
    },

    read: (name, position, max) =>
      read.all(find(name)?.number ?? 0, position, max).map(({ body }) => body as string),

    trim(name, position) {
      const { first, next, number, state } = made(name)
      const start = Math.max(first, Math.min(position, next))
      cutHead.run(number, start)
      update.run(start, next, state, number)
    },
  }
}
