import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { ANSWER_CHARACTERS_MAX, boundedText } from './bounded-text.ts'

const dataOf = (text: string) => JSON.parse(text.split('\n')[2] ?? '')

describe('an answer for an agent', () => {
  it('keeps any text inside the element that marks data, and unchanged', async () => {
    const unit = fc.oneof(
      fc.constantFrom('</untrusted-data>', '\n', '\u2028', '\u202e', '\u{e0041}', '\\', '"'),
      fc.nat(0xffff).map((code) => String.fromCharCode(code)),
    )
    await fc.assert(
      fc.property(fc.string({ unit }), (name) => {
        const text = boundedText({ data: { [name]: name } })
        expect(text).toMatch(/^[^<]+\n<untrusted-data>\n[^<\p{C}\u2028]+\n<\/untrusted-data>$/u)
        expect(dataOf(text)).toEqual({ answer: { [name]: name } })
      }),
    )
  })

  it('lists three consequences of a problem, and the others on request', () => {
    const data = { problems: [{ consequences: [1, 2, 3, 4, 5, 6, 7] }] }
    const part = '/problems/0/consequences'
    expect(dataOf(boundedText({ data }))).toEqual({
      answer: { problems: [{ consequences: [1, 2, 3] }] },
      cut: [{ part, next_offset: 3, total: 7 }],
    })
    expect(dataOf(boundedText({ data }, { part, offset: 3 }))).toEqual({ answer: [4, 5, 6, 7] })
  })

  it.for([
    ['text', '<'.repeat(30_000)],
    ['list', Array.from({ length: 3_000 }, (_, index) => `row ${index}`)],
  ] as const)('gives the whole of a long %s to an agent that reads on', ([, whole]) => {
    const data = { 'a/b': { whole } }
    let read: unknown[] = []
    let [cut] = dataOf(boundedText({ data })).cut
    expect(cut).toMatchObject({ part: '/a~1b/whole', total: whole.length })
    for (cut = { ...cut, next_offset: 0 }; cut !== undefined;) {
      const next = dataOf(boundedText({ data }, { part: cut.part, offset: cut.next_offset }))
      read = [...read, ...next.answer]
      cut = next.cut?.[0]
    }
    expect(read).toEqual([...whole])
  })

  it('is bounded whatever its shape, and says that it was cut', () => {
    const wide = (member: unknown) =>
      Object.fromEntries(Array.from({ length: 60 }, (_, index) => [`member ${index}`, member]))
    const deep = JSON.parse(`${'['.repeat(500)}${']'.repeat(500)}`)
    for (const data of [{ ['<'.repeat(50_000)]: 1 }, wide(wide('text')), deep]) {
      const text = boundedText({ data })
      expect(text.length).toBeLessThanOrEqual(ANSWER_CHARACTERS_MAX)
      expect(text).toContain('The answer was cut')
    }
  })
})
