import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { tarEntry } from './tar.ts'

const entry = (name: string, content = '') =>
  tarEntry({ name, content: Buffer.from(content), modifiedAt: 1_700_000_000 })

describe('a tar archive', () => {
  it('consists of whole blocks for any content', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 2000 }), (content) => {
        const bytes = tarEntry({ name: 'x', content, modifiedAt: 0 })
        expect(bytes.length % 512).toBe(0)
        expect(bytes.subarray(512, 512 + content.length).equals(content)).toBe(true)
        expect(bytes.subarray(512 + content.length).every((byte) => byte === 0)).toBe(true)
      }),
    )
  })

  it('refuses a name that no reader could restore', () => {
    expect(() => entry('x'.repeat(101))).toThrow(/too long/)
    expect(() => entry(`${'d'.repeat(156)}/x`.padEnd(300, 'y'))).toThrow(/too long/)
  })
})
