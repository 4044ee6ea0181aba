import { expect, it } from 'vitest'
import { heldAfter, REQUEST_CHARACTERS } from './bounded.ts'
import type { Border } from './exposed-node.ts'
import type { WayIn } from './ways-in.ts'

it('measures all of a leak, even if memory was about to be released at the first look', async () => {
  let [leaked, looks] = [0, 0]
  const border = { heapBytes: async () => leaked + (looks++ === 0 ? 700_000 : 0) } as Border
  const send = async () => {
    leaked += REQUEST_CHARACTERS
  }
  expect(await heldAfter(border, [{ send } as unknown as WayIn], 3, 0)).toBe(3 * REQUEST_CHARACTERS)
})
