import { deflateRawSync } from 'node:zlib'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { STATEMENT, type WorkRow } from '../../../core/wire/index.ts'
import { packRows, unpackRows } from './packed-rows.ts'
import { isOfStatement, topRows } from './top-rows.ts'
import { rowsOf } from './work-query.ts'

/** Returns the rows of a server whose statements have these counts. */
function rowsOfServer(counts: readonly number[], server: number, node = 'a'): WorkRow[] {
  const row = (count: number, labels = {}): WorkRow => ({
    ...{ kind: 'dependency', name: `db${server}` },
    ...{ labels: { node, ...labels }, cell: { count } },
  })
  const statements = counts.map((count, n) =>
    row(count, { operation: STATEMENT, statement: `s${n}` }),
  )
  return [row(counts.reduce((a, b) => a + b)), ...statements]
}

const countOf = (rows: readonly WorkRow[]) => rows.reduce((sum, { cell }) => sum + cell.count, 0)
const periodOf = (rows: readonly WorkRow[], charactersMax = 10_000) => ({
  ...{ start: 0, seconds: 10 },
  packed: packRows(rows, charactersMax, 'plain'),
})

it('counts each request once, with or without the split, however little room there is', async () => {
  const servers = fc.array(fc.array(fc.integer({ min: 1, max: 99 }), { minLength: 1 }), {
    minLength: 1,
  })
  await fc.assert(
    fc.property(servers, fc.nat(60), (all, max) => {
      const rows = all.flatMap((counts, server) => rowsOfServer(counts, server))
      const period = periodOf(rows, 200 * max)
      const total = all.flat().reduce((a, b) => a + b)
      expect(countOf(rowsOf(period, { all: true }))).toBe(total)
      expect(countOf(rowsOf(period, { all: true }, true))).toBe(total)
      const kept = topRows(rows, max)
      expect(kept.length).toBeLessThanOrEqual(max + 1)
      if (all.length <= max - Math.floor(max / 8))
        expect(kept.filter((row) => !isOfStatement(row))).toHaveLength(all.length)
    }),
  )
})

it('leaves the requests of a node that has no statements without a label', () => {
  const rows = [...rowsOfServer([1, 2], 0), ...rowsOfServer([5], 0, 'old').slice(0, 1)]
  const split = rowsOf(periodOf(rows), { all: true }, true)
  expect(split.map(({ cell, labels }) => [labels, cell.count])).toEqual([
    [{ node: 'a', statement: 's0' }, 1],
    [{ node: 'a', statement: 's1' }, 2],
    [{ node: 'old' }, 5],
  ])
})

it.each([' ', '~', '|'])("reads stored lines that begin with '%s'", (mark) => {
  const rows = rowsOfServer([1, 2], 0)
  const { packed } = periodOf(rows)
  expect(packed.split('\n').map((line) => line[0])).toEqual(['[', '[', '['])
  const marked = packed.replace(/^/gm, mark)
  for (const stored of [marked, deflateRawSync(marked).toString('base64')])
    expect(unpackRows(stored, 'dependency', 'db0')).toEqual(unpackRows(packed))
  expect(unpackRows(packed)).toHaveLength(rows.length)
})
