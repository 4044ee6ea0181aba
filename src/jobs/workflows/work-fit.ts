/**
 * What the work of the stored steps says about this worker's code. See history-fit.ts.
 *
 * Both sides of a change may have a step of one name. So each step stores a *fingerprint* of its
 * work: the source of its function, or the name of what it calls. An edit or another build changes
 * it too, so a different fingerprint is never more than a doubt.
 */
import { hash64 } from '../../core/base/index.ts'
import type { StepRecord } from '../wire/browser.ts'
import type { History, PlacedRecord } from './history.ts'
import type { Changes } from './inner-fit.ts'
import type { Misfit } from './misfit.ts'
import type { OpenStep, RunDeps } from './open-step.ts'
import type { PatchAnswers, Reading } from './patch-answers.ts'

/** Finds the calls of `patched` that have the name of their change as a literal. */
const ASKING = /\bpatched\(\s*(['"`])(.+?)\1/g
const REMEMBERED_MAX = 1_000

/** The doubts that each worker has overruled, and the notices that it has logged. */
const remembered = new WeakMap<RunDeps, Set<string>>()

export class WorkFit {
  readonly #deps: RunDeps
  readonly #history: History
  readonly #changes: Changes
  /** The stored steps whose fingerprint is not that of this code, by name. */
  readonly #changed = new Map<string, PlacedRecord>()
  /** The changes that this code asks for in the source of the steps that it has come to. */
  readonly #named = new Set<string>()
  /** The steps that other code has ended, by the changes for which they would have asked. */
  readonly #passed = new Map<string, string>()
  #hasUnasked = false
  #isMisread = false

  constructor(deps: RunDeps, history: History, changes: Changes) {
    this.#deps = deps
    this.#history = history
    this.#changes = changes
  }

  /** The function has asked for this step. */
  reach(step: OpenStep): void {
    const { latest } = step
    if (latest === undefined || step.work === undefined) return
    const text = textOf(step)
    const { asks, state, unasked, work } = latest.record
    // A stored record may have no fingerprint.
    const hasChanged = work !== undefined && work !== fingerprint(text)
    if (hasChanged) this.#changed.set(step.name, latest)
    this.#hasUnasked ||= hasChanged && unasked !== undefined
    for (const change of changesIn(text) ?? []) {
      this.#named.add(change)
      if (hasChanged && state !== 'waiting' && !asks?.includes(change))
        this.#passed.set(change, step.name)
    }
  }

  /** Returns a step that other code has ended, and in which this code would have asked. */
  passedStep(change: string): string | undefined {
    return this.#passed.get(change)
  }

  /** Whether code on another side of a change may have stored a step whose work differs. */
  get hasOtherSteps(): boolean {
    if (this.#changed.size === 0) return false
    return this.#hasUnasked || this.#history.answers.keys().some((one) => this.#isForeign(one))
  }

  /** Finds a step that code without the call has stored, perhaps on the other side. */
  misreading(): Misfit | undefined {
    for (const { record } of this.#changed.values()) {
      const change = record.unasked?.find((one) => !this.#changes.isForeign(one))
      if (change === undefined) continue
      this.#isMisread = true
      return { change, reason: reasonFor(record.name), kind: 'reading' }
    }
    return undefined
  }

  /**
   * Finds a step whose work may be that of the other side of an answer that is only inferred. If it
   * fits neither side, it has just been edited.
   */
  otherWork({ reading, unconfirmed }: PatchAnswers): Misfit | undefined {
    const [[change], [step]] = [unconfirmed, this.#changed.keys()]
    if (change === undefined || step === undefined || reading.is === 'final') return undefined
    this.#isMisread = true
    return { change, reason: reasonFor(step), kind: 'reading' }
  }

  /**
   * A trial must explain some of the work that was in doubt, and put no other work in doubt. Even
   * then it may be wrong, because a path can inherit the source of the other one. So it comes with
   * a warning, and never takes a run to a new path of which the run has no note.
   */
  unexplained({ reading, unconfirmed }: PatchAnswers, run: string): Misfit | undefined {
    if (reading.is !== 'trial' || reading.changed === undefined) return undefined
    const [change = ''] = unconfirmed
    const before = new Set(reading.changed)
    const [explained] = before.difference(this.#changed)
    const misfit = { change, reason: reasonFor(explained ?? ''), kind: 'reading' } as const
    if (explained === undefined || !before.isSupersetOf(this.#changed)) return misfit
    this.#deps.adviseOnce('code may not fit', { run, change, reason: misfit.reason })
    return unconfirmed.isSubsetOf(this.#history.answers) ? undefined : misfit
  }

  /** Adds to each alternative which work was in doubt, if nothing else was. */
  withDoubtfulWork(readings: Reading[]): Reading[] {
    return readings.map((reading) =>
      reading.is === 'trial' && this.#isMisread
        ? { ...reading, changed: [...this.#changed.keys()] }
        : reading,
    )
  }

  /**
   * Finds a step under a foreign change whose work is not that of this code.
   * @param unlessOverruled Returns undefined once the run has waited long enough for other workers.
   *   There probably are none, so later runs do not wait because of that step.
   */
  doubt(unlessOverruled: (misfit: Misfit) => Misfit | undefined): Misfit | undefined {
    const history = this.#history
    for (const [change, isNew] of history.answers) {
      if (!this.#isForeign(change)) continue
      const first = (history.changes.get(change) ?? history.note('patch', change))?.place ?? 0
      for (const { place, record } of this.#changed.values()) {
        const key = JSON.stringify([change, record.work])
        if (place < first || record.unasked?.includes(change) || this.#memory.has(key)) continue
        const misfit = unlessOverruled({ change, reason: reasonFor(record.name), kind: 'blind' })
        if (misfit !== undefined) return misfit
        this.#remember(key)
      }
      if (isNew) this.#notice(change)
    }
    return undefined
  }

  /** The paths may also differ in the values that equal steps use, which nothing stored shows. */
  #notice(change: string): void {
    const { env, workflow } = this.#deps
    if (this.#memory.has(change) || !this.#history.changes.has(change)) return
    this.#remember(change)
    env.log
      .scope('client.api')
      .info(
        `workflow ${workflow}: this worker continues runs that have taken the change '${change}', which its code has not asked for. That is expected once the call of run.patched has been removed. If this code is older than the change, those runs go on along the old path`,
      )
  }

  #isForeign(change: string): boolean {
    return this.#changes.isForeign(change) && !this.#named.has(change)
  }

  get #memory(): Set<string> {
    const memory = remembered.get(this.#deps) ?? new Set()
    remembered.set(this.#deps, memory)
    return memory
  }

  #remember(key: string): void {
    if (this.#memory.size >= REMEMBERED_MAX) this.#memory.clear()
    this.#memory.add(key)
  }
}

/** Returns what a record says of its step's work. A sleep or a wait has none. */
export function storedWorkOf(step: OpenStep): Pick<StepRecord, 'asks' | 'work'> | undefined {
  if (step.work === undefined) return undefined
  const text = textOf(step)
  return { work: fingerprint(text), asks: changesIn(text) }
}

function changesIn(text: string): string[] | undefined {
  if (!text.includes('patched(')) return undefined
  return Array.from(text.matchAll(ASKING), ([, , change = '']) => change)
}

function textOf({ work = '' }: OpenStep): string {
  return typeof work === 'string' ? work : Function.prototype.toString.call(work)
}

/** Removing a call of `patched` usually changes the indentation of its steps. */
function fingerprint(text: string): string {
  return hash64(text.replaceAll(/\s+/g, ''))[0].toString(36)
}

function reasonFor(step: string): string {
  return `its step '${step}' was stored by code in which that step does other work`
}
