/**
 * Recognises inner steps where there is no async context, as in browsers. Nothing tells there
 * whether the function or the work of a running step has begun a step. But a step can be inside
 * another one only if it has begun while that was acting, and this is enough to give a later
 * attempt the outcomes of the earlier one's steps. The times here count the events of one
 * execution.
 */
import type { OpenStep } from './open-step.ts'

export class UntracedSteps {
  #time = 0
  readonly #begun = new Map<string, { readonly step: OpenStep; readonly at: number }>()
  /** When the first attempt of each step began, by its name. */
  readonly #firstActs = new Map<string, number>()
  /** When the present attempt of each acting step began. */
  readonly #acts = new Map<OpenStep, number>()
  readonly #abandoned = Promise.withResolvers<never>()

  constructor() {
    this.#abandoned.promise.catch(() => {})
  }

  get isActing(): boolean {
    return this.#acts.size > 0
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

  /** Returns the step of this name if an earlier attempt of an acting step may have begun it. */
  earlier(name: string): OpenStep | undefined {
    const begun = this.#begun.get(name)
    if (begun === undefined) return undefined
    for (const [outer, at] of this.#acts) {
      if ((this.#firstActs.get(outer.name) as number) > begun.at || at < begun.at) continue
      this.noteBeginning(begun.step)
      return begun.step
    }
    return undefined
  }

  mayBeInsideAttempt({ name }: OpenStep): boolean {
    const begunAt = this.#begun.get(name)?.at ?? 0
    return [...this.#acts.values()].some((at) => at < begunAt)
  }

  /**
   * These steps will get no outcome, because the function has ended or the execution has halted.
   * Work that awaits one of them would never end, and would keep its step from being tried again.
   */
  abandon(steps: Iterable<OpenStep>, reason: unknown): void {
    for (const step of steps) {
      if (!this.mayBeInsideAttempt(step)) continue
      step.abandon(reason)
      this.#abandoned.reject(reason)
    }
  }

  /** Returns the promise of a race or a shield, which is abandoned together with the steps. */
  guard(group: Promise<unknown>): Promise<unknown> {
    if (!this.isActing) return group
    const guarded = Promise.race([group, this.#abandoned.promise])
    guarded.catch(() => {})
    return guarded
  }
}
