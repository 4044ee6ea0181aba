import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { OUTPUT_BATCH_CHARACTERS } from '../../wire/index.ts'
import { PackedLines } from './packed-lines.ts'

it('behaves as a list of lines, and hands them out in batches', async () => {
  const line = fc.oneof(
    fc.string(),
    fc.nat(1.5 * OUTPUT_BATCH_CHARACTERS).map((length) => 'x'.repeat(length)),
  )
  await fc.assert(
    fc.property(fc.array(fc.oneof(line, fc.nat(5)), { maxLength: 60, size: 'max' }), (moves) => {
      const packed = new PackedLines()
      const model: string[] = []
      for (const move of moves) {
        if (typeof move === 'string') {
          packed.push(move)
          model.push(move)
        } else if (model.length > 0) {
          const lines = packed.first()
          const [count, text] = [lines.length, lines.join('\n')]
          expect(lines).toEqual(model.slice(0, count))
          expect(count === 1 || text.length < OUTPUT_BATCH_CHARACTERS).toBe(true)
          packed.drop(model.splice(0, Math.min(move, count)).length)
        }
        const characters = model.reduce((sum, { length }) => sum + length + 1, 0)
        expect([packed.length, packed.characters]).toEqual([model.length, characters])
      }
    }),
  )
})
