import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { type UserFrame, WaitingFrames } from './waiting-frames.ts'

describe('waiting frames', () => {
  it('hold up a later frame exactly if one of them must precede it', async () => {
    const frame = fc.record({
      subscriptionId: fc.constantFrom('a', 'b', undefined),
      isRepetition: fc.boolean(),
      text: fc.constant(''),
    }) as fc.Arbitrary<UserFrame>
    function mustPrecede(earlier: UserFrame, later: UserFrame): boolean {
      if (earlier.subscriptionId === undefined) return true
      if (later.subscriptionId === undefined) return !earlier.isRepetition
      return earlier.subscriptionId === later.subscriptionId
    }
    await fc.assert(
      fc.property(fc.array(frame, { maxLength: 3 }), frame, (earlier, later) => {
        const waiting = new WaitingFrames()
        for (const one of earlier) waiting.add(one)
        expect(waiting.holdsUp(later)).toBe(earlier.some((one) => mustPrecede(one, later)))
      }),
    )
  })

  it.each([
    [10_000, 1],
    [8, 1024 * 1024],
  ])('may be %i frames of %i characters, and no more', (count, characters) => {
    const waiting = new WaitingFrames()
    const frame = { text: 'x'.repeat(characters) } as UserFrame
    for (let added = 0; added < count; added++) waiting.add(frame)
    expect(waiting.isOverfull).toBe(false)
    waiting.add(frame)
    expect(waiting.isOverfull).toBe(true)
  })
})
