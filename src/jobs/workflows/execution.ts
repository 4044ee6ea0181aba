/**
 * Drives one call of a workflow's function, as an event loop whose events are stored.
 *
 * The function gets one outcome at a time, in the stored order, and the next one only when its
 * reaction to the last is over. A replay therefore finds the same winner in each race, and cancels
 * the same branches. Only when no stored outcome is left does the loop decide on a signal or a
 * deadline, or let a step act. When all open steps have paused, the run is suspended. The function
 * never learns of that: its promises just stay pending.
 */

import { HAS_ASYNC_CONTEXT } from '../../core/base/index.ts'
import { problemText } from '../client/problem-texts.ts'
import type { StepRecord } from '../wire/browser.ts'
import { type AdviceFacts, type AdviceTopic, adviceText } from './advice.ts'
import { Agenda } from './agenda.ts'
import { awaitWorkflow } from './await-probe.ts'
import { Branch, cancellationOf, type Ending, endOf, Group, type GroupInit } from './branches.ts'
import { CodeStep } from './code-step.ts'
import type { ExecutionState, Halt, HandBack, LiveState, RunEnd } from './execution-state.ts'
import type { PlacedRecord } from './history.ts'
import { HistoryFit } from './history-fit.ts'
import { Idling, microtasksDone } from './idling.ts'
import { LastWaits } from './last-waits.ts'
import { NextGeneration } from './next-generation.ts'
import {
  NEVER,
  type OpenStep,
  type RunDeps,
  type StepChange,
  type StepHost,
  type StepMove,
} from './open-step.ts'
import { OpenWaits } from './open-waits.ts'
import { outerAttemptOf } from './outer-attempt.ts'
import type { Reading } from './patch-answers.ts'
import { RunRejections } from './run-rejections.ts'
import type { RunStore } from './run-store.ts'
import { StepNames } from './step-names.ts'
import { type Situation, UnheardSignals } from './unheard-signals.ts'
import { UntracedSteps } from './untraced-steps.ts'
import { WaitStep } from './wait-step.ts'
import { windDown } from './wind-down.ts'
import { storedWorkOf } from './work-fit.ts'
import { isCancellation, WorkflowDefinitionError } from './workflow-errors.ts'

/**
 * With up to this many open steps, the function sees an outcome only once it is stored, so that its
 * next step can begin at once. With more, a write for each outcome would take too long.
 */
const FEW_STEPS = 32
/**
 * A cancelled or dry run ends after this time if its function awaits something other than steps.
 */
const STUCK_MS = 30_000
/** A worker that stops does not wait longer than this for a pause inside a step. */
const INNER_PAUSE_SECONDS_MAX = 5
/** Nothing announces that the worker stops, so a pause inside a step looks for that this often. */
const STOP_CHECK_MS = 1_000

/** How a delivery of a run ends. */
export type Verdict = RunEnd | 'suspended'

export class Execution implements StepHost {
  readonly deps: RunDeps
  readonly store: RunStore
  readonly root = new Branch()
  readonly waits = new OpenWaits<WaitStep>()
  readonly lastWaits: LastWaits
  readonly unheard: UnheardSignals
  /** The driver sets these two, because each takes another call of the function. */
  dependenceOf: Situation['dependenceOf'] = async () => 'independent'
  listeningOf: StepHost['listeningOf'] = async () => 'revives'
  /** The place of the last outcome that the function has received before it ended. */
  lastOutcome: number | undefined
  readonly #agenda = new Agenda()
  readonly #idling: Idling
  readonly #names: StepNames
  readonly #untraced: UntracedSteps | undefined = HAS_ASYNC_CONTEXT
    ? undefined
    : new UntracedSteps(this)
  readonly rejections: RunRejections
  protected readonly fit: HistoryFit
  /** The races and shields that have not settled, oldest first, and whether each is closing. */
  readonly #groups = new Map<Group, boolean>()
  /** The number of records up to the latest outcome that the function has received. */
  #seen = 0
  /** The number of the latest read of which the paused steps know. */
  #readsKnown = 0
  #state: ExecutionState = { is: 'running' }

