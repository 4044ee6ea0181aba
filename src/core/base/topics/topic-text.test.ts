import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { patternsOverlap } from './topic-overlap.ts'
import { topic, topicSegment } from './topic-text.ts'
import { TopicTrie } from './topic-trie.ts'

function matches(pattern: string, name: string): boolean {
  const trie = new TopicTrie<true>()
  trie.add(pattern, true)
  return trie.match(name).length > 0
}

describe('the template tag topic', () => {
  const id = fc.string({ unit: fc.constantFrom(...'a.*#%2E'), minLength: 1, maxLength: 4 })

  it("never lets the pattern of one id match another id's topic", async () => {
    await fc.assert(
      fc.property(id, id, (reader, owner) => {
        expect(matches(topic`user.${reader}.#`, topic`user.${owner}.a`)).toBe(reader === owner)
        expect(decodeURIComponent(topicSegment(owner))).toBe(owner)
      }),
    )
  })

  it('takes numbers, and refuses a missing id', () => {
    expect(topic`a.${7}.${1.5}`).toBe('a.7.1%2E5')
    for (const missing of ['', undefined, null, Number.NaN, {}])
      expect(() => topic`user.${missing as never}`).toThrow(TypeError)
  })
})

describe('two patterns', () => {
  it('overlap exactly if some topic matches both', async () => {
    const pattern = fc
      .array(fc.constantFrom('a', 'b', '*', '#'), { minLength: 1, maxLength: 3 })
      .map((segments) => segments.join('.'))
    const names = ['a', 'b']
    for (const name of names) if (name.length < 9) names.push(`${name}.a`, `${name}.b`)
    await fc.assert(
      fc.property(pattern, pattern, (a, b) => {
        expect(patternsOverlap(a, b)).toBe(
          names.some((name) => matches(a, name) && matches(b, name)),
        )
      }),
    )
  })
})
