import { expect, it } from 'vitest'
import { shapeOf } from '../../../core/telemetry/work/shapes.ts'
import { shiftText } from './answer-wording.ts'

const frequency = { before: 0, now: 1 }

it.each([
  [{ item: {} }, { stock: {} }, 'have other field names'],
  [{ a: 1, b: 'x' }, { a: 'x', b: 1 }, 'have other field names, or other types in those fields'],
  [{ a: 1, b: 2 }, { a: 1 }, 'have 1 field instead of 2'],
  [{ a: 1 }, { a: '1' }, 'have fields of the type string instead of number'],
  [{ a: 1, b: 2 }, { a: 1, b: null }, 'have fields of the types null and number instead of number'],
  [[{ a: 1 }], [{ a: 1, b: 2 }], 'have items with 2 fields instead of 1'],
  [{ a: 1 }, [{ a: 1 }], 'are a list of objects with 1 field instead of an object with 1 field'],
  [{ a: 1 }, null, 'are null instead of an object with 1 field'],
  [[1], [], 'are an empty list instead of a list of numbers'],
  [{}, 'x', 'are a string instead of an empty object'],
])('says how %j differs from %j', (before, now, words) => {
  const shift = { frequency, kind: shapeOf(now), replaced: shapeOf(before) }
  expect(shiftText('stock', shift)).toBe(
    `the answers of 'stock' have changed: 100 % of them now ${words}, up from 0 %`,
  )
})

it('describes a shape whose predecessor is not known', () => {
  expect(shiftText('stock', { frequency, kind: shapeOf({ a: 1 }) })).toContain(
    'now have another shape (an object with 1 field),',
  )
})
