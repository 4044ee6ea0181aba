/**
 * Drives one call of a workflow's function. A step advances from stored record to stored record,
 * and pauses while it waits. When all open steps have paused, the run is suspended. The function
 * never learns of that: its promises just stay pending.
 *
 * The function receives the outcomes of its steps one at a time, in the order in which they were
 * stored. A replay therefore finds the same winner in each `Promise.race`.
 */
import type { Env } from '../../base/index.ts'
import { JOB_STEPS_MAX, type StepKind, type StepRecord } from '../../wire/browser.ts'
import type { History, PlacedRecord } from './history.ts'
import { StepFailedError, WorkflowDefinitionError } from './workflow-errors.ts'

/** A step cannot go on before this time, or before a signal arrives if it wants one. */
export interface Pause {
  readonly pauseUntil: number
  readonly wantsSignal?: boolean
}

export type StepChange = Omit<StepRecord, 'after' | 'at' | 'kind' | 'name'>

/** Takes a step one stage further. It gets the step's latest record, if there is one. */
export type Advance = (
  waiting: StepRecord | undefined,
) => Pause | StepChange | Promise<Pause | StepChange>

export type Ending = { readonly result: unknown } | { readonly error: unknown }

/** A shorter wait keeps its worker, because a suspension would take about as long. */
const SUSPENDED_SECONDS_MIN = 0.1
/** How often a run looks for signals while some of its steps wait and others run. */
const SIGNAL_POLL_SECONDS = 1
const NAME_CHARACTERS_MAX = 255
/** Each replay reads all records of a run. */
export const HISTORY_CHARACTERS_MAX = 32_000_000
/** The function gets this many microtasks to react to an outcome before it gets the next one. */
const REACTION_MICROTASKS = 64

export class Execution {
  readonly #env: Env
  readonly history: History
  readonly #names = new Set<string>()
  /** The number of steps that are running, or being stored. */
  #busy = 0
  readonly #paused = new Map<() => void, Pause>()
  /** The ended steps whose outcomes the function has not received, the earliest one last. */
  readonly #ended: { readonly place: number; readonly release: () => void }[] = []
  /** The number of records up to the latest outcome that the function has received. */
  #seen = 0
  #ending: Ending | undefined
  /** Why this worker cannot go on with the run, which is no fault of the workflow. */
  #interruption: { readonly error: unknown } | undefined
  #isSuspended = false
  #wake: () => void = () => {}

  constructor(env: Env, history: History) {
    this.#env = env
    this.history = history
  }

  /** Whether an earlier execution had already come further than the function is now. */
  get isReplaying(): boolean {
    return this.#seen <= this.history.reached
  }

  start(work: () => unknown): void {
    new Promise((resolve) => resolve(work())).then(
      (result) => this.#end({ result }),
      (error: unknown) => this.#end({ error }),
    )
  }

