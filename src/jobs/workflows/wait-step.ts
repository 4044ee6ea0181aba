/**
 * A step that waits for a signal. The storage stamps both the signal and the deadline, so a signal
 * wins if it arrived in time, however late a worker looks. A later one is kept for the next wait.
 *
 * Of several waits for one signal, the oldest gets it. A wait that has lost a race is still open,
 * and gives way to any other, unless the function awaits it again. If it only seems to have been
 * left, it gives way to any newer wait. A loser takes a signal only as a *listener*: code stands
 * between it and the race, that code begins no step of its own, and no later wait is foreseen.
 * unheard-signals.ts deals with the signals that losers have taken.
 */

import { copyValue, SchemaError, workflowQueue } from '../../core/wire/browser.ts'
import { problemText } from '../client/problem-texts.ts'
import { RUN_WAIT_NAMES_MAX, type StepRecord } from '../wire/browser.ts'
import { AwaitProbe, type AwaitState } from './await-probe.ts'
import { watchAwaits } from './await-watch.ts'
import type { PlacedRecord, PlacedSignal } from './history.ts'
import {
  NEVER,
  OpenStep,
  type StepChange,
  type StepInit,
  type StepMove,
  type StepWait,
} from './open-step.ts'
import type { OpenWaits } from './open-waits.ts'
import { looksLikeTimestamp } from './sleep-time.ts'
import { NEEDS_TIME } from './time-steps.ts'
import { WorkflowDefinitionError } from './workflow-errors.ts'

export interface WaitInit {
  /** With a list, the step's value also names the signal. */
  readonly signals: string | readonly string[]
  readonly timeoutMs: number
  /** The steps keep it up to date. */
  readonly waits: OpenWaits<WaitStep>
}

export class WaitStep extends OpenStep {
  readonly #init: WaitInit
  readonly signalNames: readonly string[]
  /** It is absent if the step had ended in an earlier execution. */
  #probe: AwaitProbe | undefined
  #wasAwaited = false
  #awaitState: AwaitState = 'unknown'
  /** The run's number of signals at the latest probe, if that has found the step lost. */
  #lostAtSignals: number | undefined
  /** The value of the signal that this execution has chosen, as its schema returned it. */
  #checked: { readonly value: unknown } | undefined
  /** Whether the step needs a record before it looks at a signal again. */
  #mustBegin = false
  /** Whether a signal would make the branch that has lost go on to a step. */
  #wouldRevive = false
  /** For each name, the signal that the lost step has last left to others, and for how long. */
  #left: Map<string, { readonly place: number; readonly until: string | undefined }> | undefined

  constructor(init: StepInit, wait: WaitInit) {
    super(init)
    this.#init = wait
    this.signalNames = [...new Set([wait.signals].flat().map((name) => name.toWellFormed()))]
  }

  /** The function may have awaited the step again, so a further signal needs another probe. */
  get isLost(): boolean {
    return this.#lostAtSignals === this.host.store.history.signalCount
  }

  get mayListen(): boolean {
    return this.isLost && this.host.unheard.isFollowedByCode(this.name)
  }

  get seemsLeft(): boolean {
    return this.#wasAwaited && !this.#isAwaited
  }

  get hasUnusedSignal(): boolean {
    return this.#hasSignalUpTo(NEVER)
  }

  override get awaited(): StepWait {
    return { kind: 'signal', names: this.signalNames }
  }

  get isEndless(): boolean {
    return this.#init.timeoutMs === NEVER && this.cancellation === undefined
  }

  override async settle(outcome: PlacedRecord): Promise<boolean> {
    const isSettled = await super.settle(outcome)
    if (!isSettled) this.#init.waits.add(this)
    return isSettled
  }

  override open(): Promise<unknown> {
    const state = this.latest?.record.state ?? 'waiting'
    if (state !== 'waiting') return super.open()
    this.#init.waits.add(this)
    this.#probe = new AwaitProbe(super.open())
    return this.#probe.promise
  }

