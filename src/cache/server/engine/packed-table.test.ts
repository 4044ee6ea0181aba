import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { sampled } from '../../../../test/support/sampled.ts'
import { type Codec, PackedTable } from './packed-table.ts'
import { hashOf } from './slot-index.ts'
import { NONE } from './slot-lists.ts'

/**
 * A codec for strings. It stores the byte length both as a per-entry number and as data shared with
 * other entries.
 */
const codec: Codec<string, { readonly bytes: number }> = {
  numbers: 1,
  encode(value, into) {
    const bytes = into.write(value)
    into.numbers[0] = bytes
    return { bytes }
  },
  decode({ at, bytes, numbers, textEnd, textStart }, _, common) {
    expect([numbers[at], textEnd - textStart]).toEqual([common.bytes, common.bytes])
    return bytes.toString('utf8', textStart, textEnd)
  },
}

it('is not slowed down by keys that were chosen to collide in another table', () => {
  const [known, other] = [new PackedTable(codec, 1), new PackedTable(codec, 2)]
  const byHash = new Map<number, string>()
  const colliding = Array.from(
    { length: 200_000 },
    (_, n) => `${Math.imul(n, 0x9e3779b1)}:${n}`,
  ).flatMap((key) => {
    const hash = hashOf(key, 1)
    const before = byHash.get(hash)
    byHash.set(hash, key)
    return before === undefined ? [] : [[before, key] as const]
  })
  expect(colliding.length).toBeGreaterThan(0)
  const collisionsIn = (table: PackedTable<string, { readonly bytes: number }>) =>
    colliding.filter(([a, b]) => table.hash(a) === table.hash(b)).length
  expect([collisionsIn(known), collisionsIn(other)]).toEqual([colliding.length, 0])
})

it('contains exactly what was put in it', async () => {
  const key = fc.oneof(
    fc.integer({ min: 0, max: 300 }).map((n) => `k${n}`),
    fc.constantFrom('', 'é', 'e', '東京', '🚲', 'k\u0000', 'k'.repeat(248), 'k'.repeat(249)),
  )
  const value = fc
    .tuple(fc.constantFrom('x', 'ü', '🚲'), fc.nat(900))
    .map(([text, times]) => text.repeat(times))
  const operation = fc.record({ what: fc.constantFrom('put', 'put', 'remove'), key, value })
  await fc.assert(
    fc.property(
      fc.array(operation, { maxLength: 400, size: 'max' }),
      fc.nat(),
      (operations, start) => {
        const table = new PackedTable(codec, start)
        const model = new Map<string, string>()
        for (const { key, value, what } of operations) {
          const hash = table.hash(key)
          const slot = table.find(key, hash)
          expect(slot !== NONE).toBe(model.has(key))
          if (what === 'put') {
            if (slot === NONE) table.add(key, hash, value)
            else table.replace(slot, key, value)
            model.set(key, value)
          } else if (slot !== NONE) {
            table.remove(slot)
            model.delete(key)
          }
        }
        expect(table.size).toBe(model.size)
        const found = [...table.slots()].map(
          (slot) => [table.keyAt(slot), table.valueAt(slot, table.keyAt(slot))] as const,
        )
        expect(new Map(found)).toEqual(model)
        // The suffix of a key may be passed separately, and prefetching changes nothing.
        table.prefetch(
          Int32Array.from(model.keys(), (key) => table.hash(key)),
          model.size,
        )
        for (const key of model.keys()) {
          const [beginning, ending] = [key.slice(0, 1), key.slice(1)]
          expect(table.find(beginning, table.hash(beginning, ending), ending)).toBe(
            table.find(key, table.hash(key)),
          )
        }
        for (const [key, value] of model)
          expect(table.valueAt(table.find(key, table.hash(key)), key)).toBe(value)
      },
    ),
    { numRuns: sampled(60) },
  )
})
