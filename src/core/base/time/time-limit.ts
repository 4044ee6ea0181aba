import type { Timers } from '../env.ts'

/**
 * Runs a function that may hang, and rejects if it has not finished within `timeoutMs`. Any later
 * result or error from the function is ignored.
 * @param onTimeout Creates the error to reject with. It may also tell the function to stop.
 */
export function withTimeLimit<T>(
  timers: Pick<Timers, 'after'>,
  timeoutMs: number,
  run: () => T,
  onTimeout: () => Error,
): Promise<Awaited<T>> {
  return new Promise((resolve, reject) => {
    const cancel = timers.after(timeoutMs, () => reject(onTimeout()))
    const running = async (): Promise<Awaited<T>> => await run()
    running().then(resolve, reject).finally(cancel)
  })
}
