import type { Timers } from '../env.ts'

/**
 * Runs a function that may hang. Rejects when its time is over, and takes no notice of what becomes
 * of it then.
 * @param onTimeout makes the error, and can tell the function to end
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
