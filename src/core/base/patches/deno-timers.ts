/**
 * Deno leaves the async context of a timer or an immediate before it reports the exception that the
 * callback has thrown. But the timer's async id is still the current one.
 */
import type { Patch } from './patch.ts'

export interface ResourceHooks {
  createHook(callbacks: {
    init(id: number, type: string, trigger: number, resource: object): void
  }): { enable(): unknown; disable(): unknown }
  executionAsyncId(): number
}

/** Returns a function that gives what `current` returned when the running timer was set. */
export function followTimers<T extends object>(
  patch: Patch,
  hooks: ResourceHooks,
  current: () => T | undefined,
): () => T | undefined {
  // The references are weak, because a value may lead to its timer, which would then never leave.
  const values = new Map<number, WeakRef<T>>()
  const timers = new FinalizationRegistry<number>((id) => values.delete(id))
  function init(id: number, type: string, _trigger: number, timer: object): void {
    const value = type === 'Timeout' || type === 'Immediate' ? current() : undefined
    if (value === undefined) return
    values.set(id, new WeakRef(value))
    timers.register(timer, id)
  }
  const hook = hooks.createHook({ init })
  hook.enable()
  patch.onUndo(() => void hook.disable())
  return () => values.get(hooks.executionAsyncId())?.deref()
}