  override askAgain(outer: StepInit['outer']): Promise<unknown> {
    const outcome = super.askAgain(outer)
    if (this.#probe === undefined) return outcome
    this.#probe.end()
    this.#probe = new AwaitProbe(outcome)
    this.#lostAtSignals = undefined
    this.#wasAwaited = false
    this.#init.waits.renew(this)
    if (this.#init.waits.lost.delete(this)) this.host.reconsider(this)
    return this.#probe.promise
  }

  /** Notes whether the function awaits the step. Call it only while the function is idle. */
  async probe(): Promise<void> {
    const { waits } = this.#init
    const probe = this.#probe
    // The run cannot end before a cleanup has, whichever race its branch has lost.
    const state = (await probe?.state(this.branch.isCleaningUp ? 'branch' : 'run')) ?? 'awaited'
    this.#awaitState = state
    this.#wasAwaited ||= this.#isAwaited
    if (probe !== undefined && (state === 'lost' || (state !== 'awaited' && this.#isOrphan))) {
      this.#lostAtSignals = this.host.store.history.signalCount
      if (waits.lost.has(this)) return
      waits.lost.add(this)
      void watchAwaits(probe.promise, this.#onAwait)
    } else if (waits.lost.delete(this)) {
      this.#lostAtSignals = undefined
      this.host.review(this)
    }
  }

  override async isKnownToBeAwaited(): Promise<boolean> {
    return seemsAwaited((await this.#probe?.state()) ?? 'awaited')
  }

  override beforeEndlessWait(): void {
    this.adviseOfLeftSignal()
  }

  /** The run is going on as if no signal had come, although the step may be meant to listen. */
  adviseOfLeftSignal(): void {
    if (!this.mayListen || !this.#wouldRevive || !this.hasUnusedSignal) return
    const { deps, store } = this.host
    deps.adviseOnce('left signal', { run: store.message.messageId, step: this.name })
  }

  nextMove(waiting: StepRecord | undefined): StepMove {
    const withdrawal = this.withdrawal(waiting)
    if (withdrawal !== undefined) return withdrawal
    if (waiting === undefined && this.#mustBegin) return this.#begin()
    const { store } = this.host
    const { started_at = store.now(), wake_at: deadline = NEVER } = waiting ?? {}
    const signal = this.#oldestSignal()
    if (signal !== undefined && signal.at <= deadline)
      return {
        to: 'decide',
        at: signal.at,
        signal: signal.place,
        decide: () => this.#take(signal, started_at),
      }
    if (waiting === undefined) return this.#begin()
    if (store.readAt < deadline) return { to: 'pause', until: deadline }
    // The signal came in time, so the function gets it if it comes back to this wait. A cleanup
    // must be able to end without that.
    if (this.isLost && !this.branch.isCleaningUp && this.#hasSignalUpTo(deadline))
      return { to: 'pause', until: NEVER }
    return { to: 'decide', at: deadline, decide: async () => ({ state: 'timed_out', started_at }) }
  }

  override close(): void {
    this.#probe?.end()
    this.#init.waits.remove(this)
    this.#reviewOthers()
  }

  async resultOf({ signal: place }: StepRecord): Promise<unknown> {
    const signal = this.host.store.history.signal(place ?? -1)
    if (signal === undefined) return undefined
    // The signal was valid when the run took it. A stricter schema must not fail the replay.
    const { value } = this.#checked ?? (await this.check(signal).catch(() => this.decoded(signal)))
    return this.resultWith(signal.name, value)
  }

  /** Returns what the function gets for a signal of this name. */
  resultWith(name: string, value: unknown): unknown {
    return typeof this.#init.signals === 'string' ? value : { name, value }
  }

  get #isAwaited(): boolean {
    return seemsAwaited(this.#awaitState)
  }

  /** Whether it has begun inside a step that has ended, so that a replay would not have it. */
  get #isOrphan(): boolean {
    const state = this.outer?.step.latest?.record.state
    return state !== undefined && state !== 'waiting'
  }

  readonly #onAwait = (): void => {
    if (this.hasUnusedSignal) this.host.reconsider(this)
  }

  /** Another wait may be the first for a signal, and a lost one may have to time out. */
  #reviewOthers(): void {
    this.#reviewFirsts()
    for (const lost of this.#init.waits.lost)
      if (lost.#init.timeoutMs !== NEVER) this.host.review(lost)
  }

  #reviewFirsts(): void {
    for (const name of this.signalNames) {
      const first = this.#init.waits.firstFor(name)
      if (first !== undefined) this.host.review(first)
    }
  }

  /**
   * Probes along the line of a signal until its first wait is certain. The execution probes all
   * lost waits after each decision, so a decision for each of them would take quadratic time.
   */
  async #probeLine(name: string): Promise<WaitStep | undefined> {
    let wait: WaitStep | undefined = this
    while (wait !== undefined) {
      await wait.probe()
      const first = this.#init.waits.firstFor(name)
      if (first === wait) break
      wait.#reviewFirsts()
      wait = first
    }
    return wait
  }

  #hasSignalUpTo(time: number): boolean {
    const { store, unheard } = this.host
    return this.signalNames.some((name) => {
      const signal = unheard.claimable(name) ?? store.history.unusedSignal(name)
      return signal !== undefined && signal.at <= time
    })
  }

  #begin(): StepMove {
    const { timeoutMs } = this.#init
    const started_at = timeoutMs === NEVER ? this.host.store.now() : this.time()
    if (started_at === undefined) return NEEDS_TIME
    if (looksLikeTimestamp(timeoutMs, started_at))
      this.host.deps.adviseOnce('waits for a timestamp', { step: this.name })
    const wake_at = timeoutMs === NEVER ? undefined : started_at + timeoutMs / 1000
    const { kind, names } = this.awaited
    const signal_names = kind === 'signal' ? names.slice(0, RUN_WAIT_NAMES_MAX) : undefined
    return { to: 'record', change: { state: 'waiting', started_at, wake_at, signal_names } }
  }

  #oldestSignal(): PlacedSignal | undefined {
    const { history } = this.host.store
    const { waits } = this.#init
    if (this.isLost && this.#wouldRevive) return undefined
    const signals = this.signalNames
      .flatMap((name) => history.unusedSignal(name) ?? [])
      .filter((signal) => waits.firstFor(signal.name) === this && !this.#leaves(signal))
    return signals.sort((a, b) => a.place - b.place)[0]
  }

  #leaves({ name, place }: PlacedSignal): boolean {
    const left = this.#left?.get(name)
    if (!this.isLost || left === undefined) return false
    if (left.place === place || left.until === undefined) return true
    return this.host.store.history.lastRecord(left.until) === undefined
  }

  async #take(signal: PlacedSignal, started_at: number): Promise<StepChange | undefined> {
    const isFirst = (await this.#probeLine(signal.name)) === this
    const has_lost = this.isLost || undefined
    const takes = isFirst && (!has_lost || (await this.#listensTo(signal)))
    this.#checked = takes ? await this.accept(signal) : undefined
    if (this.#checked === undefined) return void this.#reviewOthers()
    const mayHaveLost = this.#awaitState !== 'awaited' && this.host.unheard.mayHaveLost(this.name)
    const may_have_lost = has_lost ?? (mayHaveLost || undefined)
    return { state: 'completed', started_at, signal: signal.place, may_have_lost, has_lost }
  }

  async #listensTo(signal: PlacedSignal): Promise<boolean> {
    // A dry run does not enter steps, so it cannot tell what follows an inner wait.
    const isInner = (this.inside ?? this.assumedInside) !== undefined
    const listening = isInner ? 'revives' : await this.host.listeningOf(this.name, signal)
    this.#wouldRevive = listening === 'revives'
    if (typeof listening === 'object') {
      this.#left ??= new Map()
      this.#left.set(signal.name, { place: signal.place, until: listening.leavesUntil })
    }
    return listening === 'listens'
  }

  /**
   * A signal that the contract refuses was confirmed all the same, by a sender with another
   * contract or with none. It fails the run and stays unused, so that a retry on a corrected
   * contract gets it. The step is stored before that, so that a fork can begin at it.
   * @throws {WorkflowDefinitionError} If the signal does not fit.
   */
  protected async accept(signal: PlacedSignal): Promise<{ readonly value: unknown } | undefined> {
    try {
      return await this.check(signal)
    } catch (cause) {
      if (!(cause instanceof SchemaError)) throw cause
      this.#mustBegin = this.latest === undefined
      if (this.#mustBegin) return undefined
      const problem = problemText('signal does not fit', this.name, cause.message)
      throw new WorkflowDefinitionError(problem, { cause })
    }
  }

  protected async check({
    name,
    value: stored,
  }: PlacedSignal): Promise<{ readonly value: unknown }> {
    const value = copyValue(stored)
    const { client, workflow } = this.host.deps
    return { value: client.checks ? await client.checks.readSignal(workflow, name, value) : value }
  }

  protected decoded({ value }: PlacedSignal): { readonly value: unknown } {
    const { client, workflow } = this.host.deps
    return { value: client.checks?.decodeFor(workflowQueue(workflow), copyValue(value)) }
  }
}

function seemsAwaited(state: AwaitState): boolean {
  return state === 'awaited' || state === 'raced'
}
