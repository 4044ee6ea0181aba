/**
 * Where a node or a client keeps its hooks. Consumers import only the types of the other files, so
 * a bundle has their code only if the application calls `aroundWork`.
 */
import type { WorkHooks } from './work-hooks.ts'

/** A bundler may load several copies of this package. */
export const HOOK_SLOT: unique symbol = /* @__PURE__ */ Symbol.for('mpreg.work-hooks')

export interface HookSlot {
  /** It is undefined while there is no hook. */
  hooks?: WorkHooks | undefined
}
