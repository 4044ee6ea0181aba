/**
 * An {@link Env} of the real system: its clock, timers and entropy. The only file of this room that
 * uses them.
 *
 * Uses only what Node.js and browsers share (`Date`, `performance`, `setTimeout`,
 * `crypto.getRandomValues`). Pending timers keep a Node.js process alive, as is the platform's
 * default: the owner of a timer cancels it when it closes.
 */

import { createSharedTicks, LONG_TICK_MS, TICK_MS } from './env/shared-ticks.ts'
import type { Cancel, Clock, Env, LogScope, Random, Timers, UncaughtErrors } from './env.ts'
import { createRandom } from './random.ts'

export interface RealEnvOptions {
  /** Where log lines go; errors thrown by periodic callbacks are reported here. */
  readonly log: LogScope
  /**
   * Binds a periodic callback to the present async context, as `AsyncLocalStorage.bind` does. The
   * timer that such callbacks share has the context of whoever set it last: in the span of a
   * request, all later periodic work would join its trace. Default: not bound, for pages have no
   * such context.
   */
  readonly bind?: (run: () => void) => () => void
}

/**
 * An Env over the system. `wall()` follows every change of the system's clock; `monotonic()` never
 * does.
 */
export function createRealEnv(options: RealEnvOptions): Env {
  const random = createSystemRandom()
  const timers = createTimers(options, random)
  return { clock: realClock, timers, random, log: options.log, uncaught: UNCAUGHT }
}

type ErrorListener = (error: unknown) => void

interface AsyncContext {
  run<T>(store: ErrorListener, work: () => T): T
  getStore(): ErrorListener | undefined
}

/** The parts of the Node.js `process` that are needed. Browsers have none of them. */
interface NodeProcess {
  getBuiltinModule?(name: 'async_hooks'): { AsyncLocalStorage: new () => AsyncContext }
  listenerCount(event: 'uncaughtException'): number
  on(event: 'uncaughtExceptionMonitor', listener: ErrorListener): void
}

const UNCAUGHT = uncaughtErrorsOf((globalThis as { process?: unknown }).process as NodeProcess)

/**
 * The async context is created on first use, because it slows every promise on Node.js 22. The
 * monitor event only observes errors, and does not keep the process from ending.
 */
function uncaughtErrorsOf(process: NodeProcess | undefined): UncaughtErrors | undefined {
  const load = process?.getBuiltinModule
  if (process === undefined || load === undefined) return undefined
  let context: AsyncContext | undefined
  return {
    areSurvived: () => process.listenerCount('uncaughtException') > 0,
    trace(work, onError) {
      if (context === undefined) {
        context = new (load('async_hooks').AsyncLocalStorage)()
        process.on('uncaughtExceptionMonitor', (error) => context?.getStore()?.(error))
      }
      return context.run(onError, work)
    },
  }
}

/**
 * Resolves after every promise continuation that is ready now, and those they make ready, have run.
 * The virtual clock awaits one between two events: awaiting a mere promise tick would let
 * continuations lag behind virtual time.
 */
export function macroTurn(): Promise<void> {
  return new Promise((resolve) => {
    if (typeof setImmediate === 'function') setImmediate(resolve)
    else setTimeout(resolve, 0)
  })
}

/**
 * Randomness from the platform's cryptographic generator, fetched in blocks so that one word costs
 * a few nanoseconds.
 */
export function createSystemRandom(): Random {
  const block = new Uint32Array(1024)
  let used = block.length
  const next32 = (): number => {
    if (used === block.length) {
      crypto.getRandomValues(block)
      used = 0
    }
    const word = block[used] as number
    // A word that was handed out may become part of a secret: do not keep it.
    block[used++] = 0
    return word
  }
  return createRandom(next32, () => Date.now())
}

export const realClock: Clock = {
  wall: () => Date.now() / 1000,
  monotonic: () => performance.now(),
}

/** setTimeout takes a 32-bit delay and fires at once beyond it. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1

function createTimers({ bind = (run) => run, log }: RealEnvOptions, random: Random): Timers {
  const after = (ms: number, fn: () => void): Cancel => {
    let rest = ms
    // The platform cuts delays to whole milliseconds: rounding up ensures that no timer fires
    // early.
    const arm = () => setTimeout(onTimeout, Math.ceil(Math.min(rest, TIMEOUT_MS_MAX)))
    const onTimeout = (): void => {
      rest -= TIMEOUT_MS_MAX
      if (rest > 0) handle = arm()
      else fn()
    }
    let handle = arm()
    return () => clearTimeout(handle)
  }

  let wakeUpLateMs = 0
  const woken = (lateMs: number): void => {
    wakeUpLateMs = lateMs
  }
  const sharedTick = createSharedTicks({
    clock: realClock,
    after,
    phaseMs: random.next() * LONG_TICK_MS,
    woken,
  })

  const every = (ms: number, fn: () => void): Cancel => {
    const run = (): void => {
      try {
        fn()
      } catch (error) {
        log.scope('tasks').error('A periodic callback failed; it stays scheduled', error)
      }
    }
    if (ms >= TICK_MS) return sharedTick(ms, bind(run))
    const handle = setInterval(run, Math.ceil(ms))
    return () => clearInterval(handle)
  }

  return {
    after,
    every,
    get wakeUpLateMs() {
      return wakeUpLateMs
    },
    // Node.js looks for its next timer only when one has ended.
    forgetCancelled: () => void setTimeout(() => {}, 1),
  }
}
