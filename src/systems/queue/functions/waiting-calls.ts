/** Lets the calls to a queue wait for it, without changing their order. */
import type { Call } from '../../../rpc/index.ts'
import type { SystemFunction } from '../../contract/index.ts'

type Run = (call: Call, queue: string, ...rest: unknown[]) => unknown

/**
 * Returns the function itself if it is not about one queue.
 * @param waitOf Returns undefined if a call can run at once. To keep the order, it must return
 *   promises that resolve in the order of the calls, until the last of them has resolved.
 */
export function afterWaiting(
  fn: SystemFunction,
  waitOf: (queue: string) => Promise<void> | undefined,
): SystemFunction {
  const [first] = Object.keys(fn.options.params ?? {})
  if (first !== 'queue_name') return fn
  const unheld = fn.run as Run
  const run: Run = (call, queue, ...rest) => {
    const wait = waitOf(queue)
    if (wait === undefined) return unheld(call, queue, ...rest)
    return wait.then(() => {
      call.signal.throwIfAborted()
      return unheld(call, queue, ...rest)
    })
  }
  return { ...fn, run: run as SystemFunction['run'] }
}
