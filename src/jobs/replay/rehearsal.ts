/**
 * One call of a workflow's function on an exported run. The function first gets what the history
 * has. Whenever it then waits, the rehearsal assumes that something happens, in two stages:
 *
 * 1. While stored steps are ahead, new steps complete. That tells an inserted step, after which the
 *    function comes to the stored one, from a renamed step, after which it never does.
 * 2. At the end of an open run's history, the things happen that the run waits for. A mistake is
 *    often behind the wait in which the run is suspended.
 *
 * The results of assumed steps are unknown, so the function gets a placeholder.
 */

import { createRealEnv, type Env, realClock, silentLog } from '../../core/base/index.ts'
import { CHECKS_OWN_PAYLOAD } from '../../core/client/contract/own-payload.ts'
import { REQUEST_SIGNAL_PREFIX } from '../wire/index.ts'
import type { AdviceFacts, AdviceTopic } from '../workflows/advice.ts'
import type { OpenStep } from '../workflows/open-step.ts'
import { PoisonRunDetector } from '../workflows/poison-run-detector.ts'
import { RejectionLease } from '../workflows/rejection-lease.ts'
import { RunDriver } from '../workflows/run-driver.ts'
import { WaitStep } from '../workflows/wait-step.ts'
import { ExportedQueue, type LastRequest } from './exported-queue.ts'
import { createPlaceholder } from './placeholder.ts'
import { type AskedStep, ReplayExecution } from './replay-execution.ts'
import { isOpen, type RunExport } from './run-export.ts'
import { StoredReads } from './stored-reads.ts'
import type { DefinedWorkflow } from './workflow-code.ts'

export interface Plan {
  /**
   * What a new step gets while stored steps are ahead. With `lent`, it is the result of the stored
   * step in whose place it stands. With `at once`, the step also outruns the stored outcomes of
   * other branches, which could otherwise win a race against it.
   */
  readonly newSteps: 'placeholder' | 'lent' | 'nothing' | 'true' | 'at once'
  /** Which of the events that the run waits for happens first. See {@link Rehearsal.events}. */
  readonly firstEvent: number
  /** When the run is cancelled: before any new step, or once it has come to all stored ones. */
  readonly cancels?: 'at once' | 'later' | undefined
  /** Whether the steps after the end of the history return false. Signals stay placeholders. */
  readonly isNegative?: boolean | undefined
  readonly watchesReads?: boolean | undefined
  /** For how long the function may await something that is not a step. */
  readonly patienceMs: number
}

export type RehearsalEnding =
  /** The result is left out if it may contain a placeholder. */
  | { readonly is: 'returns'; readonly json: string | undefined }
  | { readonly is: 'throws'; readonly error: unknown }
  | { readonly is: LastRequest | 'stuck' }

interface Event {
  /** It follows "once", as in "once step 'ship' has ended". */
  readonly words: string
  happen(): void
}

interface BranchError {
  /** What had been assumed when the branch threw. */
  readonly guesses: Pick<Rehearsal, 'assumed' | 'assumption' | 'unknown'>
  /** The number of assumed steps at the time when a race or shield last passed the error on. */
  assumedCount?: number | undefined
}

/** The rounds of events after the end of the history. */
const ROUNDS_MAX = 4
/** Each of the events that could come first costs a rehearsal. A timer is always among them. */
const FIRST_EVENTS_MAX = 4
/** A loop may have an inserted step before each stored one, so the limit grows with the history. */
const NEW_STEPS_MIN = 50
/** A loop that follows a placeholder, as in `while (node) node = node.parent`, never ends. */
const USES_MAX = 100_000
/** Patience is counted in ticks, so that it does not run out at a breakpoint. */
const TICK_MS = 50

/**
 * The clock stands still, because the engine would otherwise distrust its reads at a breakpoint.
 */
const ENV: Env = {
  ...createRealEnv({ log: silentLog }),
  clock: { ...realClock, monotonic: () => 0 },
}

