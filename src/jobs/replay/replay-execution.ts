/**
 * An execution in which no step acts. A step that would is held, like one that waits. A rehearsal
 * can then assume its outcome, to see what the function does next.
 */

import type { StepRecord } from '../wire/index.ts'
import type { Branch, GroupInit } from '../workflows/branches.ts'
import { Execution } from '../workflows/execution.ts'
import type { PlacedRecord } from '../workflows/history.ts'
import { NEVER, type OpenStep, type RunDeps, type StepMove } from '../workflows/open-step.ts'
import type { Reading } from '../workflows/patch-answers.ts'
import { AnswerStep } from '../workflows/request-step.ts'
import type { RunStore } from '../workflows/run-store.ts'
import { storedWorkOf } from '../workflows/work-fit.ts'
import { captureStack } from './code-lines.ts'
import type { StoredReads } from './stored-reads.ts'

/** A step that the function has asked for. */
export interface AskedStep {
  readonly step: OpenStep
  /** Its latest record in the export. A step without one is new. */
  readonly stored: StepRecord | undefined
  /** The `after` that it would have if the new steps before it took no place in the history. */
  readonly after: number
  /** Whether the function had yet to come to a stored step. */
  readonly isInserted: boolean
  readonly isCleanup: boolean
  /** The stack trace of the call. It is kept only for new and refused steps. */
  readonly call: { readonly stack?: string } | undefined
  /** Whether a worker would have run its code, or submitted its job. */
  wouldAct: boolean
}

export class ReplayExecution extends Execution {
  /** The steps in the order in which the function has asked for them. */
  readonly asked = new Map<OpenStep, AskedStep>()
  /** The step that the engine has refused, which fails the run. */
  refused: AskedStep | undefined
  /** If it returns a promise, the function gets that for a new step that precedes stored ones. */
  skip: ((step: OpenStep) => Promise<unknown> | undefined) | undefined
  /** It is told when a branch throws, and when its race or shield passes the error on. */
  onGroupError: ((error: unknown, from: 'branch' | 'group') => void) | undefined
  readonly #reads: StoredReads | undefined
  readonly #exportedLength: number
  /** The values of the steps whose outcome is assumed. */
  readonly #assumed = new Map<OpenStep, () => unknown>()
  readonly #unsettled = new Set<AskedStep>()
  /** The number of exported records up to the latest one that the function has received. */
  #seenExported = 0
  /**
   * The places at which a stored step has begun that the function has come to, and was inserted.
   */
  readonly #replacedAt = new Set<number>()

  constructor(deps: RunDeps, store: RunStore, reading: Reading, reads: StoredReads | undefined) {
    super(deps, store, reading)
    this.#reads = reads
    this.#exportedLength = store.storedLength
  }

  /** The stored steps that the function has not asked for, in the order of the history. */
  get unreached(): PlacedRecord[] {
    return this.fit.unreached.all().sort((a, b) => a.place - b.place)
  }

  /**
   * Those of them that the function has not passed yet. A step that an earlier deploy has removed
   * does not count, if the run has already gone on without it.
   */
  get ahead(): PlacedRecord[] {
    return this.unreached.filter(
      (placed) => this.fit.unreached.isAhead(placed) && !this.#replacedAt.has(placed.record.after),
    )
  }

  /** Whether a step has completed in the replay that had not completed in the history. */
  get hasNewOutcome(): boolean {
    return this.asked
      .keys()
      .some(
        ({ latest }) =>
          latest?.record.state === 'completed' && latest.place >= this.#exportedLength,
      )
  }

  get hasStepsAhead(): boolean {
    const hasAny = this.fit.nextStored !== undefined
    return hasAny && (this.#replacedAt.size === 0 || this.ahead.length > 0)
  }

  /** The steps that wait or are held. */
  get open(): AskedStep[] {
    return [...this.#unsettled].filter(
      ({ step }) => (step.latest?.record.state ?? 'waiting') === 'waiting',
    )
  }

  override begin(step: OpenStep): Promise<unknown> {
    if (this.hasHalted || step.branch.isClosed) return super.begin(step)
    const stored = this.store.history.lastRecord(step.name)
    const skipped = stored === undefined && this.fit.nextStored ? this.skip?.(step) : undefined
    if (skipped !== undefined) return skipped
    const settled = () => this.#noteSettled(step)
    step.outcome.then(settled, settled)
    const promise = super.begin(step)
    if (stored?.is_inserted) this.#replacedAt.add(stored.after)
    const asked: AskedStep = {
      step,
      stored,
      after: step.after > this.#exportedLength ? this.#seenExported : step.after,
      isInserted: stored === undefined && step.isInserted,
      isCleanup: step.branch.isCleaningUp,
      call: stored === undefined || this.hasHalted ? captureStack() : undefined,
      wouldAct: false,
    }
    if (this.hasHalted) this.refused = asked
    else this.#unsettled.add(asked)
    if (!this.hasHalted) this.asked.set(step, asked)
    return promise
  }

  override beginGroup(init: Omit<GroupInit, 'onClosing'>): Promise<unknown> {
    const defines = init.defines.map(([name, define]) => {
      const watched = (branch: Branch): unknown => {
        const result = define(branch)
        if (result instanceof Promise) result.catch((error) => this.onGroupError?.(error, 'branch'))
        return result
      }
      return [name, watched] as const
    })
    const outcome = super.beginGroup({ ...init, defines })
    outcome.catch((error) => this.onGroupError?.(error, 'group'))
    return outcome
  }

  /**
   * Lets a step complete.
   * @param value It is called when the function is about to get the value.
   */
  assume({ step }: AskedStep, value: () => unknown): void {
    this.#assumed.set(step, value)
    this.review(step)
  }

  isAssumed({ step }: AskedStep): boolean {
    return this.#assumed.has(step)
  }

  fingerprintOf({ step }: AskedStep): string | undefined {
    return storedWorkOf(step)?.work
  }

  protected override moveOf(step: OpenStep): StepMove {
    if (this.#assumed.has(step))
      return { to: 'record', change: { state: 'completed', started_at: this.store.now() } }
    // The answer to a request may contain a placeholder, which cannot be stored.
    const isGuess = step instanceof AnswerStep && this.#assumed.size > 0
    if (isGuess && step.cancellation === undefined) return { to: 'pause', until: NEVER }
    const move = super.moveOf(step)
    if (move.to !== 'act') return move
    const asked = this.asked.get(step)
    if (asked !== undefined) asked.wouldAct = true
    return { to: 'pause', until: NEVER }
  }

  override resultOf(step: OpenStep, record: StepRecord): unknown {
    const assumed = this.#assumed.get(step)
    if (assumed !== undefined) return assumed()
    const value = super.resultOf(step, record)
    const reads = this.#reads
    if (reads === undefined) return value
    return value instanceof Promise
      ? value.then((settled) => reads.watch(settled, step.name))
      : reads.watch(value, step.name)
  }

  #noteSettled(step: OpenStep): void {
    const asked = this.asked.get(step)
    if (asked === undefined) return
    this.#unsettled.delete(asked)
    // A function that has thrown still waits for its open steps. Its last read may be the cause.
    if (!this.root.hasEnded) this.#reads?.endReaction(this.#seenExported)
    const place = step.latest?.place ?? this.#exportedLength
    // What follows the assumed end of a stored step is beyond the history, and replaces no step.
    const isBeyond = asked.stored !== undefined && this.#assumed.has(step)
    const unstored = isBeyond ? this.#exportedLength : asked.after
    const seen = place < this.#exportedLength ? place + 1 : unstored
    this.#seenExported = Math.max(this.#seenExported, seen)
  }
}
