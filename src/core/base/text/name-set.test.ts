import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { nameEntryFault, nameSet } from './name-set.ts'

describe('a list of names', () => {
  it.each([
    ['queue_*', 'queue_send', true],
    ['queue_*', 'my_queue_send', false],
    ['bank.*', 'bank.pay', true],
    ['bank.*', 'bank.eu.pay', true],
    ['bank.*', 'bank', false],
    ['bank.*', 'banker.pay', false],
    ['bank.pay*', 'bank.payout', true],
    ['*.admin', 'shop.eu.admin', true],
    ['*', 'shop.price', true],
    ['#', 'shop.price', true],
    ['shop.price', 'shop.price', true],
    ['shop.price', 'shopXprice', false],
  ])('%j covers %j: %s', (entry, name, expected) => {
    expect(nameSet(['other', entry]).has(name)).toBe(expected)
  })

  it('matches the same names as a regular expression built from its entries', async () => {
    const text = (alphabet: string) =>
      fc
        .array(fc.constantFrom(...alphabet), { minLength: 1, maxLength: 8 })
        .map((list) => list.join(''))
    await fc.assert(
      fc.property(fc.array(text('ab.*'), { maxLength: 3 }), text('ab.'), (entries, name) => {
        const expected = entries.some((entry) =>
          new RegExp(`^${entry.replaceAll('.', '\\.').replaceAll('*', '.*')}$`).test(name),
        )
        expect(nameSet(entries).has(name)).toBe(expected)
      }),
    )
  })

  it('refuses entries written in another pattern syntax', () => {
    expect(
      ['queue_?', 'queue_[a-z]', '{a,b}', '^queue', 'a|b'].map(
        (entry) => nameEntryFault(entry) === undefined,
      ),
    ).toEqual(Array(5).fill(false))
    expect(nameEntryFault('bank.*')).toBeUndefined()
  })
})
