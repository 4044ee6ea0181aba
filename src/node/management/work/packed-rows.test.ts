import { expect, it } from 'vitest'
import { erasedPacked } from '../../../core/storage/index.ts'
import { ErasedErrors } from '../../../core/telemetry/index.ts'
import { ASKED, type WorkRow } from '../../../core/wire/index.ts'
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

it("marks the caller's end of a call, so that a reader of the unmarked lines counts it once", () => {
  const rows = [rowOf('call'), { ...rowOf('call'), labels: { operation: ASKED } }]
  const lines = packRows(rows, 10_000, 'plain').split('\n')
  expect(lines.map((line) => line[0])).toEqual(['[', '^'])
  expect(unpackRows(packRows(rows, 10_000), 'call', 'a')).toEqual(rows)
  expect(unpackRows(packRows(rows.slice(1), 10_000, 'plain'))).toEqual(rows.slice(1))
})

it('keeps the mark of a line whose error is erased', () => {
  const message = 'no account for Ada Lovelace'
  const cell = { count: 1, errors: { Error: { count: 1, example: message } } }
  const packed = packRows(
    [{ ...rowOf('call'), labels: { operation: ASKED }, cell }],
    10_000,
    'plain',
  )
  const none = { jobs: [], jobDigests: [], tagDigests: [], others: [] }
  const erased = erasedPacked(packed, new ErasedErrors({ ...none, messages: [message] }))
  expect(packed).toContain('Ada')
  expect(erased).not.toContain('Ada')
  expect(erased[0]).toBe('^')
})
