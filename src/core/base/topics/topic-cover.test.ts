import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { coversPattern } from './topic-cover.ts'
import { TopicTrie } from './topic-trie.ts'

describe('patterns that cover a pattern', () => {
  it.each([
    [['orders.public.#'], 'orders.public.eu', true],
    [['orders.public.#'], 'orders.public.*', true],
    [['orders.public.#'], 'orders.public', true],
    [['orders.public.#'], 'orders.#', false],
    [['orders.public.#'], '#', false],
    [['orders.*'], 'orders.#', false],
    [['#'], '#', true],
    [['*.#'], '#.*', true],
    [['a', 'a.*.#'], 'a.#', true],
    [[], 'a', false],
    [['a*'], 'ab', false],
  ])('%j covers %s: %s', (allowed, pattern, expected) => {
    expect(coversPattern(allowed, pattern)).toBe(expected)
  })

  it('do so if and only if they match every topic that it matches', async () => {
    const segments = fc.constantFrom('a', 'b', '*', '#')
    const pattern = fc.array(segments, { minLength: 1, maxLength: 4 }).map((list) => list.join('.'))
    // `z` represents any segment that no pattern names. Longer topics would reveal nothing more
    // about patterns of this length.
    const topics = ['']
    for (let from = 0; from < topics.length && topics.length < 5_000; from++)
      for (const word of 'abz') topics.push(topics[from] === '' ? word : `${topics[from]}.${word}`)
    const matcher = (patterns: readonly string[]) => {
      const trie = new TopicTrie<number>()
      for (const one of patterns) trie.add(one, 1)
      return (topic: string) => trie.match(topic).length > 0
    }
    await fc.assert(
      fc.property(fc.array(pattern, { maxLength: 3 }), pattern, (allowed, wanted) => {
        const isAllowed = matcher(allowed)
        const isWanted = matcher([wanted])
        const expected = topics.every((topic) => !isWanted(topic) || isAllowed(topic))
        expect(coversPattern(allowed, wanted)).toBe(expected)
      }),
    )
  })
})