export class Rehearsal {
  readonly #run: RunExport
  readonly #workflow: DefinedWorkflow
  readonly #plan: Plan
  readonly #queue: ExportedQueue
  readonly #placeholder = createPlaceholder(() => this.#noteUse())
  #usesLeft = USES_MAX
  #newStepsLeft: number
  #rounds = 0
  #mustCancel: boolean
  #hasLingered = false
  readonly #branchErrors = new Map<unknown, BranchError>()
  readonly reads: StoredReads | undefined
  /** It is undefined if the contract has refused the input. */
  execution: ReplayExecution | undefined
  ending: RehearsalEnding = { is: 'waits' }
  /** Whether the function has got a value that the history does not have, and has looked at it. */
  unknown: 'none' | 'given' | 'used' = 'none'
  /** The steps whose results were assumed. */
  assumed: string[] = []
  /** The first event that was assumed before the function ended. */
  assumption: string | undefined
  /**
   * The steps that were open at the end of the history, and how many had been asked for by then.
   */
  frontier: { readonly open: readonly AskedStep[]; readonly count: number } | undefined
  /** The first new step that has kept the function from its stored steps. */
  inserted: AskedStep | undefined
  /** The number of events that could have come first. */
  events = 0
  /** The warnings that a worker would have logged. */
  readonly advice = new Map<AdviceTopic, AdviceFacts>()

  constructor(run: RunExport, workflow: DefinedWorkflow, plan: Plan) {
    this.#run = run
    this.#workflow = workflow
    this.#plan = plan
    this.#newStepsLeft = NEW_STEPS_MIN + 2 * run.records.length
    this.#mustCancel = plan.cancels === 'later'
    this.reads = plan.watchesReads ? new StoredReads() : undefined
    this.#queue = new ExportedQueue(run)
    this.#queue.onPause = (wakeAt) => this.#goOn(wakeAt)
    // A stored run may have completed although its cancellation had been accepted.
    if (plan.cancels !== undefined || run.state === 'completed') this.#queue.hideCancellation()
    if (plan.cancels === 'at once') this.#queue.cancel()
  }

  /** The steps that the function has asked for, in that order. */
  get asked(): AskedStep[] {
    return [...(this.execution?.asked.values() ?? [])]
  }

