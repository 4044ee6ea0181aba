import { expect, it } from 'vitest'
import type { WorkRow } from '../../../core/wire/index.ts'
import { packRows, unpackRows } from './packed-rows.ts'

const rowOf = (kind: WorkRow['kind']): WorkRow => ({
  kind,
  name: 'a',
  labels: {},
  cell: { count: 1 },
})

it('stores each row as a line of JSON, whatever its kind', () => {
  const rows = [rowOf('call'), rowOf('dependency'), rowOf('route')]
  const lines = packRows(rows, 10_000, 'plain').split('\n')
  expect(lines.map((line) => JSON.parse(line)[0])).toEqual(['call', 'dependency', 'route'])
  expect(unpackRows(packRows(rows, 10_000))).toEqual(rows)
  expect(unpackRows(packRows([rowOf('route')], 10_000, 'plain'), 'route')).toEqual([rowOf('route')])
})
