/**
 * A simulated host, with its own clocks, random numbers and log, on which one process can run.
 *
 * All hosts share one timeline, but each has its own clocks, which may be offset (skew) and may run
 * fast or slow (drift). One run of a process is called an incarnation. A crash ends the
 * incarnation: all pending timers, deliveries and continuations are dropped, and the next start
 * creates a new process. A stall suspends an incarnation like SIGSTOP. Its timers and messages wait
 * while the clocks keep running, and afterwards everything that is due runs in order.
 */
import type { Cancel, Env, LogScope, Random } from '../../core/base/index.ts'
import { createLog } from '../../core/telemetry/index.ts'
import { runStep, type StepOwner } from './real-io.ts'
import type { World } from './world.ts'

/** The maximum number of log records that a host keeps. The oldest are dropped first. */
const LOG_RECORDS_MAX = 500

/**
 * The maximum number of steps that one process may run at a single instant. A few hundred is
 * normal.
 */
const STEPS_AT_ONCE_MAX = 100_000

export interface LogRecord {
  readonly atMs: number
  readonly level: string
  readonly scope: string
  readonly message: string
}

export class SimHost {
  readonly name: string
  readonly world: World
  /** The process that is running on the host, or undefined while the host is down. */
  incarnation: Incarnation | undefined
  /** The number of processes started on this host so far. */
  incarnations = 0
  /**
   * Whether the host has power. After a power failure, it does not respond at all, not even to
   * refuse a connection.
   */
  powered = true
  /**
   * The network partition that the host is in. Hosts with different numbers cannot reach each
   * other.
   */
  island = 0
  /** Called when a stall begins and when the host is running again. */
  onStall: ((stalled: boolean) => void) | undefined
  readonly #records: LogRecord[] = []
  #skewSeconds = 0
  /** The speed of the host's clocks. For example, 1.0001 gains 0.1 ms per second. */
  #rate = 1
  /** The host's monotonic time at the moment `#rateSinceMs` on the shared timeline. */
  #localMs = 0
  #rateSinceMs = 0
  /** The steps that are waiting for a stall to end, or undefined if the host is not stalled. */
  #backlog: (() => void)[] | undefined
  #draining = false
  #drained = 0
  #stalls = 0
  #stalledSinceMs = 0

  constructor(world: World, name: string) {
    this.world = world
    this.name = name
  }

  get stalled(): boolean {
    return this.#backlog !== undefined
  }

  /** Starts a new process on the host. */
  boot(): Incarnation {
    if (this.incarnation !== undefined) throw new Error(`host ${this.name} is already running`)
    this.powered = true
    this.incarnation = new Incarnation(this, ++this.incarnations)
    return this.incarnation
  }

  /** Kills the process immediately, whatever it is doing. */
  kill(): void {
    if (this.incarnation !== undefined) this.incarnation.alive = false
    this.incarnation = undefined
    this.#endStall()
  }

  get stalledMs(): number {
    return this.stalled ? this.monotonic() - this.#stalledSinceMs : 0
  }

