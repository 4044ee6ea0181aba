/**
 * The maximum interval between two polls. The interval starts short and grows with the elapsed
 * time, because polling has a cost too.
 */
const PAUSE_MS_MAX = 100
/**
 * The default timeout is generous enough for a busy host. It matters only if the state is never
 * reached.
 */
const LIMIT_MS = 60_000

export class WaitTimeoutError extends Error {
  override readonly name = 'WaitTimeoutError'
}

/**
 * Polls until a real-time condition holds, so that a test does not have to guess how long to sleep.
 * Rejects with `WaitTimeoutError` after `limitMs`, which defaults to 60,000 ms.
 * @param what Describes the awaited state in the error message.
 * @param look Returns the state once it is reached, and undefined or false until then.
 * @returns The value that `look` returned.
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
