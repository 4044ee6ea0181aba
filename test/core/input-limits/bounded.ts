/** Checks that a node releases the memory of the requests that it has rejected. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Border } from './exposed-node.ts'
import type { WayIn } from './ways-in.ts'

export const REQUEST_CHARACTERS = 500_000

/**
 * Returns by how many bytes the node's memory grows after `requestsAWay` long requests through each
 * of the given input paths. All texts are different.
 *
 * A one-time allocation, such as a module that is loaded lazily, does not count as growth, because
 * it does not recur when the measurement is repeated. A leaked request adds to the memory every
 * time.
 */
export async function heldAfter(
  border: Border,
  ways: readonly WayIn[],
  requestsAWay: number,
  pauseMs = PAUSE_MS,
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
    held = await growthSince(before, border, pauseMs)
  }
  return held
}

/**
 * Polls the memory growth, because pending work such as closing a connection takes a while on a
 * busy machine. The lowest figure counts, because the node's history of measurements grows while
 * the test waits, whereas a retained request is in every figure.
 */
async function growthSince(before: number, border: Border, pauseMs: number): Promise<number> {
  let held = Number.POSITIVE_INFINITY
  for (let look = 1; ; look++) {
    held = Math.min(held, (await border.heapBytes()) - before)
    if (held < REQUEST_CHARACTERS || look === LOOKS_MAX) return held
    await sleep(pauseMs)
  }
}

const TIMES_MAX = 3
const LOOKS_MAX = 15
const PAUSE_MS = 1_000
