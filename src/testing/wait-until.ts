/**
 * Longest time between two looks, ms. They begin close together, and grow apart with the time that
 * has passed: looking costs, too.
 */
const PAUSE_MS_MAX = 100
/**
 * Long enough for a machine that has other things to do: it only matters when the state never
 * comes.
 */
const LIMIT_MS = 60_000

export class WaitTimeoutError extends Error {
  override readonly name = 'WaitTimeoutError'
}

/**
 * Waits for a state of the real world, where a test would have to guess how long to sleep.
 * @param what names the state in the error
 * @param look returns the state, and undefined or false while it is not there
 * @returns what `look` returned
 * @throws WaitTimeoutError after `limitMs` (60 000)
 */
export async function waitUntil<T>(
  what: string,
  look: () => T | Promise<T>,
  limitMs: number = LIMIT_MS,
): Promise<Exclude<T, false | undefined>> {
  const startMs = performance.now()
  for (;;) {
    const state = await look()
    if (state !== undefined && state !== false) return state as Exclude<T, false | undefined>
    const waitedMs = performance.now() - startMs
    if (waitedMs > limitMs) throw new WaitTimeoutError(`not within ${limitMs / 1000} s: ${what}`)
    await new Promise((resolve) => setTimeout(resolve, Math.min(PAUSE_MS_MAX, 5 + waitedMs / 10)))
  }
}
