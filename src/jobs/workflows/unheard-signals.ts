/**
 * Finds the signals that a wait has taken although it had lost a race.
 *
 * Such a loser may be a listener in the background, so giving its signal to a second wait could
 * count one approval twice. Instead, the signal is *in doubt* from the moment at which the function
 * gets it and shows no reaction. That does no harm until a later wait asks for the same name. A dry
 * run then shows whether the signal has made any difference. If it has not, the run fails, and the
 * wait returns its signal, so that a retry on corrected code gets it.
 *
 * The records have all that a replay needs for the same verdict: `may_have_lost` raises a doubt,
 * and `heard` ends it.
 */
import { isRaceLoser } from '../../core/base/index.ts'
import { problemText } from '../client/problem-texts.ts'
import type { StepRecord } from '../wire/browser.ts'
import { watchAwaits } from './await-watch.ts'
import type { PlacedSignal } from './history.ts'
import type { OpenStep } from './open-step.ts'
import type { OpenWaits } from './open-waits.ts'
import type { RunStore } from './run-store.ts'
import type { WaitStep } from './wait-step.ts'

/**
 * What the code has done with the promise of a wait. Its times count *turns*, which are stretches
 * of code without an `await`.
 */
interface Use {
  readonly promise: Promise<unknown>
  readonly begunAt: number
  awaitedAt?: number
  /** Whether anything but a single `await` has got the promise, such as a callback or a race. */
  isPassedOn?: true
  hasOutcome?: true
}

interface Doubt {
  /** The step whose outcome may be unheard. It is the wait itself, or a step around it. */
  readonly step: OpenStep
  readonly wait: string
  readonly signal: PlacedSignal
  /** Whether the wait is known to have lost. */
  readonly isClaimable: boolean
  /** The latest wait that may have been meant to get the signal. */
  rival?: string | undefined
}

/** Asks whether the function depends on the outcome of `step`, which has the signal at a place. */
export interface Question {
  readonly step: string
  /** Whether the work of another step has begun it, so that no replay comes to it. */
  readonly isInner: boolean
  readonly signal: number
  /** The later wait that may be meant to get the signal, or else the step around it. */
  readonly rival?: string | undefined
  readonly isRivalInner: boolean
}

/** It is `unknown` while other open steps may be all that the function is waiting for. */
export type Dependence = 'dependent' | 'independent' | 'unknown'

/** Where the execution stands when its doubts are checked. */
export interface Situation {
  /** It is set if the function has returned. */
  readonly ending: 'completes' | 'continues' | undefined
  /** The step that is about to get its signal or its timeout. */
  readonly due: OpenStep | undefined
  /** It changes whenever a step begins or ends. */
  readonly progress: number
  dependenceOf(question: Question): Promise<Dependence>
}

export class UnheardSignals {
  readonly #store: RunStore
  readonly #waits: OpenWaits<WaitStep>
  readonly #uses = new Map<string, Use>()
  /** The doubts by the name of their step. */
  readonly #doubts = new Map<string, Doubt[]>()
  /** The step to whose outcome the function is reacting. */
  #reactingTo: string | undefined
  /** For the name of a signal, the `progress` at which a dry run last had no answer. */
  readonly #unknownAt = new Map<string, number>()
  readonly #heard = new Set<string>()
  /** The heard steps that no record names yet. */
  #unnoted: string[] | undefined
  /** The names of the stored inner steps, by the name of their outer step. */
  readonly #inner = new Map<string, Set<string>>()
  #readLength = 0
  #turn = 0
  #isTurning = false
  #stepBegunAt = 0

  constructor(store: RunStore, waits: OpenWaits<WaitStep>) {
    this.#store = store
    this.#waits = waits
  }

  get hasDoubts(): boolean {
    return this.#doubts.size > 0
  }

