/**
 * What the work of the stored steps says about this worker's code. See history-fit.ts.
 *
 * Both sides of a change may have a step of one name. So each step stores a *fingerprint* of its
 * work: the source of its function, or the name of what it calls. An edit or another build changes
 * it too, so a different fingerprint is never more than a doubt.
 */
import { hash64 } from '../../base/index.ts'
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
    const { state, work } = latest.record
    const isSame = work !== undefined && work === fingerprint(text)
    if (work !== undefined && !isSame) this.#changed.set(step.name, latest)
    if (!text.includes('patched(')) return
    for (const [, , change = ''] of text.matchAll(ASKING)) {
      this.#named.add(change)
      if (!isSame && state !== 'waiting') this.#passed.set(change, step.name)
    }
  }

  /** Returns a step that other code has ended, and in which this code would have asked. */
  passedStep(change: string): string | undefined {
    return this.#passed.get(change)
  }

  get hasChangedSteps(): boolean {
    return this.#changed.size > 0 && this.#history.answers.size > 0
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

  /** A trial must explain some of the work that was in doubt, and put no other work in doubt. */
  unexplained({ reading }: PatchAnswers): Misfit | undefined {
    const before = reading.is === 'trial' ? reading.changed : undefined
    if (before === undefined) return undefined
    const now = [...this.#changed.keys()]
    const isBetter = now.length < before.length && new Set(now).isSubsetOf(new Set(before))
    return isBetter ? undefined : { change: '', reason: reasonFor(now[0] ?? ''), kind: 'reading' }
  }

  /** Tells the trials which work was in doubt, if nothing else was. */
  trials(readings: Reading[]): Reading[] {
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
      if (!this.#changes.isForeign(change) || this.#named.has(change)) continue
      const first = (history.changes.get(change) ?? history.note('patch', change))?.place ?? 0
      for (const { place, record } of this.#changed.values()) {
        const key = JSON.stringify([change, record.name])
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

/** It is undefined for a step without work, such as a sleep. */
export function fingerprintOf(step: OpenStep): string | undefined {
  return step.work === undefined ? undefined : fingerprint(textOf(step))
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