  constructor(deps: RunDeps, store: RunStore, reading: Reading) {
    this.deps = deps
    this.store = store
    this.lastWaits = new LastWaits(store)
    this.unheard = new UnheardSignals(store, this.waits)
    this.#idling = new Idling(deps, store)
    this.#names = new StepNames(store.history, this.#untraced)
    this.rejections = new RunRejections(deps, store.message.messageId)
    this.fit = new HistoryFit(deps, store, reading)
    this.fit.catchUp(this.#names)
    store.onChange = this.#storeChanged
  }

  get hasHalted(): boolean {
    return this.#live === undefined
  }

  /** Whether an earlier execution had already come further than the function is now. */
  get isReplaying(): boolean {
    return this.#seen <= this.store.history.reached
  }

  patched(change: string): boolean {
    const inside = outerAttemptOf(this)?.step.name
    const mayNote = !this.hasHalted && !this.root.isClosed
    return this.fit.patched(change, this.#seen, { mayNote, inside })
  }

  /** Returns what `patched` has answered for a change, if it was asked. */
  givenAnswer(change: string): boolean | undefined {
    return this.fit.answers.given(change)
  }

  /** The other readings of `patched` under which the history might fit this code. */
  alternativePatchAnswers(): Reading[] {
    return this.fit.work.withDoubtfulWork(this.fit.answers.alternativePatchAnswers())
  }

  start(work: () => unknown): void {
    this.rejections.runFunction(() => {
      awaitWorkflow(work).then(
        (result) => this.#end({ result }),
        (error: unknown) => this.#end({ error }),
      )
    })
  }

  /** Returns the step's promise. It stays pending if the step cannot begin. */
  begin(step: OpenStep): Promise<unknown> {
    if (step.branch.isClosed) return this.#refused(step.branch)
    this.unheard.stepBegins()
    const earlier = this.#names.earlier(step)
    if (earlier !== undefined && this.#agenda.has(earlier)) return earlier.askAgain(step.outer)
    const problem = this.#names.take(step, earlier)
    if (problem !== undefined) {
      this.halt(problem)
      return this.#refused(step.branch)
    }
    step.after = step.latest?.record.after ?? this.#seen
    step.assumedInside = this.#untraced?.outers.begin(step.outcome)
    this.fit.reach(step)
    step.branch.members.add(step)
    this.#agenda.add(step)
    this.#idling.noteActivity()
    const promise = step.open()
    if (step instanceof CodeStep && step.latest === undefined) this.#startAtOnce(step)
    return promise
  }

  beginGroup(init: Omit<GroupInit, 'onClosing'>): Promise<unknown> {
    if (init.parent.isClosed) return this.#refused(init.parent)
    const group = new Group({ ...init, onClosing: () => this.#closing(group) })
    this.#groups.set(group, false)
    return this.#untraced?.guard(group.start()) ?? group.start()
  }

  /** Fails the run with a `WorkflowDefinitionError`, which the function cannot catch. */
  halt(problem: string): void {
    this.#haltWith({ error: new WorkflowDefinitionError(problem) })
    this.#idling.noteActivity()
  }

  review(step: OpenStep): void {
    this.#agenda.review(step)
  }

  reconsider(step: OpenStep): void {
    this.#agenda.review(step)
    this.#idling.noteActivity()
  }

  /**
   * Runs until the run has ended or is suspended. After a suspension it can be called again, once
   * the store has been continued.
   * @throws The error that keeps this worker from going on.
   */
  async proceed(): Promise<Verdict | HandBack> {
    const agenda = this.#agenda
    this.#idling.begin()
    this.fit.catchUp(this.#names)
    this.#storeChanged()
    agenda.reviewAll()
    try {
      for (;;) {
        await this.#react()
        if (this.hasHalted) break
        if ((await this.#advance()) || this.hasHalted) continue
        const state = this.#state
        if (state.is === 'ending' && agenda.size === 0 && this.#groups.size === 0)
          return await this.#verdictAfter(state)
        const limitMs = Math.min(this.#haltIfStuck(), this.#haltIfStopping(), this.waits.probeMs)
        if (this.hasHalted || !(await this.#idling.wait(agenda, limitMs))) continue
        this.fit.warnOfReplacedStep(false)
        return 'suspended'
      }
    } catch (error) {
      this.#stopFor(error)
    }
    return this.#windDown()
  }

  /**
   * Gives the function the stored outcomes and nothing else. Returns its ending, if it has one.
   * @param mustGoOn Whether an idle function is known to go on, so that it must be awaiting I/O.
   */
  protected async replayOutcomes(mustGoOn: () => boolean): Promise<Ending | undefined> {
    this.#idling.begin()
    for (;;) {
      await this.#react()
      if (this.hasHalted) return undefined
      if (this.#settleGroup() || this.#cancelIfDue()) continue
      const leftMs = STUCK_MS - this.#idling.idleMs
      if (this.#agenda.nextOutcome !== undefined) await this.#release()
      else if (this.#state.is === 'running' && leftMs > 0 && mustGoOn())
        await this.#idling.changed(leftMs)
      else break
    }
    return this.#state.is === 'ending' ? this.#state.ending : undefined
  }

  /** A replay overrides this and the next method, so that no step acts. */
  protected moveOf(step: OpenStep): StepMove {
    return step.nextMove(step.latest?.record)
  }

  resultOf(step: OpenStep, record: StepRecord): unknown {
    return step.resultOf(record)
  }

  /** It is set if the function has returned, and has not been cancelled. */
  get ending(): Situation['ending'] {
    const state = this.#state
    const hasReturned = state.is === 'ending' && state.cancelReason === undefined
    if (!hasReturned || !('result' in state.ending)) return undefined
    return state.ending.result instanceof NextGeneration ? 'continues' : 'completes'
  }

  get #live(): LiveState | undefined {
    const state = this.#state
    return state.is === 'running' || state.is === 'ending' ? state : undefined
  }

  /** Resolves when the function has nothing left to do. */
  async #react(): Promise<void> {
    await microtasksDone()
    const probing = this.waits.probe()
    if (probing !== undefined) await probing
  }

  /** Does the next thing that needs no waiting. Returns false if there is none. */
  async #advance(): Promise<boolean> {
    const agenda = this.#agenda
    const { store } = this
    if (this.#settleGroup()) return true
    this.unheard.endReaction()
    if (this.#cancelIfDue()) return true
    const outcome = agenda.nextOutcome
    if (outcome !== undefined && (!outcome.awaitsStorage || outcome.place < store.storedLength))
      return this.#release()
    if (this.#readsKnown !== store.readsEnded) agenda.reviewPaused()
    this.#readsKnown = store.readsEnded
    // No step moves between the request for a cancellation and its record.
    if (outcome !== undefined && this.#isCancelRequested) return false
    if (this.fit.needsCheck) {
      // Only a function that has received all outcomes has come to all the steps that it has.
      if (outcome !== undefined) return false
      if (!this.#admitSteps()) return true
    }
    this.#planMoves()
    if (agenda.nextOutcome !== outcome) return true
    if (outcome === undefined && this.unheard.hasDoubts && (await this.#checkDoubts())) return true
    if (outcome === undefined && (await this.#decide())) return true
    if (outcome === undefined || !this.unheard.isUndecided) this.#startActs()
    // The store may have changed while this method was waiting.
    return agenda.unreviewed.size > 0
  }

  #settleGroup(): boolean {
    let newest: Group | undefined
    for (const [group, isClosing] of this.#groups) {
      if (isClosing && group.cancelLeftWaits()) return true
      if (isClosing && group.isOver) newest = group
    }
    if (newest === undefined) return this.root.cancelLeftWaits()
    this.#groups.delete(newest)
    newest.settle()
    return true
  }

  get #isCancelRequested(): boolean {
    const state = this.#state
    const isUntold = state.is === 'running' && state.cancelReason === undefined
    return isUntold && this.store.history.cancelRequest !== undefined
  }

  /** Tells the function of its cancellation, at the place in the history where that is noted. */
  #cancelIfDue(): boolean {
    const { history } = this.store
    const state = this.#live
    if (state === undefined || state.cancelReason !== undefined) return false
    const noted = history.note('cancellation')
    if (noted === undefined && !this.#isCancelRequested) return false
    const reason = String(noted?.record.result ?? history.cancelRequest?.reason)
    const isNext =
      (this.#agenda.nextOutcome?.place ?? history.length) >=
      (noted?.record.before ?? noted?.place ?? history.length)
    // A function with nothing open awaits something else, and learns of it at its next step.
    if (!isNext || (this.root.members.size === 0 && state.is === 'running')) return false
    // The code for which the run is meant may have a cleanup, even if this code has none.
    if (this.fit.needsCheck && noted === undefined && this.#haltIfUnfit()) return true
    const signal = history.cancelRequest?.place
    this.#see(noted ?? this.store.note('cancellation', { result: reason, signal }))
    this.#state = { ...state, cancelReason: reason }
    this.root.cancel(cancellationOf(`the run was cancelled: ${reason}`))
    const missed = noted === undefined ? this.fit.nextStored : undefined
    if (missed !== undefined) this.#warn('cancelled before a stored step', { stored: missed })
    return true
  }

  async #release(): Promise<true> {
    const agenda = this.#agenda
    const outcome = agenda.takeOutcome()
    const { step } = outcome
    this.unheard.beginReaction(step, outcome.record)
    if (await this.#settle(step, outcome)) this.#close(step)
    else agenda.review(step)
    return true
  }

  #settle(step: OpenStep, outcome: PlacedRecord): Promise<boolean> {
    // The function may react before the promise of `settle` resolves.
    this.#see(outcome)
    if (this.#state.is === 'running') this.lastOutcome = outcome.place
    step.branch.members.delete(step)
    return step.settle(outcome).then((isSettled) => {
      if (!isSettled) step.branch.members.add(step)
      return isSettled
    })
  }

  #see({ place }: PlacedRecord): void {
    this.#seen = Math.max(this.#seen, place + 1)
    this.#idling.noteActivity()
  }

  #close(step: OpenStep): void {
    this.#agenda.remove(step)
    step.branch.members.delete(step)
    step.close()
    if (step instanceof WaitStep) this.lastWaits.closed(step)
    const aborting = step.cancellation?.steps
    if (aborting?.delete(step) && aborting.size === 0) this.#agenda.reviewPaused()
  }

  /** A cleanup does not begin beside the work that it is meant to undo. */
  #nextMoveOf(step: OpenStep): StepMove {
    const mustWait = step.cancellation === undefined && step.branch.isAborting
    if (mustWait) step.isDeferred = true
    else if (step.isDeferred) step.release()
    return mustWait ? { to: 'pause', until: NEVER } : this.moveOf(step)
  }

  #planMoves(): void {
    const agenda = this.#agenda
    for (const step of agenda.unreviewed) {
      agenda.unreviewed.delete(step)
      const move = this.#nextMoveOf(step)
      switch (move.to) {
        case 'record':
          this.#record(step, move.change)
          break
        case 'act':
          agenda.planned.set(step, { move, storedLength: this.store.history.length })
          break
        case 'decide':
          agenda.addDue(step, move)
          break
        case 'pause':
          agenda.pause(step, move)
          break
        default:
          move satisfies never
      }
    }
  }

  /**
   * Halts if the run would go on without a signal that its function has not heard. Returns whether
   * the loop must look again before it decides anything.
   */
  async #checkDoubts(): Promise<boolean> {
    const agenda = this.#agenda
    const state = this.#state
    const { history } = this.store
    const [{ begun }, { signalCount }] = [agenda, history]
    const problem = await this.unheard.problem({
      ending: this.ending,
      due: agenda.nextDue,
      progress: 2 * begun - agenda.size,
      dependenceOf: this.dependenceOf,
    })
    if (problem !== undefined) this.halt(problem)
    const hasNews = signalCount !== history.signalCount || agenda.nextOutcome !== undefined
    return hasNews || state !== this.#state || begun !== agenda.begun
  }

  /** Decides on the earliest signal or deadline. Returns false if none has come. */
  async #decide(): Promise<boolean> {
    const due = this.#agenda.takeDue()
    if (due === undefined) return false
    const { at, step } = due
    // Another step may have taken the signal meanwhile.
    const move = this.moveOf(step)
    const change = move.to === 'decide' && move.at === at ? await move.decide() : undefined
    // An outcome that has come during the decision may cancel the step.
    this.#record(step, this.#agenda.nextOutcome === undefined ? change : undefined)
    return true
  }

  #mayBeInsideAttempt(step: OpenStep): boolean {
    return this.#untraced?.mayBeInsideAttempt(step) ?? step.isInsideAttempt
  }

  /** A worker that stops lets its running steps finish, and they may need their inner steps. */
  #mayAct(step: OpenStep): boolean {
    const isStopping = this.store.message.isConsumerStopping && !this.#mayBeInsideAttempt(step)
    return !isStopping && !this.#isCancelRequested && !this.hasHalted
  }

  /**
   * As in one process, the work of a step begins before the function goes on and changes the
   * variables that it reads. This skips the loop, which would first have given the function all
   * stored outcomes. So the step is left to the loop wherever it may not be wanted after all.
   */
  #startAtOnce(step: CodeStep): void {
    const { store } = this
    const { history } = store
    // Between deliveries, and once its delivery may be over, the worker has no right to the run.
    if (!this.#idling.isRunning || !this.#mayAct(step) || !store.isCurrent) return
    // Another branch may win in this very reaction, or by an outcome that is already stored.
    if (step.branch.isInRace) return
    // The run may be about to fail for a signal that its function has not heard.
    if (this.unheard.isUndecided) return
    // It is not known yet whether this code may continue the run.
    if (this.fit.needsCheck) return
    // After a crash, a replay must come to this step again. It does so only if the outcomes and the
    // notes that have led here are stored.
    if (store.storedLength < Math.max(this.#seen, history.notedLength)) return
    // A stored outcome that the function has yet to receive may end the step's branch, or may be
    // followed by the stored cancellation.
    const mayBeCancelled = step.branch !== this.root || history.note('cancellation') !== undefined
    if (mayBeCancelled && (this.isReplaying || this.#agenda.nextOutcome !== undefined)) return
    const move = this.#nextMoveOf(step)
    if (move.to !== 'act') return
    this.#agenda.unreviewed.delete(step)
    void this.#act(step, move.act)
  }

  #startActs(): void {
    const { planned } = this.#agenda
    const { store } = this
    for (const [step, { move, storedLength }] of planned) {
      if (storedLength > store.storedLength) return
      if (!this.#mayAct(step)) continue
      if (!store.isCurrent) return void store.read()
      planned.delete(step)
      void this.#act(step, move.act)
    }
  }

  /** Never rejects. */
  async #act(step: OpenStep, act: () => Promise<StepChange | undefined>): Promise<void> {
    this.#agenda.acting.add(step)
    if (this.waits.lost.size > 0) for (const wait of this.waits.lost) wait.adviseOfLeftSignal()
    const noteEnd = this.#untraced?.noteAct(step)
    try {
      const outers = step.kind === 'step' ? this.#untraced?.outers : undefined
      const change = await (outers?.attempt(step, act) ?? act()).finally(() => {
        this.#agenda.acting.delete(step)
        noteEnd?.()
      })
      this.#record(step, change, true)
    } catch (error) {
      this.#stopFor(error)
    }
    this.#idling.wake()
  }

  #record(step: OpenStep, change: StepChange | undefined, isOfAct = false): void {
    if (this.#state.is === 'over') return
    const { after, inside, kind, name, unasked } = step
    const is_inserted = step.isInserted || undefined
    if (change) change = { ...change, ...storedWorkOf(step), ...step.marks }
    if (change && step.assumedInside !== undefined)
      change = { ...change, assumed_inside: step.assumedInside }
    if (isOfAct) this.unheard.noteReaction()
    const heard = change && this.unheard.takeHeard()
    if (change && heard) change = { ...change, heard }
    const branches = step.branch.path
    const placed =
      change &&
      this.store.append({ ...change, name, kind, after, is_inserted, unasked, inside, branches })
    if (placed !== undefined && step.latest !== placed)
      this.halt(problemText('record is lost', name))
    this.#agenda.review(step, isOfAct || this.#agenda.size <= FEW_STEPS)
  }

  #stopFor(error: unknown): void {
    if (error instanceof WorkflowDefinitionError) this.#haltWith({ error })
    else this.store.fail(error)
  }

  readonly #storeChanged = (): void => {
    if (this.store.failure !== undefined) this.#haltWith(this.store.failure)
    this.#idling.wake()
  }

  /** Only the first halt counts. */
  #haltWith(halt: Halt): true {
    if (!this.hasHalted) this.#state = { is: 'halting', halt }
    return true
  }

  /** Returns false, and halts, if this code must not continue the run. */
  #admitSteps(): boolean {
    const agenda = this.#agenda
    // A function with nothing open awaits something else, and may still come to its steps.
    if ((agenda.size > 0 || this.#state.is === 'ending') && this.#haltIfUnfit()) return false
    for (const step of agenda.unreviewed) if (step.latest === undefined) this.fit.mark(step)
    return true
  }

  #haltIfUnfit(): boolean {
    const misfit = this.fit.misfit(this.#agenda.steps)
    if (misfit !== undefined) return this.#haltWith({ handBack: misfit })
    this.fit.confirm()
    return false
  }

  /**
   * Ends a cancelled run whose function has no step that could tell it so, or that it could clean
   * up with. Returns after how many milliseconds to ask again.
   */
  #haltIfStuck(): number {
    const cancelled = this.#live?.cancelReason ?? this.store.history.cancelRequest?.reason
    if (cancelled === undefined || this.#agenda.size > 0) return NEVER
    const leftMs = STUCK_MS - this.#idling.idleMs
    if (leftMs > 0 || (this.fit.needsCheck && this.#haltIfUnfit())) return leftMs
    this.#warn('cancelled while stuck', { seconds: STUCK_MS / 1000 })
    this.#haltWith({ cancelled })
    return 0
  }

  /**
   * A run cannot be suspended inside a step. So if the worker stops while the running steps only
   * wait for inner steps that pause, they are aborted, and another worker repeats them. Returns
   * after how many milliseconds to ask again.
   */
  #haltIfStopping(): number {
    const agenda = this.#agenda
    if (agenda.acting.size === 0 || !this.#names.hasInnerSteps) return NEVER
    const waiting = new Set<OpenStep>()
    for (const paused of agenda.pausedSteps)
      for (let { outer } = paused; outer !== undefined; outer = outer.step.outer) {
        // A deferred step waits for its cancelled outer step, which ends within its grace.
        if (!paused.isDeferred || outer.step.cancellation === undefined) waiting.add(outer.step)
      }
    if (![...agenda.acting].every((step) => waiting.has(step))) return NEVER
    const isLong = agenda.pausedUntil - this.store.now() > INNER_PAUSE_SECONDS_MAX
    if (isLong && this.store.message.isConsumerStopping) this.#haltWith({ handBack: 'stopping' })
    return STOP_CHECK_MS
  }

  async #windDown(): Promise<Halt> {
    const { halt } = this.#state as Extract<ExecutionState, { readonly is: 'halting' }>
    this.root.isClosed = true
    await windDown(this, halt, this.#agenda.acting, this.#idling)
    this.#untraced?.abandon(this.#agenda.steps, ENDED.error)
    this.#state = { is: 'over' }
    this.#idling.finish()
    this.rejections.cutOff()
    await this.store.flush()
    // What is a mistake in this code may be none in the code for which the run is meant.
    const misfit = 'error' in halt && this.fit.needsCheck ? this.fit.misfit([]) : undefined
    return misfit === undefined ? halt : { handBack: misfit }
  }

  #end(ending: Ending): void {
    const { root } = this
    if (this.#state.is !== 'running') return
    this.#state = { ...this.#state, is: 'ending', ending }
    root.hasEnded = true
    this.unheard.noteReaction()
    this.#idling.noteActivity()
    if (root.members.size > 0) root.cancel(endOf('the run'))
    else root.cancellation ??= ENDED
  }

  /** An error outranks a cancellation, because it may mean that the cleanup is not complete. */
  async #verdictAfter({
    cancelReason: cancelled,
    ending,
  }: LiveState & { readonly is: 'ending' }): Promise<RunEnd> {
    this.#idling.finish()
    await this.#idling.nextTurn()
    this.root.isClosed = true
    this.#state = { is: 'over' }
    this.fit.warnOfReplacedStep(cancelled === undefined && 'result' in ending)
    const unhandled = this.rejections.conclude()
    if ('error' in ending && !(cancelled !== undefined && isCancellation(ending.error)))
      return ending
    for (const error of unhandled) return { error }
    return cancelled === undefined ? ending : { cancelled }
  }

  #warn(topic: AdviceTopic, facts: AdviceFacts): void {
    const run = this.store.message.messageId
    this.deps.env.log.scope('client.api').warn(adviceText(topic, { run, ...facts }))
  }

  #closing(group: Group): void {
    this.#groups.set(group, true)
    this.#idling.noteActivity()
  }

  /**
   * Nothing begins after the run has ended. The work of a step, and code in another closed branch,
   * get an error.
   */
  #refused({ cancellation, isClosed }: Branch): Promise<never> {
    const { promise, reject } = Promise.withResolvers<never>()
    promise.catch(() => {})
    if (this.root.isClosed && !this.hasHalted) outerAttemptOf(this)?.running.abort(ENDED.error)
    if (this.root.isClosed) this.#untraced?.afterGrace(() => reject(ENDED.error))
    if (!isClosed || this.root.isClosed) return promise
    reject(cancellation?.error)
    this.deps.adviseOnce('late branch', { run: this.store.message.messageId })
    return promise
  }
}

/** Most runs end with nothing open, and an error of their own would cost a stack trace each. */
const ENDED = endOf('the run')
