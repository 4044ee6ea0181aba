import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { SHAPES_MAX } from './answers.ts'
import { noteShape } from './caller-outcome.ts'
import { KindRows } from './kind-rows.ts'
import { shapeOf } from './shapes.ts'
import { WorkMeter } from './work-meter.ts'

function countedShapes(answers: Iterable<unknown>) {
  const rows = new KindRows('call')
  const meter = new WorkMeter(rows, 'price', {})
  for (const answer of answers) noteShape(meter, undefined, answer)
  return rows.take('n0')[0]?.cell.shapes ?? {}
}

it.each([
  [{ sku: 'fig', cents: 3, vat: 0, gift: null }, '{4 fields: null, number, string, #..}'],
  [[{ id: 1 }, 2], '[{1 field: number, #..}]'],
  [[], '[]'],
  [undefined, 'null'],
  ['fig', 'string'],
  [{}, '{}'],
  [new Uint8Array(9), 'bytes'],
])('describes %o as %s', (answer, shape) => {
  expect(shapeOf(answer).replace(/#[\da-f]{2}/, '#..')).toBe(`shape ${shape}`)
})

it('keeps no key, whatever stands beside it', async () => {
  const ids = fc.oneof(fc.emailAddress(), fc.uuid(), fc.ulid(), fc.ipV4(), fc.nat().map(String))
  const ofIds = fc.dictionary(ids, fc.jsonValue(), { minKeys: 1 })
  await fc.assert(fc.property(ofIds, (map) => shapeOf(map) === 'shape map'))

  const names = fc.stringMatching(/^[a-z]{1,12}$/)
  const ofNames = fc.dictionary(names, fc.jsonValue(), { minKeys: 1 })
  const withoutKeys =
    /^shape \{\d+ fields?: (?:(?:array|boolean|null|number|object|string), )+#..\}$/
  expect(shapeOf({ ada: { age: 36 }, total: 3 })).toMatch(withoutKeys)
  await fc.assert(fc.property(ofNames, (map) => withoutKeys.test(shapeOf(map))))
})

it('is short and printable, and depends neither on values nor on the order of fields', async () => {
  const records = fc.dictionary(fc.stringMatching(/^[a-z]{1,32}$/), fc.jsonValue(), { maxKeys: 80 })
  const property = fc.property(records, (record) => {
    const other = Object.entries(record)
      .map(([key, value]) => [key, typeof value === 'string' ? 'other' : value])
      .reverse()
    expect(shapeOf([record])).toMatch(/^[ -~]{1,100}$/)
    expect(shapeOf(Object.fromEntries(other))).toBe(shapeOf(record))
  })
  await fc.assert(property)
})

it.each([
  [{ total: 1 }, { sum: 1 }],
  [
    { id: 1, items: [] },
    { id: 1, page: [] },
  ],
  [
    { id: 1, name: '' },
    { id: '', name: 1 },
  ],
])('tells %o from %o', (one, other) => {
  expect(shapeOf(one)).not.toBe(shapeOf(other))
})

it('estimates the shares of frequent answers from few of them', () => {
  let reads = 0
  const changed = {
    get cents() {
      reads++
      return 1
    },
    sku: 'fig',
  }
  const counted = countedShapes(Array.from({ length: 20_000 }, (_, at) => (at % 10 ? 1 : changed)))
  expect(counted['shape number']?.count).toBeCloseTo(18_000, -3)
  expect(counted[shapeOf(changed)]?.count).toBeCloseTo(2_000, -3)
  expect(reads).toBeLessThan(200)
})

it('counts the shapes that a row has no room for as one', () => {
  const counted = countedShapes(
    Array.from({ length: 50 }, (_, at) =>
      Object.fromEntries(Array.from({ length: at }, (_, n) => [`f${n}`, 1])),
    ),
  )
  expect(Object.keys(counted)).toHaveLength(SHAPES_MAX + 1)
  expect(counted['shape (other)']?.count).toBe(50 - SHAPES_MAX)
})
