/**
 * What an execution does when nothing is left to do at once: it waits for its steps, its storage or
 * a timer, or it suspends the run.
 */
import { describeThrown, macroTurn } from '../../core/base/index.ts'
import { problemText } from '../client/problem-texts.ts'
import { RUN_ANCESTORS_HEADER, RUN_WAIT_NAMES_MAX, type RunWait } from '../wire/browser.ts'
import type { Agenda } from './agenda.ts'
import { BUSY_SIGNAL } from './history.ts'
import { NEVER, type OpenStep, type RunDeps } from './open-step.ts'
import type { RunStore } from './run-store.ts'

/** A shorter wait keeps its worker, because a suspension would take about as long. */
const SUSPENDED_MS_MIN = 100
/** After this time, a child that may be in its siblings' way is suspended for short waits too. */
const POLLING_MS_MAX = 1_000
/** Watching a run costs a request, so a delivery that is over within this time does without. */
const WATCHED_AFTER_MS = 100
/**
 * A run whose function may await I/O is replayed after pauses that begin and grow like this. Most
 * such runs only await a promise with two handlers, so the pauses grow fast.
 */
const RECHECK = { firstSeconds: 10, factor: 60 }

const { nextTick } = (globalThis as { process?: { nextTick?(fn: () => void): void } }).process ?? {}

/**
 * Resolves when no promise continuation is pending, however long their chain is. Node.js runs a
 * tick that a microtask has requested only once all microtasks have run. That is as certain as a
 * turn of the event loop, and much cheaper.
 */
export async function microtasksDone(): Promise<void> {
  await undefined
  await (nextTick === undefined ? macroTurn() : new Promise<void>((resolve) => nextTick(resolve)))
}

export class Idling {
  readonly #deps: RunDeps
  readonly #store: RunStore
  #state: 'running' | 'suspending' | 'suspended' | 'resuming' | 'finished' = 'running'
  /** Whether something has happened since the execution last began to wait. */
  #isWoken = false
  #endWait: (() => void) | undefined
  /** When the delivery began, and when the function last did something, in monotonic ms. */
  #begunMs = 0
  #activeMs = 0

  constructor(deps: RunDeps, store: RunStore) {
    this.#deps = deps
    this.#store = store
  }

  /** It is false from the request for a suspension on. */
  get isRunning(): boolean {
    return this.#state === 'running'
  }

  /** For how long the function has done nothing in this delivery. */
  get idleMs(): number {
    return this.#deps.env.clock.monotonic() - this.#activeMs
  }

  begin(): void {
    this.#state = 'running'
    this.#begunMs = this.#deps.env.clock.monotonic()
    this.#activeMs = this.#begunMs
  }

  finish(): void {
    this.#state = 'finished'
  }

  readonly wake = (): void => {
    this.#isWoken = true
    this.#endWait?.()
  }

