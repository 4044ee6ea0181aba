/**
 * Tells whether code runs inside the hook of an ended run. `startOrSignal` waits for that hook, so
 * it must not do so if the hook is its caller.
 */
import { currentOwner, HAS_ASYNC_CONTEXT, runLinked } from '../../core/base/index.ts'

/** The queue and the id of each hook's run. A hook may use any client of its process. */
const running = new Map<object | undefined, string>()

export async function runAsHook(queue: string, id: string, hook: () => unknown): Promise<void> {
  const owner = {}
  running.set(owner, `${queue} ${id}`)
  try {
    await runLinked({ owner }, hook)
  } finally {
    // A timer of the hook may outlive it.
    running.delete(owner)
  }
}

/** Without an async context, any caller may be the hook for as long as that runs. */
export function isInsideHook(queue: string, id: string): boolean {
  const run = `${queue} ${id}`
  if (!HAS_ASYNC_CONTEXT) return [...running.values()].includes(run)
  return running.get(currentOwner()) === run
}
