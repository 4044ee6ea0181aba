import { checkCallback } from '../../../core/client/check-options.ts'
import { InvalidOptionError } from '../../../core/wire/browser.ts'
import type { WorkHook } from './hook-api.ts'
import { HOOK_SLOT, type HookSlot } from './hook-slot.ts'
import { WorkHooks } from './work-hooks.ts'

interface Hookable {
  readonly [HOOK_SLOT]?: HookSlot
  /** Only the scope of a node has it. */
  onReplace?(cleanUp: () => void): void
}

/**
 * Adds a hook around every message, job, batch, run and step that a node or a client works on.
 * Hooks that were added earlier wrap the later ones. Work that has already begun keeps its hooks.
 * @returns A function that removes the hook. The scope of a node also does so when it is replaced.
 * @throws {InvalidOptionError} If the first argument cannot do work, or the second is no function.
 * @example
 * aroundWork(node, (work, next) => tenants.run(work.tags.tenant, next))
 */
export function aroundWork(worker: { readonly consume: unknown }, hook: WorkHook): () => void {
  const target: Hookable = Object(worker)
  const slot = target[HOOK_SLOT]
  if (slot === undefined)
    throw new InvalidOptionError(
      'the first argument of aroundWork must be a node, or a client that has the method consume. If it is a promise, await it',
    )
  checkCallback('the second argument of aroundWork', hook)
  // The same function may be added twice, and each entry is removed by itself.
  const entry = { hook }
  slot.hooks = new WorkHooks([...(slot.hooks?.entries ?? []), entry])
  const remove = (): void => {
    const others = slot.hooks?.entries.filter((one) => one !== entry) ?? []
    slot.hooks = others.length > 0 ? new WorkHooks(others) : undefined
  }
  target.onReplace?.(remove)
  return remove
}