  /** Whether a dry run has left a doubt open, so that no step may act before the next check. */
  get isUndecided(): boolean {
    if (this.#unknownAt.size === 0) return false
    return [...this.#doubts.values()].flat().some(({ rival }) => rival !== undefined)
  }

  /** Returns the same promise, which the code of the workflow is about to get for this wait. */
  watch(wait: string, promise: Promise<unknown>): Promise<unknown> {
    const use: Use = { promise, begunAt: this.#now() }
    this.#uses.set(wait, use)
    return watchAwaits(promise, (how) => {
      if (how === 'then' || use.awaitedAt !== undefined) use.isPassedOn = true
      use.awaitedAt = this.#now()
      if (use.hasOutcome) this.#hear(wait)
    })
  }

  /** Whether the code may have put this wait into a race, and gone on without it. */
  mayHaveLost(wait: string): boolean {
    const { awaitedAt, isPassedOn = false } = this.#uses.get(wait) ?? {}
    return awaitedAt !== undefined && (isPassedOn || this.#stepBegunAt > awaitedAt)
  }

  /** Whether a lost wait is in its race only through a callback or a helper. */
  isFollowedByCode(wait: string): boolean {
    const use = this.#uses.get(wait)
    return use !== undefined && !isRaceLoser(use.promise)
  }

  /**
   * Returns the oldest signal of this name that a known loser has taken, and may have to return.
   */
  claimable(name: string): PlacedSignal | undefined {
    for (const doubts of this.#doubts.values())
      for (const { isClaimable, signal } of doubts)
        if (isClaimable && signal.name === name) return signal
    return undefined
  }

  stepBegins(): void {
    if (this.#uses.size > 0) this.#stepBegunAt = this.#now()
    this.noteReaction()
  }

  /** Call it just before the function gets the outcome of a step. */
  beginReaction(step: OpenStep, record: StepRecord): void {
    this.#catchUp()
    const use = this.#uses.get(step.name)
    if (use !== undefined) use.hasOutcome = true
    // A dry run does not enter steps, so it cannot tell who has heard a step inside another one.
    const hasWaits = this.#inner.has(step.name) && outerOf(record) === undefined
    if (!(record.may_have_lost || hasWaits) || this.#heard.has(step.name)) return
    const doubts = this.#recordsWithin(record).flatMap(({ kind, name, signal: place = -1 }) => {
      const signal = kind === 'wait' ? this.#store.history.signal(place) : undefined
      const isClaimable = record.has_lost === true
      return signal === undefined ? [] : { step, wait: name, signal, isClaimable }
    })
    if (doubts.length === 0 || step.cancellation !== undefined) return
    this.#doubts.set(step.name, doubts)
    this.#reactingTo = step.name
  }

  /** The code has begun a step, or has come to its end. */
  noteReaction(): void {
    if (this.#reactingTo !== undefined) this.#hear(this.#reactingTo)
  }

  endReaction(): void {
    this.#reactingTo = undefined
  }

  /** Returns the `heard` of the next record. */
  takeHeard(): string[] | undefined {
    const heard = this.#unnoted
    this.#unnoted = undefined
    return heard
  }

  /**
   * Returns why the run must fail, if it must, and then makes the wait return its signal. Ask when
   * the function has received all outcomes, and before a wait gets another one.
   */
  async problem(situation: Situation): Promise<string | undefined> {
    for (const doubts of this.#doubts.values())
      for (const doubt of doubts) {
        const isMissed = doubt.isClaimable
          ? this.#isClaimed(doubt, situation)
          : this.#isUnheard(doubt, situation)
        if (!(await isMissed)) continue
        this.#returnSignal(doubt)
        return problemText('signal is unheard', doubt.wait, doubt.signal.name, doubt.rival)
      }
    return undefined
  }

  /**
   * The rival of a known loser is any wait that the look ahead has not foreseen. It cannot just get
   * the signal, because the work of a step may have read what the listener has stored.
   */
  async #isClaimed(doubt: Doubt, { dependenceOf, ending }: Situation): Promise<boolean> {
    const { signal, wait: step } = doubt
    doubt.rival = (await this.#waits.probeNewest(signal.name))?.name
    if (doubt.rival === undefined && !goesOnOver(signal, ending)) return false
    const question = { step, isInner: false, signal: signal.place, isRivalInner: false }
    if ((await dependenceOf(question)) === 'dependent') this.#hear(step)
    return this.#doubts.has(step)
  }

  /** A doubt that a dry run leaves open stays, until its rival is about to end or has gone. */
  async #isUnheard(doubt: Doubt, situation: Situation): Promise<boolean> {
    const { dependenceOf, due, ending, progress } = situation
    const { name, place } = doubt.signal
    const rival = this.#rivalOf(doubt)
    doubt.rival = rival?.name ?? doubt.rival
    const goesOn = goesOnOver(doubt.signal, ending)
    if (!this.#doubts.has(doubt.step.name) || (doubt.rival === undefined && !goesOn)) return false
    const isDue = rival === due && this.#waits.firstFor(name) === due
    const isLastChance = goesOn || rival === undefined || isDue
    if (!isLastChance && this.#unknownAt.get(name) === progress) return false
    const step = doubt.step.name
    const isInner = (doubt.step.inside ?? doubt.step.assumedInside) !== undefined
    const dependence = await dependenceOf({
      step,
      isInner,
      signal: place,
      rival: rival && outermostOf(rival).name,
      isRivalInner: rival?.outer !== undefined,
    })
    switch (dependence) {
      case 'dependent':
        this.#hear(step)
        return false
      case 'independent':
        return true
      case 'unknown':
        this.#unknownAt.set(name, progress)
        return isLastChance
    }
  }

  /** Returns a wait that may be meant to get the signal, because it began after the race. */
  #rivalOf({ signal, step }: Doubt): WaitStep | undefined {
    const rival = this.#waits.newestFor(signal.name)
    if (rival === undefined) return undefined
    if (step.kind === 'wait') {
      const { awaitedAt = Number.POSITIVE_INFINITY } = this.#uses.get(step.name) ?? {}
      return (this.#uses.get(rival.name)?.begunAt ?? 0) > awaitedAt ? rival : undefined
    }
    return outermostOf(rival).after > step.after ? rival : undefined
  }

  #returnSignal({ signal, wait }: Doubt): void {
    const { records } = this.#store.history
    const own = records.map(({ record }) => record).filter(({ name }) => name === wait)
    const waiting = own.findLast(({ state }) => state === 'waiting') ?? (own.at(-1) as StepRecord)
    this.#store.append({
      ...waiting,
      ...{ state: 'waiting', returned_signal: signal.place },
      ...{
        signal: undefined,
        may_have_lost: undefined,
        has_lost: undefined,
        reopened_for: undefined,
      },
    })
  }

  #hear(step: string): void {
    if (!this.#doubts.delete(step)) return
    this.#heard.add(step)
    this.#unnoted ??= []
    this.#unnoted.push(step)
  }

  #catchUp(): void {
    const { records } = this.#store.history
    for (const { record } of records.slice(this.#readLength)) {
      const outer = outerOf(record)
      if (outer !== undefined && record.note === undefined)
        this.#inner.set(outer, (this.#inner.get(outer) ?? new Set()).add(record.name))
      for (const step of record.heard ?? []) this.#heard.add(step)
    }
    this.#readLength = records.length
  }

  /** Returns the latest records of a step and of all steps inside it. */
  #recordsWithin({ name }: StepRecord): StepRecord[] {
    const names = new Set([name])
    for (const outer of names) for (const inner of this.#inner.get(outer) ?? []) names.add(inner)
    return [...names].flatMap((one) => this.#store.history.lastRecord(one) ?? [])
  }

  #now(): number {
    if (this.#isTurning) return this.#turn
    this.#isTurning = true
    void Promise.resolve().then(() => {
      this.#isTurning = false
    })
    return ++this.#turn
  }
}

/** A run that completes over a signal of `startOrSignal` would begin again with it. */
export function goesOnOver({ start }: PlacedSignal, ending: Situation['ending']): boolean {
  return ending === 'continues' || (ending !== undefined && start !== undefined)
}

function outermostOf(step: OpenStep): OpenStep {
  return step.outer === undefined ? step : outermostOf(step.outer.step)
}

function outerOf({ assumed_inside, inside }: StepRecord): string | undefined {
  return inside ?? assumed_inside
}
