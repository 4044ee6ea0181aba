import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { anyCharacter } from '../../../../test/support/any-character.ts'
import { asWord, commandsIn, isInQuotes, typedAt } from './line.ts'

const texts = (line: string) =>
  commandsIn(line).map(({ filters, words }) =>
    [words, ...filters].map((part) => part.map(({ text }) => text)),
  )

describe('a console input line', () => {
  it('consists of commands separated by semicolons, each with its own filters', () => {
    expect(texts('show nodes | include eu; show routes|x ;; ')).toEqual([
      [
        ['show', 'nodes'],
        ['include', 'eu'],
      ],
      [['show', 'routes|x']],
    ])
  })

  it('keeps quoted text together, even inside a word', () => {
    expect(
      texts(`config queue "a; | b" redrive reason='disk "1" full' error="say \\"no\\""`),
    ).toEqual([
      [['config', 'queue', 'a; | b', 'redrive', 'reason=disk "1" full', 'error=say "no"']],
    ])
  })

  it('can express any name as a single word', async () => {
    await fc.assert(
      fc.property(fc.string({ unit: anyCharacter }), (name) => {
        expect(texts(`show ${asWord(name)} | count`)).toEqual([[['show', name], ['count']]])
      }),
    )
  })

  it('supports completion wherever the input ends', async () => {
    const anyLine = fc.string({ unit: fc.constantFrom(...`ab "'\\;|?`) })
    await fc.assert(
      fc.property(anyLine, (line) => {
        const { part, words } = typedAt(line)
        const completed = `${line.slice(0, line.length - part.length)}oak `
        expect(typedAt(completed).words.map(({ text }) => text)).toEqual([
          ...words.map(({ text }) => text),
          'oak',
        ])
      }),
      { examples: [['a;"']] },
    )
  })

  it('reports an unclosed quote', () => {
    expect(['show "a', "show 'a b", 'x="1'].map(isInQuotes)).toEqual([true, true, true])
    expect(['show "a"', `show "it's"`, ''].map(isInQuotes)).toEqual([false, false, false])
    expect(() => commandsIn('show "a')).toThrow('quote')
  })

  it('identifies the word being typed and the words before it', () => {
    const at = (line: string) => {
      const { isFilter, part, words } = typedAt(line)
      return [isFilter, words.map(({ text }) => text), part]
    }
    expect(at('')).toEqual([false, [], ''])
    expect(at('show no')).toEqual([false, ['show'], 'no'])
    expect(at('show nodes ')).toEqual([false, ['show', 'nodes'], ''])
    expect(at('show nodes; sh')).toEqual([false, [], 'sh'])
    expect(at('show nodes | inc')).toEqual([true, [], 'inc'])
  })
})
