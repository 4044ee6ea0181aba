import { describe, expect, it } from 'vitest'
import { closeReason } from './close-reason.ts'

describe('a close reason', () => {
  it('is truncated by bytes, never within a character', () => {
    expect(closeReason('the node is stopping')).toBe('the node is stopping')
    expect(closeReason('x'.repeat(200))).toBe('x'.repeat(123))
    expect(closeReason('東京'.repeat(60))).toBe(`${'東京'.repeat(20)}東`)
    expect(closeReason(`x${'👍'.repeat(60)}`)).toBe(`x${'👍'.repeat(30)}`)
  })
})
