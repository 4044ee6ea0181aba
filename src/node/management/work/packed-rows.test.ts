import { expect, it } from 'vitest'
import type { WorkRow } from '../../../core/wire/index.ts'
import { packRows, unpackRows } from './packed-rows.ts'

const rowOf = (kind: WorkRow['kind']): WorkRow => ({
  kind,
  name: 'a',
  labels: {},
  cell: { count: 1 },
})

it('stores newer kinds in lines that the releases without them skip', () => {
  const rows = [rowOf('dependency'), rowOf('call'), rowOf('route')]
  const lines = packRows(rows, 10_000, 'plain').split('\n')
  const kindsOf = (read: string[]) => read.map((line) => JSON.parse(line)[0])
  expect(kindsOf(lines.filter((line) => line.startsWith('[')))).toEqual(['call'])
  expect(kindsOf(lines.filter((line) => line.trimStart().startsWith('[')))).toEqual([
    'dependency',
    'call',
  ])
  expect(unpackRows(packRows(rows, 10_000))).toEqual(rows)
  expect(unpackRows(packRows([rowOf('route')], 10_000, 'plain'), 'route')).toEqual([rowOf('route')])
})
