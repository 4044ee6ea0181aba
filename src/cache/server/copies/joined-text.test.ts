import { Buffer } from 'node:buffer'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { JoinedText } from './joined-text.ts'

it('a joined text contains all its parts, however long they are, and is empty after it is taken', async () => {
  const text = new JoinedText()
  const part = fc.record({
    added: fc.string({ unit: 'grapheme' }),
    times: fc.constantFrom(1, 2, 30_000),
    isBytes: fc.boolean(),
  })
  await fc.assert(
    fc.property(fc.array(part, { maxLength: 8 }), (parts) => {
      text.add('left by a request that failed')
      text.clear()
      for (const { added, isBytes, times } of parts) {
        const repeated = added.repeat(times)
        const bytes = Buffer.from(`[${repeated}]`)
        if (isBytes) text.addBytes(bytes, 1, bytes.length - 1)
        else text.add(repeated)
        text.addCharacter(44)
      }
      expect(text.take()).toBe(parts.map(({ added, times }) => `${added.repeat(times)},`).join(''))
    }),
    { numRuns: 20 },
  )
  expect(text.take()).toBe('')
})
