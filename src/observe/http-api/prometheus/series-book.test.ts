import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { createSeriesBook } from './series-book.ts'

const MAX = 4

describe('the series of a counter', () => {
  it('never decrease as series come and go, and never exceed the limit', async () => {
    const step = fc.dictionary(fc.constantFrom(...'abcdefgh', 'other'), fc.nat(9), { maxKeys: 9 })
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
        const book = createSeriesBook(MAX, 'other')
        const counts = new Map<string, number>()
        let before = new Map<string, number>()
        for (const added of steps) {
          // Series that are absent from a step are removed, and start from zero when they return.
          for (const name of [...counts.keys()]) if (!(name in added)) counts.delete(name)
          for (const [name, more] of Object.entries(added))
            counts.set(name, (counts.get(name) ?? 0) + more)
          const samples = [...counts].map(([name, value]) => ({ labels: [name], value }))
          const shown = new Map(
            book
              .bounded('m', samples)
              .map(({ labels, value }) => [labels[0] as string, value as number]),
          )
          expect(shown.size).toBeLessThanOrEqual(MAX)
          for (const [name, value] of shown)
            expect(value).toBeGreaterThanOrEqual(before.get(name) ?? 0)
          before = shown
        }
      }),
    )
  })

  it('do not decrease when a series really named "other" disappears just as the limit is exceeded', () => {
    const book = createSeriesBook(MAX, 'other')
    const other = (names: string, value: number) =>
      book
        .bounded(
          'm',
          [...names].map((name) => ({ labels: [name === 'o' ? 'other' : name], value })),
        )
        .find(({ labels }) => labels[0] === 'other')
    expect(other('ao', 5)?.value).toBe(5)
    expect(other('abcdef', 1)?.value).toBe(8)
  })

  it('keep their total sum', () => {
    const book = createSeriesBook(MAX, 'other')
    const samples = [...'abcdefgh'].map((name, at) => ({ labels: [name], value: at }))
    const shown = book.bounded('m', samples)
    expect(shown.map(({ labels }) => labels[0])).toEqual(['a', 'b', 'c', 'other'])
    expect(shown.reduce((sum, { value }) => sum + (value as number), 0)).toBe(28)
  })
})