  /**
   * Suspends the process for `ms`. If it is already stalled, the stall now ends `ms` from this
   * call.
   */
  stall(ms: number): void {
    const stall = ++this.#stalls
    const running = this.#backlog === undefined
    // If the steps deferred by the previous stall have not all run yet, keep the remaining ones.
    this.#backlog = this.#backlog?.slice(this.#drained) ?? []
    this.#draining = false
    this.#drained = 0
    if (running) this.#stalledSinceMs = this.monotonic()
    if (running) this.onStall?.(true)
    this.world.time.timers.after(ms, () => {
      if (stall === this.#stalls) this.resume()
    })
  }

  /**
   * Ends a stall. The deferred steps run one after another, followed by any steps that arrive in
   * the meantime.
   */
  resume(): void {
    this.#stalls++
    if (this.#backlog !== undefined && !this.#draining) this.#drain(this.#backlog)
  }

  #drain(backlog: (() => void)[]): void {
    this.#draining = true
    // Each step runs in its own event, so that its continuations finish before the next step
    // starts.
    const one = () => {
      if (this.#backlog !== backlog) return
      backlog[this.#drained++]?.()
      if (this.#backlog !== backlog) return
      if (this.#drained < backlog.length) this.world.time.timers.after(0, one)
      else this.#endStall()
    }
    this.world.time.timers.after(0, one)
  }

  #endStall(): void {
    if (this.#backlog === undefined) return
    this.#backlog = undefined
    this.#draining = false
    this.#drained = 0
    this.onStall?.(false)
  }

  /** Queues a step to run when the stall is over. */
  defer(step: () => void): void {
    this.#backlog?.push(step)
  }

  /** Moves the wall clock, as an operator or NTP would. */
  skew(seconds: number): void {
    this.#skewSeconds += seconds
  }

  /**
   * Makes both clocks, and timers armed from now on, run fast (positive) or slow, in parts per
   * million.
   */
  drift(partsPerMillion: number): void {
    const now = this.world.time.clock.monotonic()
    this.#localMs = this.monotonic()
    this.#rateSinceMs = now
    this.#rate = 1 + partsPerMillion / 1e6
  }

  monotonic(): number {
    return this.#localMs + (this.world.time.clock.monotonic() - this.#rateSinceMs) * this.#rate
  }

  wall(): number {
    const { clock } = this.world.time
    return clock.wall() + (this.monotonic() - clock.monotonic()) / 1000 + this.#skewSeconds
  }

  /** Converts a duration on this host's clock to milliseconds on the shared timeline. */
  lineMs(ms: number): number {
    return ms / this.#rate
  }

  /** Stores one JSON-formatted record from the process's log. */
  logged(record: string): void {
    const { error, level, message, scope } = JSON.parse(record) as {
      level: string
      scope: string
      message: string
      error?: string
    }
    const line = error === undefined ? message : `${message}: ${error.split('\n', 1)[0]}`
    if (this.#records.length === LOG_RECORDS_MAX) this.#records.shift()
    this.#records.push({ atMs: this.world.time.clock.monotonic(), level, scope, message: line })
    this.world.note(this.name, `${level} ${scope}: ${line}`)
  }

  /** The most recent log records of all processes that have run on this host. */
  get records(): readonly LogRecord[] {
    return this.#records
  }
}

interface HostTimer {
  /** The callback. It is cleared when the timer fires or is cancelled. */
  fn: (() => void) | undefined
}

/** One run of a process on a host, together with its access to the simulated world. */
export class Incarnation implements StepOwner {
  readonly host: SimHost
  readonly number: number
  readonly env: Env
  alive = true
  #instantMs = -1
  #stepsNow = 0

  constructor(host: SimHost, number: number) {
    this.host = host
    this.number = number
    const { world } = host
    const random: Random = world.random(`${host.name}/${number}`)
    const clock = { wall: () => host.wall(), monotonic: () => host.monotonic() }
    const log: LogScope = createLog({
      clock,
      level: 'WARNING',
      debugScopes: [],
      format: 'json',
      sink: (line) => this.log(line),
    }).root
    this.env = {
      clock,
      random,
      log,
      timers: {
        after: (ms, fn) => this.#after(ms, fn),
        every: (ms, fn) => this.#every(ms, fn),
        get stalledMs() {
          return host.stalledMs
        },
      },
    }
  }

  /**
   * Runs a step of the process. The step is deferred if the host is stalled, and dropped if the
   * process has exited.
   */
  enter(fn: () => void): void {
    if (!this.alive) return
    if (this.host.stalled) this.host.defer(() => this.#step(fn))
    else this.#step(fn)
  }

  #step(fn: () => void): void {
    if (!this.alive || this.#isStuck()) return
    runStep(this, () => {
      try {
        fn()
      } catch (error) {
        this.host.world.fault('uncaught_error', this.host.name, whereOf(error))
      }
    })
  }

  /**
   * Detects a livelock and kills the process. An endless sequence of steps at one instant would
   * keep virtual time from advancing.
   */
  #isStuck(): boolean {
    const { world } = this.host
    const nowMs = world.time.clock.monotonic()
    if (nowMs !== this.#instantMs) {
      this.#instantMs = nowMs
      this.#stepsNow = 0
    }
    if (++this.#stepsNow <= STEPS_AT_ONCE_MAX) return false
    world.fault(
      'livelock',
      this.host.name,
      `${STEPS_AT_ONCE_MAX} steps ran without virtual time advancing`,
    )
    this.alive = false
    return true
  }

  log(record: string): void {
    if (this.alive) this.host.logged(record)
  }

  realIo(resource: string): void {
    if (this.alive)
      this.host.world.fault(
        'real_io',
        this.host.name,
        `${resource}: simulated code may use only its Env`,
      )
  }

  #after(ms: number, fn: () => void): Cancel {
    const timer: HostTimer = { fn }
    if (!this.alive) return () => {}
    const cancel = this.host.world.time.timers.after(this.host.lineMs(Math.max(0, ms)), () => {
      // The timer may have been cancelled while this step waited for a stall to end, in which case
      // nothing runs.
      this.enter(() => {
        const due = timer.fn
        timer.fn = undefined
        due?.()
      })
    })
    return () => {
      timer.fn = undefined
      cancel()
    }
  }

  /**
   * Like the platform's timers, a late periodic timer schedules its next run from the current time
   * and does not catch up.
   */
  #every(ms: number, fn: () => void): Cancel {
    const periodMs = Math.max(1, ms)
    let cancel: Cancel
    const arm = () => {
      cancel = this.#after(periodMs, () => {
        arm()
        fn()
      })
    }
    arm()
    return () => cancel()
  }
}

/**
 * Returns the error's message and the first stack frame in this project. That is enough to find the
 * cause, and is the same on every host.
 */
function whereOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  const frame = /\/((?:src|test)\/[^\s)]+:\d+):\d+/.exec(error.stack ?? '')
  return `${error.name}: ${error.message.split('\n', 1)[0]}${frame === null ? '' : ` (${frame[1]})`}`
}