  /** The function has been given something, or has done something. */
  noteActivity(): void {
    const nowMs = this.#deps.env.clock.monotonic()
    if (this.#state === 'suspended') this.#resume(nowMs - this.#activeMs)
    this.#activeMs = nowMs
    this.wake()
  }

  /**
   * Waits for the next reason to act, but at most `limitMs`. Resolves with true if the run has been
   * suspended instead.
   */
  async wait(agenda: Agenda, limitMs: number): Promise<boolean> {
    const store = this.#store
    // Whatever woke the execution may have come after it had looked.
    if (this.#isWoken) return this.changed()
    const { isConsumerStopping: isStopping } = store.message
    const { pausedUntil } = agenda
    const until = agenda.planned.size > 0 && isStopping ? 0 : pausedUntil
    const nowMs = this.#deps.env.clock.monotonic()
    const lingerMs = this.#activeMs + store.history.lingerMs - nowMs
    const isBusy = agenda.acting.size > 0 || agenda.nextOutcome !== undefined || store.isReading
    const onlyPauses = agenda.size > 0 && !isBusy && (agenda.planned.size === 0 || isStopping)
    const leftMs = 1000 * (until - store.now())
    const isLong =
      leftMs >= SUSPENDED_MS_MIN || (leftMs > 0 && this.#keepsSiblingsOut(agenda, nowMs))
    if (onlyPauses && (isStopping || (isLong && lingerMs <= 0))) return this.#suspend(until, agenda)

    const readMs = 1000 * (pausedUntil - store.now())
    if (readMs <= 0) void store.read()
    const watchMs = this.#begunMs + WATCHED_AFTER_MS - nowMs
    if (watchMs <= 0) store.message.watch()
    return this.changed(Math.min(limitMs, ...[readMs, watchMs, lingerMs].filter((ms) => ms > 0)))
  }

  async changed(limitMs: number = NEVER): Promise<false> {
    if (!this.#isWoken) {
      const { promise, resolve } = Promise.withResolvers<void>()
      const { timers } = this.#deps.env
      const cancel = limitMs === NEVER ? undefined : timers.after(Math.ceil(limitMs), resolve)
      this.#endWait = resolve
      await promise
      cancel?.()
    }
    this.#isWoken = false
    return false
  }

  /** Resolves in the next turn of the event loop. Unhandled rejections are known by then. */
  nextTurn(): Promise<void> {
    const { timers } = this.#deps.env
    return timers.nextTurn?.() ?? new Promise((resolve) => timers.after(0, resolve))
  }

  /** A child that polls for a signal with short waits yields its slot only if it is suspended. */
  #keepsSiblingsOut(agenda: Agenda, nowMs: number): boolean {
    const store = this.#store
    if (nowMs - this.#begunMs < POLLING_MS_MAX || !(RUN_ANCESTORS_HEADER in store.message.headers))
      return false
    return this.#waitOf(agenda)?.yields_slot === true
  }

  #waitOf({ pausedSteps }: Agenda): RunWait | undefined {
    return waitAmong(pausedSteps, { mayYield: Boolean(this.#store.fairKey) })
  }

  async #suspend(until: number, agenda: Agenda): Promise<boolean> {
    const store = this.#store
    const activeMs = this.#activeMs
    await Promise.all([store.flush(), this.nextTurn()])
    const wakeAt = this.#isWoken ? until : Math.min(until, await this.#recheckAt(agenda))
    if (!this.#isWoken && until === NEVER)
      for (const step of [...agenda.pausedSteps]) step.beforeEndlessWait()
    // The writes have woken the execution, so it looks again before it comes back here.
    if (this.#isWoken || store.isReading) return false
    this.#state = 'suspending'
    if (!(await store.suspend(wakeAt === NEVER ? null : wakeAt, this.#waitOf(agenda)))) {
      await store.read()
      this.#state = 'running'
      return false
    }
    this.#state = 'suspended'
    if (this.#activeMs !== activeMs) this.#resume(this.#activeMs - activeMs)
    return true
  }

  /**
   * A function that awaits none of its open waits may await something that is not a step. If its
   * process ends meanwhile, only a replay lets it go on, and it may be the one that asks for the
   * signal. So such a run gets a time to wake.
   */
  async #recheckAt({ pausedSteps }: Agenda): Promise<number> {
    for (const step of [...pausedSteps]) if (await step.isKnownToBeAwaited()) return NEVER
    const now = this.#store.now()
    const idleSeconds = now - (this.#store.history.records.at(-1)?.record.at ?? now)
    return now + Math.max(RECHECK.firstSeconds, RECHECK.factor * idleSeconds)
  }

  /**
   * The function has gone on after its run was suspended, so it had awaited something that is not a
   * step. The run wakes itself, and from then on it waits that long before each suspension.
   */
  #resume(idleMs: number): void {
    const { adviseOnce, env } = this.#deps
    const { message } = this.#store
    const id = message.messageId
    this.#state = 'resuming'
    adviseOnce('awaited no step', { run: id })
    const value = Math.ceil(2 * idleMs + SUSPENDED_MS_MIN)
    message
      .ask('queue_job_signal', { job_id: id, name: BUSY_SIGNAL, value })
      .catch((error: unknown) => {
        const why = describeThrown(error).message
        env.log.scope('client.api').error(problemText('run stays suspended', id, why))
      })
  }
}

/**
 * If several waits began together, the kind that comes first in this list is shown. A timer comes
 * last, because it is often only the timeout of another wait.
 */
const KINDS: readonly RunWait['kind'][] = ['limit', 'request', 'signal', 'job', 'retry', 'timer']

/**
 * Says what a run waits for, so that operators can see it while the run is suspended.
 *
 * Describes the wait that the function began last, because older ones may have lost a race. A
 * missing queue comes before all others, because the doctor must learn of it.
 */
function waitAmong(
  paused: Iterable<OpenStep>,
  { mayYield }: { readonly mayYield: boolean },
): RunWait | undefined {
  const waits = [...paused].flatMap(({ after, awaited, latest }) =>
    latest === undefined
      ? []
      : [{ ...awaited, after, since: latest.record.started_at, lent: latest.record.lent }],
  )
  const [latest] = waits.sort(
    (a, b) => b.after - a.after || KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind),
  )
  const main = waits.find(({ kind }) => kind === 'queue') ?? latest
  if (main === undefined) return undefined
  const signals = new Set(waits.flatMap(({ kind, names }) => (kind === 'signal' ? names : [])))
  // The signal may have to come from a sibling. If this run has children, they may be using the
  // slot, so the node decides.
  const needsSender = waits.some(({ kind }) => kind === 'signal' || kind === 'request')
  const yieldsSlot = mayYield && needsSender && !waits.some(({ lent }) => lent)
  return {
    ...(yieldsSlot && { yields_slot: true }),
    kind: main.kind,
    names: main.names.slice(0, RUN_WAIT_NAMES_MAX),
    since: main.since,
    signals: signals.size > RUN_WAIT_NAMES_MAX ? [] : [...signals],
  }
}
