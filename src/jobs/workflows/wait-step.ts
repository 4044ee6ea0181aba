/**
 * A step that waits for a signal. The storage stamps both the signal and the deadline, so a signal
 * wins if it arrived in time, however late a worker looks. A later one is kept for the next wait.
 *
 * Of several waits for one signal, the oldest gets it. But a wait that has lost a plain
 * `Promise.race` is still open, and it gives way to any newer one.
 */

import { loggedMessage } from '../../core/base/index.ts'
import { copyValue, SchemaError, workflowQueue } from '../../core/wire/browser.ts'
import { RUN_WAIT_NAMES_MAX, type StepRecord } from '../wire/browser.ts'
import { AwaitProbe } from './await-probe.ts'
import type { PlacedRecord, PlacedSignal } from './history.ts'
import {
  NEVER,
  OpenStep,
  type StepChange,
  type StepInit,
  type StepMove,
  type StepWait,
} from './open-step.ts'
import { looksLikeTimestamp } from './sleep-time.ts'
import { NEEDS_TIME } from './time-steps.ts'

export interface WaitInit {
  /** With a list, the step's value also names the signal. */
  readonly signals: string | readonly string[]
  readonly timeoutMs: number
  /** The open waits of the run for each signal, oldest first. The steps keep it up to date. */
  readonly waits: Map<string, WaitStep[]>
}

export class WaitStep extends OpenStep {
  readonly #init: WaitInit
  readonly signalNames: readonly string[]
  /** It is absent if the step had ended in an earlier execution. */
  #probe: AwaitProbe | undefined
  #wasAwaited = false
  #isAwaited = false
  /** The value of the signal that this execution has chosen, as its schema returned it. */
  #checked: { readonly value: unknown } | undefined

  constructor(init: StepInit, wait: WaitInit) {
    super(init)
    this.#init = wait
    this.signalNames = [...new Set([wait.signals].flat().map((name) => name.toWellFormed()))]
  }

  /** Whether the step has probably used up a signal that was meant for another one. */
  get mayHaveWastedSignal(): boolean {
    const hasRival = this.signalNames.some((name) => this.#init.waits.has(name))
    return this.#checked !== undefined && !this.#isAwaited && (this.#wasAwaited || hasRival)
  }

  override get awaited(): StepWait {
    return { kind: 'signal', names: this.signalNames }
  }

  get isEndless(): boolean {
    return this.#init.timeoutMs === NEVER && this.cancellation === undefined
  }

  override async settle(outcome: PlacedRecord): Promise<boolean> {
    const isSettled = await super.settle(outcome)
    if (!isSettled) this.#line()
    return isSettled
  }

  override open(): Promise<unknown> {
    const state = this.latest?.record.state ?? 'waiting'
    if (state !== 'waiting') return super.open()
    this.#line()
    this.#probe = new AwaitProbe(super.open())
    return this.#probe.promise
  }

  /** Notes whether the function awaits the step. Call it only while the function is idle. */
  async probe(): Promise<void> {
    this.#isAwaited = (await this.#probe?.isAwaited()) ?? true
    this.#wasAwaited ||= this.#isAwaited
  }

  nextMove(waiting: StepRecord | undefined): StepMove {
    const withdrawal = this.withdrawal(waiting)
    if (withdrawal !== undefined) return withdrawal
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
    return { to: 'decide', at: deadline, decide: async () => ({ state: 'timed_out', started_at }) }
  }

  override close(): void {
    const { waits } = this.#init
    this.#probe?.end()
    for (const name of this.signalNames) {
      const line = waits.get(name) ?? []
      if (line.includes(this)) line.splice(line.indexOf(this), 1)
      if (line.length === 0) waits.delete(name)
    }
    this.#reviewFirsts()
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

  #line(): void {
    const { waits } = this.#init
    for (const name of this.signalNames) {
      const line = waits.get(name) ?? []
      waits.set(name, line)
      line.push(this)
    }
  }

  /** Returns the wait that gets the next signal of this name. Only that one looks for it. */
  #firstFor(name: string): WaitStep | undefined {
    return this.#init.waits.get(name)?.find((wait) => !wait.#givesWay(name))
  }

  #reviewFirsts(): void {
    for (const name of this.signalNames) {
      const first = this.#firstFor(name)
      if (first !== undefined) this.host.review(first)
    }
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
    const names = this.signalNames.filter((name) => this.#firstFor(name) === this)
    const signals = names.flatMap((name) => history.unusedSignal(name) ?? [])
    return signals.sort((a, b) => a.place - b.place)[0]
  }

  #givesWay(name: string): boolean {
    return this.#wasAwaited && !this.#isAwaited && this.#init.waits.get(name)?.at(-1) !== this
  }

  async #take(signal: PlacedSignal, started_at: number): Promise<StepChange | undefined> {
    await this.probe()
    if (this.#givesWay(signal.name)) return void this.#reviewFirsts()
    this.#checked = await this.accept(signal)
    return this.#checked && { state: 'completed', started_at, signal: signal.place }
  }

  /** Skips a signal that the contract refuses. Only a sender without the contract can send one. */
  protected async accept(signal: PlacedSignal): Promise<{ readonly value: unknown } | undefined> {
    const { deps, store } = this.host
    try {
      return await this.check(signal)
    } catch (error) {
      if (!(error instanceof SchemaError)) throw error
      store.history.useSignal(signal.place)
      deps.env.log
        .scope('client.api')
        .warn(
          `run ${store.message.messageId} skips a signal: ${loggedMessage(deps.env.log, error)}`,
        )
      return undefined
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
