import { expect, it } from 'vitest'
import { roomWithin } from './frame-room.ts'
import { checkCount } from './request-checks.ts'

it('asks other nodes for a number of bytes that they take, whatever size messages may have', () => {
  for (const frameBytesMax of [100_001, 100_002, 20 * 2 ** 20])
    expect(() => checkCount('jobs', 'max_bytes', roomWithin(frameBytesMax))).not.toThrow()
})
