/** Makes an attempt of a step the `caller` of the work that its code starts. */
import {
  callerLabel,
  closeScope,
  foldIds,
  type NestedWork,
  runInScope,
  type WorkScope,
  WorkSite,
} from '../../core/base/index.ts'

export class StepScope implements WorkScope {
  site: WorkSite | undefined
  nested: NestedWork | undefined
  isFollowed = false
  readonly outer: WorkScope
  readonly startedMs: number

  /** @param outer The scope of the run's delivery. */
  constructor(outer: WorkScope) {
    this.outer = outer
    this.startedMs = outer.now()
  }

  now(): number {
    return this.outer.now()
  }

  run<T>(workflow: string, step: string, work: () => T): T {
    const site = new WorkSite(
      callerLabel({ kind: 'step', name: `${workflow}/${foldIds(step)}` }),
      this.outer.site?.env,
    )
    return runInScope(this, site, work)
  }

  /** Returns the time that the attempt has waited for nested work, if it started any. */
  close(hasSucceeded = false): number | undefined {
    closeScope(this, hasSucceeded)
    return this.nested && Math.round(this.nested.unionMs(this.now() - this.startedMs))
  }
}
