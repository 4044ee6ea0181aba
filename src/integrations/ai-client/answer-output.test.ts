import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import type { OutputEvent } from '../../client.ts'
import { encodeChunk, readAnswer } from './answer-output.ts'

const texts = fc
  .tuple(
    fc.string({ unit: 'binary' }),
    fc.constantFrom('"', '\\', '🌧', '\ud83c', '\n'),
    fc.nat(60_000),
  )
  .map(([start, unit, count]) => start + unit.repeat(count))

it('restores any chunk from pieces that fit the output, also after an incomplete one', async () => {
  const incomplete = encodeChunk({ type: 'error', errorText: 'x'.repeat(150_000) }).slice(0, -1)
  await fc.assert(
    fc.property(texts, async (delta) => {
      const chunk = { type: 'text-delta', id: 'a', delta } as const
      const pieces = [...incomplete, ...encodeChunk(chunk)]
      expect(
        pieces.every((piece) => piece.isWellFormed() && JSON.stringify(piece).length <= 100_000),
      ).toBe(true)
      async function* output(): AsyncGenerator<OutputEvent> {
        for (const [offset, value] of pieces.entries()) yield { type: 'chunk', offset, value }
      }
      const read: unknown[] = []
      for await (const event of readAnswer(output())) read.push(event)
      expect(read).toEqual([{ type: 'chunk', offset: pieces.length - 1, value: chunk }])
    }),
  )
})
