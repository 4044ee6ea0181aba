/** Whether a node lets go of what it has refused. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Border } from './exposed-node.ts'
import type { WayIn } from './ways-in.ts'

export const REQUEST_CHARACTERS = 500_000

/**
 * Bytes the node holds more after so many long requests by each of these ways. No two texts are
 * equal. What a node makes once, such as a part that it loads after a while, is no growth: it is
 * there the next time. A request that is kept is one more each time.
 */
export async function heldAfter(
  border: Border,
  ways: readonly WayIn[],
  requestsAWay: number,
): Promise<number> {
  let sent = 0
  const send = async (count: number): Promise<void> => {
    for (const end = sent + count; sent < end; sent++) {
      const way = ways[sent % ways.length] as WayIn
      await way.send(border, JSON.stringify(`${sent}(${'x'.repeat(REQUEST_CHARACTERS)}`))
    }
  }
  await send(ways.length)
  let held = Number.POSITIVE_INFINITY
  for (let time = 0; time < TIMES_MAX && held >= REQUEST_CHARACTERS; time++) {
    const before = await border.heapBytes()
    await send(ways.length * requestsAWay)
    held = await growthSince(before, border)
  }
  return held
}

/** What is under way, such as the end of a connection, takes a busy machine a while. */
async function growthSince(before: number, border: Border): Promise<number> {
  for (let look = 1; ; look++) {
    const held = (await border.heapBytes()) - before
    if (held < REQUEST_CHARACTERS || look === LOOKS_MAX) return held
    await sleep(PAUSE_MS)
  }
}

const TIMES_MAX = 3
const LOOKS_MAX = 15
const PAUSE_MS = 1_000
