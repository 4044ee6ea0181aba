/**
 * Recognises inner steps where there is no async context, as in browsers. Nothing tells there
 * whether the function or the work of a running step has begun a step. But a step can be inside
 * another one only if it has begun while that was acting, and this is enough to give a later
 * attempt the outcomes of the earlier one's steps. The times here count the events of one
 * execution.
 */
import { AssumedOuters } from './assumed-outers.ts'
import type { OpenStep, StepHost } from './open-step.ts'

export class UntracedSteps {
  readonly #host: StepHost
  readonly outers = new AssumedOuters()
  #time = 0
  readonly #begun = new Map<string, { readonly step: OpenStep; readonly at: number }>()
  /** When the first attempt of each step began, by its name. */
  readonly #firstActs = new Map<string, number>()
  /** When the present attempt of each acting step began. */
  readonly #acts = new Map<OpenStep, number>()
  readonly #abandoned = Promise.withResolvers<never>()

  constructor(host: StepHost) {
    this.#host = host
    this.#abandoned.promise.catch(() => {})
  }

  noteBeginning(step: OpenStep): void {
    this.#begun.set(step.name, { step, at: ++this.#time })
  }

  /** Returns the function that notes the end of the attempt. */
  noteAct(step: OpenStep): () => void {
    this.#acts.set(step, ++this.#time)
    if (!this.#firstActs.has(step.name)) this.#firstActs.set(step.name, this.#time)
    return () => void this.#acts.delete(step)
  }

  /**
   * Returns the same step if an earlier attempt of an acting step may have begun it. The function
   * itself may have used the name twice instead, which this can rule out only if the work differs.
   */
  earlier({ kind, name, work }: OpenStep): OpenStep | undefined {
    const begun = this.#begun.get(name)
    if (begun?.step.kind !== kind || String(begun.step.work) !== String(work)) return undefined
    for (const [outer, at] of this.#acts) {
      if ((this.#firstActs.get(outer.name) as number) > begun.at || at < begun.at) continue
      this.noteBeginning(begun.step)
      this.#host.deps.adviseOnce('inner step is assumed', { step: name, stored: outer.name })
      return begun.step
    }
    return undefined
  }

  mayBeInsideAttempt({ name }: OpenStep): boolean {
    const begunAt = this.#begun.get(name)?.at ?? 0
    return [...this.#acts.values()].some((at) => at < begunAt)
  }

  /**
   * These steps will get no outcome, because the execution has halted and its attempts have had
   * their grace. Work that awaits one of them would never end, and its step could not be tried
   * again.
   */
  abandon(steps: Iterable<OpenStep>, reason: unknown): void {
    for (const step of steps) {
      if (!this.mayBeInsideAttempt(step)) continue
      step.abandon(reason)
      this.#abandoned.reject(reason)
    }
  }

  /**
   * The function has ended, and something that it may have begun itself will get no outcome. Its
   * promise stays pending, unless an attempt that may be waiting for it outlasts its grace.
   */
  afterGrace(abandon: () => void): void {
    const acts = [...this.#acts]
    if (acts.length === 0) return
    const graceMs = Math.max(...acts.map(([step]) => step.graceMs))
    this.#host.deps.env.timers.after(graceMs, () => {
      if (acts.some(([step, at]) => this.#acts.get(step) === at)) abandon()
    })
  }

  /** Returns the promise of a race or a shield, which is abandoned together with the steps. */
  guard(group: Promise<unknown>): Promise<unknown> {
    this.outers.begin(group)
    if (this.#acts.size === 0) return group
    const guarded = Promise.race([group, this.#abandoned.promise])
    guarded.catch(() => {})
    return guarded
  }
}
