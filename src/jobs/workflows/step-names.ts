/** The names of the steps that one execution has begun, and the rules for another one. */

import { problemText } from '../client/problem-texts.ts'
import { JOB_STEPS_MAX, type StepKind } from '../wire/browser.ts'
import { HISTORY_CHARACTERS_MAX, type History } from './history.ts'
import type { OpenStep } from './open-step.ts'
import type { UntracedSteps } from './untraced-steps.ts'

export class StepNames {
  readonly #history: History
  readonly #names = new Set<string>()
  /** The latest of each of the steps that have begun inside another one. */
  readonly #inner = new Map<string, OpenStep>()
  readonly #untraced: UntracedSteps | undefined

  constructor(history: History, untraced: UntracedSteps | undefined) {
    this.#untraced = untraced
    this.#history = history
  }

  get hasInnerSteps(): boolean {
    return this.#inner.size > 0
  }

  has(name: string): boolean {
    return this.#names.has(name)
  }

  /** Returns the same step as it was begun by an earlier attempt of its outer step. */
  earlier(step: OpenStep): OpenStep | undefined {
    if (this.#untraced !== undefined) return this.#untraced.earlier(step)
    const { name, outer } = step
    if (outer === undefined || !outer.take(name)) return undefined
    const earlier = this.#inner.get(name)
    return earlier?.outer?.step.name === outer.step.name ? earlier : undefined
  }

  /** Takes the step's name, or returns why the step cannot begin. */
  take(step: OpenStep, earlier: OpenStep | undefined): string | undefined {
    const { kind, latest, name } = step
    if (earlier === undefined && this.#names.has(name))
      return problemText('two steps have one name', name, kind)
    const stored = latest?.record.kind
    if (stored !== undefined && !isSameKind(stored, kind))
      return problemText('step has another kind', name, stored, kind)
    const isFull =
      this.#names.size >= JOB_STEPS_MAX || this.#history.characters > HISTORY_CHARACTERS_MAX
    if (stored === undefined && isFull)
      return problemText('run has too many steps', name, HISTORY_CHARACTERS_MAX)
    this.#names.add(name)
    this.#untraced?.noteBeginning(step)
    if (step.outer !== undefined) this.#inner.set(name, step)
    return undefined
  }
}

/** A deploy may move the code of a step into a function of the fabric, or back. */
function isSameKind(...kinds: readonly [StepKind, StepKind]): boolean {
  return kinds[0] === kinds[1] || kinds.every((kind) => kind === 'step' || kind === 'call')
}