  /** @param read Turns the last record of a step that has not failed into its value. */
  step<T>(name: string, kind: StepKind, advance: Advance, read: (record: StepRecord) => unknown) {
    const { promise, reject, resolve } = Promise.withResolvers<unknown>()
    // A parallel step may fail before the function awaits it.
    promise.catch(() => {})
    const problem = this.#problemOf(name, kind)
    if (problem !== undefined) this.#end({ error: new WorkflowDefinitionError(problem) })
    else
      void this.#drive(name, kind, advance, (record) => {
        if (record.error !== undefined) return reject(new StepFailedError(name, record.error))
        try {
          resolve(read(record))
        } catch (error) {
          this.#end({ error })
        }
      })
    return promise as Promise<T>
  }

  /**
   * Runs until the function has ended and no step runs, or until the run is suspended. After a
   * suspension it can be called again, once the history has been continued.
   * @throws The error that keeps this worker from going on.
   */
  async proceed(): Promise<Ending | 'suspended'> {
    this.#isSuspended = false
    this.#resumeSteps()
    for (;;) {
      for (let left = REACTION_MICROTASKS; left > 0; left--) await undefined
      if (this.#interruption !== undefined) throw this.#interruption.error
      if (this.#ending !== undefined) {
        if (this.#busy === 0) return this.#finish(this.#ending)
        await this.#changed()
      } else if (!this.#releaseOutcome() && (await this.#wait())) return 'suspended'
    }
  }

  /** Stops the execution for good. Steps that are running are not stored. */
  interrupt(error: unknown): void {
    this.#interruption ??= { error }
    this.#wake()
  }

  async #drive(
    name: string,
    kind: StepKind,
    advance: Advance,
    release: (last: StepRecord) => void,
  ) {
    const { history } = this
    const after = history.latest(name)?.record.after ?? this.#seen
    this.#names.add(name)
    this.#busy++
    try {
      while (this.#ending === undefined && this.#interruption === undefined) {
        const placed = history.latest(name)
        if (placed !== undefined && placed.record.state !== 'waiting')
          return this.#noteEnded(placed, release)
        const isHeld = this.#isSuspended || history.message.isConsumerStopping
        if (!isHeld && history.isStale) {
          await history.confirm()
          continue
        }
        const next = isHeld ? { pauseUntil: 0 } : await advance(placed?.record)
        if ('pauseUntil' in next) await this.#pause(next)
        else await history.save({ ...next, name, kind, after, at: history.now() })
      }
    } catch (error) {
      if (error instanceof WorkflowDefinitionError) this.#end({ error })
      else this.interrupt(error)
    } finally {
      this.#busy--
      this.#wake()
    }
  }

  #noteEnded({ place, record }: PlacedRecord, release: (last: StepRecord) => void): void {
    const at = this.#ended.findLastIndex((other) => other.place > place)
    this.#ended.splice(at + 1, 0, { place, release: () => release(record) })
  }

  #releaseOutcome(): boolean {
    const next = this.#ended.pop()
    if (next === undefined) return false
    this.#seen = Math.max(this.#seen, next.place + 1)
    next.release()
    return true
  }

  #pause(pause: Pause): Promise<void> {
    this.#busy--
    this.#wake()
    return new Promise((resume) => this.#paused.set(resume, pause))
  }

  #resumeSteps(): void {
    this.#busy += this.#paused.size
    for (const resume of this.#paused.keys()) resume()
    this.#paused.clear()
  }

  /** Waits for the next reason to act. Resolves with true if the run has been suspended instead. */
  async #wait(): Promise<boolean> {
    const { history } = this
    const pauses = [...this.#paused.values()]
    const dueAt = Math.min(...pauses.map(({ pauseUntil }) => pauseUntil))
    const wantsSignal = pauses.some((pause) => pause.wantsSignal)
    const isStopping = history.message.isConsumerStopping
    const isLong = isStopping || dueAt - history.now() >= SUSPENDED_SECONDS_MIN
    if (this.#busy === 0 && pauses.length > 0 && isLong) {
      this.#isSuspended = true
      if (await history.suspend(Number.isFinite(dueAt) ? dueAt : null)) return true
      await history.load()
      this.#isSuspended = false
    } else {
      const pollAt = wantsSignal ? history.readAt + SIGNAL_POLL_SECONDS : dueAt
      const leftMs = 1000 * (Math.min(dueAt, pollAt) - history.now())
      if (isStopping || leftMs > 0) return this.#changed(isStopping ? undefined : leftMs)
      if (wantsSignal) await history.load()
    }
    this.#resumeSteps()
    return false
  }

  async #changed(limitMs = Number.POSITIVE_INFINITY): Promise<false> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const { timers } = this.#env
    const cancel = Number.isFinite(limitMs) ? timers.after(Math.ceil(limitMs), resolve) : undefined
    this.#wake = resolve
    await promise
    cancel?.()
    return false
  }

  #end(ending: Ending): void {
    this.#ending ??= ending
    this.#wake()
  }

  /** If the run fails with a step's error after later steps, it notes that a retry is unsafe. */
  async #finish(ending: Ending): Promise<Ending> {
    const { history } = this
    const error = 'error' in ending ? ending.error : undefined
    const cause = error instanceof StepFailedError ? error : (error as Error | undefined)?.cause
    const failed = cause instanceof StepFailedError ? history.latest(cause.step) : undefined
    const later = failed && history.stepAfter(failed)
    if (failed !== undefined && later !== undefined)
      await history.save({ ...failed.record, attempt: undefined, followed_by: later })
    return ending
  }

  #problemOf(name: string, kind: StepKind): string | undefined {
    if (typeof name !== 'string' || name === '' || name.length > NAME_CHARACTERS_MAX)
      return `a step needs a name of 1 to ${NAME_CHARACTERS_MAX} characters before its other arguments: correct the call`
    if (this.#names.has(name))
      return `the run has two steps named '${name}': give each its own name, such as '${name}-2'${kind === 'wait' ? " in the option 'step'" : ''}`
    const stored = this.history.latest(name)?.record.kind
    if (stored !== undefined && !isSameKind(stored, kind))
      return `step '${name}' was stored as a ${stored} and is now a ${kind}: rename the new step`
    const isFull = this.#names.size >= JOB_STEPS_MAX
    if (stored === undefined && (isFull || this.history.characters > HISTORY_CHARACTERS_MAX))
      return `step '${name}' exceeds the limit of ${JOB_STEPS_MAX} steps or ${HISTORY_CHARACTERS_MAX} stored characters for one run: let a step start a new run for the rest`
    return undefined
  }
}

/** A deploy may move the code of a step into a function of the fabric, or back. */
function isSameKind(...kinds: readonly [StepKind, StepKind]): boolean {
  return kinds[0] === kinds[1] || kinds.every((kind) => kind === 'step' || kind === 'call')
}