  /** Never rejects. */
  async perform(): Promise<this> {
    const message = this.#queue.delivery(ENV)
    const stuck = Promise.withResolvers<RehearsalEnding>()
    let [ticks, askedBefore] = [0, 0]
    const stopTicking = ENV.timers.every(TICK_MS, () => {
      const asked = this.execution?.asked.size ?? 0
      ticks = asked === askedBefore ? ticks + 1 : 0
      askedBefore = asked
      if (ticks * TICK_MS > this.#plan.patienceMs) stuck.resolve({ is: 'stuck' })
    })
    const rejectionLease = new RejectionLease(ENV)
    const driver = this.#createDriver(rejectionLease)
    const drive = () => driver.handle(message)
    // The contract strips and encodes the result, as it does in a worker.
    const [handle] = this.#workflow.checks?.consuming(message.queue, drive, CHECKS_OWN_PAYLOAD) ?? [
      drive,
    ]
    const handling = Promise.resolve(handle(message))
      .then((result): RehearsalEnding => {
        const { lastRequest } = this.#queue
        if (lastRequest !== undefined) return { is: lastRequest }
        if (this.unknown !== 'none') return { is: 'returns', json: undefined }
        return { is: 'returns', json: message.encoded(result ?? null).text }
      })
      .catch((error: unknown): RehearsalEnding => ({ is: 'throws', error }))
    this.ending = await Promise.race([handling, stuck.promise])
    if (this.ending.is === 'throws') Object.assign(this, this.#uncaught(this.ending.error)?.guesses)
    stopTicking()
    message.abort(new Error('the replay is over'))
    // The runtime reports the rejections that the abort causes after this turn.
    ENV.timers.after(0, rejectionLease.close)
    return this
  }

  #createDriver(rejectionLease: RejectionLease): RunDriver {
    const { checks, define, options } = this.#workflow
    const refuse = () => Promise.reject(new Error('a replay sends no request'))
    const requests = { callFunction: refuse, callWith: refuse, submit: refuse }
    const { reads } = this
    const watching: typeof define = (run, input) => define(run, reads?.watch(input, undefined))
    return new RunDriver(
      {
        env: ENV,
        workflow: this.#run.workflow,
        client: { ...requests, checks },
        poisonRuns: new PoisonRunDetector(ENV),
        rejectionLease,
        report() {},
        adviseOnce: (topic, facts = {}) => void this.advice.set(topic, facts),
        createExecution: (deps, store, reading) => {
          this.execution = new ReplayExecution(deps, store, reading, reads)
          this.execution.onGroupError = (error, from) => this.#noteGroupError(error, from)
          if (this.#plan.newSteps === 'at once') this.execution.skip = (step) => this.#skip(step)
          return this.execution
        },
      },
      reads === undefined ? define : watching,
      options,
    )
  }

  /** Makes something happen for a function that waits. Resolves with false to end the rehearsal. */
  async #goOn(wakeAt: number | null): Promise<boolean> {
    const execution = this.execution as ReplayExecution
    if (wakeAt !== null && wakeAt <= this.#queue.now) return true
    const { hasStepsAhead, open } = execution
    if (hasStepsAhead && (await this.#linger(execution))) return true
    const isCancelled = execution.root.cancellation !== undefined
    // A function that has ended or is cleaning up waits only for steps that end by themselves.
    const passed = open
      .filter(({ step, stored }) =>
        isCancelled ? step.kind !== 'wait' : stored === undefined && hasStepsAhead,
      )
      // An assumed cleanup stays open until the cancelled steps around it have ended.
      .filter((asked) => !execution.isAssumed(asked))
    if (passed.length > 0 && (hasStepsAhead || this.#plan.cancels !== undefined)) {
      if (!isCancelled) this.inserted ??= passed[0]
      for (const asked of passed)
        this.#assume(asked, hasStepsAhead ? this.#plan.newSteps : 'placeholder')
      this.#newStepsLeft -= passed.length
      return this.#newStepsLeft > 0
    }
    if (this.#endLeftSteps(execution)) return true
    if (this.#mustCancel) {
      this.#mustCancel = false
      this.#queue.cancel()
      return true
    }
    this.frontier ??= { open, count: execution.asked.size }
    const looksAhead = isOpen(this.#run) && this.#plan.cancels === undefined
    return looksAhead && this.#rounds++ < ROUNDS_MAX && this.#nextRound(open, wakeAt)
  }

  /**
   * A stored run may have completed without cancelling the jobs that its function has left open.
   * Returns whether there were such steps.
   */
  #endLeftSteps(execution: ReplayExecution): boolean {
    if (this.#run.state !== 'completed') return false
    const left = execution.open.filter(
      (asked) => asked.stored && asked.step.cancellation?.isEnd && !execution.isAssumed(asked),
    )
    for (const asked of left) execution.assume(asked, () => undefined)
    return left.length > 0
  }

  /** The history says that this function goes on by itself, some time after its last step. */
  async #linger({ store }: ReplayExecution): Promise<boolean> {
    const ms = Math.min(store.history.lingerMs, this.#plan.patienceMs / 2)
    if (ms === 0 || this.#hasLingered) return false
    this.#hasLingered = true
    await new Promise<void>((resolve) => ENV.timers.after(ms, resolve))
    return true
  }

  /** After the first event, all open steps complete together, or else the next timer ends. */
  #nextRound(open: readonly AskedStep[], wakeAt: number | null): boolean {
    const ofSteps = open.map((asked) => this.#eventsOf(asked))
    const timer: Event[] =
      wakeAt === null ? [] : [{ words: 'its timer has ended', happen: () => this.#wake(wakeAt) }]
    const firsts = [...ofSteps.flat().slice(0, FIRST_EVENTS_MAX - timer.length), ...timer]
    const together = ofSteps.flatMap((events) => events.slice(0, 1))
    const { firstEvent } = this.#plan
    if (this.#rounds === 1) this.events = firsts.length
    const later = together.length > 0 ? together : timer
    const events = this.#rounds === 1 ? firsts.slice(firstEvent, firstEvent + 1) : later
    this.#noteAssumption(events[0]?.words)
    for (const event of events) event.happen()
    return events.length > 0
  }

  /** Once the function has ended, no event can change its outcome. */
  #noteAssumption(words: string | undefined): void {
    if (!this.execution?.root.hasEnded) this.assumption ??= words
  }

  /**
   * The error of a branch reaches the function only after the other branches have cleaned up. What
   * is assumed in the meantime cannot be its cause.
   */
  #noteGroupError(error: unknown, from: 'branch' | 'group'): void {
    const { assumed, assumption, unknown } = this
    const known = this.#uncaught(error)
    if (from === 'group') {
      if (known !== undefined) known.assumedCount = assumed.length
    } else if (known !== undefined) known.assumedCount = undefined
    else {
      this.#branchErrors.set(error, { guesses: { assumed: [...assumed], assumption, unknown } })
      this.reads?.noteBranchError(error)
    }
  }

  /** Returns undefined if the code may have caught the error, and has then got assumed results. */
  #uncaught(error: unknown): BranchError | undefined {
    const known = this.#branchErrors.get(error)
    const { length } = this.assumed
    return (known?.assumedCount ?? length) === length ? known : undefined
  }

  #eventsOf(asked: AskedStep): Event[] {
    const { step } = asked
    if (step.kind === 'sleep') return []
    if (!(step instanceof WaitStep))
      return [
        {
          words: `step '${step.name}' has ended`,
          happen: () => this.#assume(asked, 'placeholder'),
        },
      ]
    return step.signalNames.map((name) => ({
      words: name.startsWith(REQUEST_SIGNAL_PREFIX)
        ? `it has got the request '${name.slice(REQUEST_SIGNAL_PREFIX.length)}'`
        : `it has got the signal '${name}'`,
      happen: () => this.#assume(asked, 'placeholder', name),
    }))
  }

  #skip(step: OpenStep): Promise<unknown> | undefined {
    return this.#newStepsLeft-- > 0 ? Promise.resolve(this.#placeholderFor(step)) : undefined
  }

  #placeholderFor(step: OpenStep, signal?: string): unknown {
    if (!(step instanceof WaitStep)) return this.#placeholder
    return step.resultWith(signal ?? (step.signalNames[0] as string), this.#placeholder)
  }

  #wake(at: number): void {
    this.#queue.now = at
  }

  #assume(asked: AskedStep, newSteps: Plan['newSteps'], signal?: string): void {
    const { after, step } = asked
    const ahead = newSteps === 'lent' ? (this.execution?.ahead ?? []) : []
    const lent = ahead.find(
      ({ record }) =>
        record.after === after && record.kind === step.kind && record.state === 'completed',
    )
    this.#noteAssumption(`step '${step.name}' has ended`)
    if (step.kind !== 'sleep') this.assumed.push(step.name)
    this.execution?.assume(asked, () => {
      if (step.kind === 'sleep') return undefined
      // Only a placeholder shows whether the function looks at it.
      this.#noteUnknown(newSteps === 'placeholder' ? 'given' : 'used')
      if (this.#plan.isNegative && step.kind !== 'wait') return false
      if (newSteps === 'nothing') return undefined
      if (newSteps === 'true') return true
      if (lent !== undefined) return step.resultOf(lent.record)
      return this.#placeholderFor(step, signal)
    })
  }

  #noteUse(): void {
    this.#noteUnknown('used')
    if (this.#usesLeft-- <= 0) throw new Error('the replay ends here, because a result is unknown')
  }

  #noteUnknown(level: 'given' | 'used'): void {
    // Branches may clean up after the function has thrown. What they get is no cause of its error.
    if (level === 'given' && this.execution?.root.hasEnded) return
    if (this.unknown !== 'used') this.unknown = level
    if (level === 'used') this.reads?.forget()
  }
}
