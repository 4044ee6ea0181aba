/**
 * An {@link Env} backed by the real system's clock, timers and entropy. No other file in this
 * module uses them.
 *
 * It uses only APIs that Node.js and browsers share (`Date`, `performance`, `setTimeout`,
 * `crypto.getRandomValues`). Pending timers keep a Node.js process alive, as they do by default, so
 * the owner of a timer must cancel it when closing.
 */

import { createSharedTicks, LONG_TICK_MS, TICK_MS } from './env/shared-ticks.ts'
import { withoutSpans } from './env/without-spans.ts'
import type { Cancel, Clock, Env, LiteEnv, LogScope, Random, Timers } from './env.ts'
import { createLiteRandom, createRandom } from './random.ts'
import { createUncaughtErrors } from './uncaught-errors.ts'

export interface RealEnvOptions {
  /** Where log lines go; errors thrown by periodic callbacks are reported here. */
  readonly log: LogScope
  /**
   * Binds a periodic callback to the current async context, as `AsyncLocalStorage.bind` does.
   * Periodic callbacks share one timer, which has the context of the code that last set it. If that
   * code ran for a request, all later periodic work would otherwise have that request's
   * context. By default callbacks are not bound, because browsers have no async context.
   */
  readonly bind?: (run: () => void) => () => void
  /** @internal It gets each timer of the platform, and returns it. */
  readonly onTimer?: (timer: ReturnType<typeof setTimeout>) => ReturnType<typeof setTimeout>
}

/**
 * Creates an Env backed by the real system. `wall()` follows every change to the system clock, and
 * `monotonic()` is never affected by one.
 */
export function createRealEnv(options: RealEnvOptions): Env {
  const env = { ...createLiteEnv(options), random: createSystemRandom() }
  return {
    ...env,
    timers: withSharedTicks(env, options),
    uncaught: createUncaughtErrors(options.log),
  }
}

/**
 * Like {@link createRealEnv}, without what only workers and programs with many timers need. It
 * keeps `mpreg/lite` small.
 */
export function createLiteEnv(options: RealEnvOptions): LiteEnv {
  return {
    clock: realClock,
    timers: createTimers(options),
    random: createLiteRandom(systemWords(), () => Date.now()),
    log: options.log,
    ...('ononline' in globalThis && { onOnline }),
  }
}

/** Windows and web workers have the event `online`. */
function onOnline(listener: () => void): Cancel {
  const scope = globalThis as unknown as EventTarget
  scope.addEventListener('online', listener)
  return () => scope.removeEventListener('online', listener)
}

/**
 * Resolves after all promise continuations that are ready now have run, including those that they
 * make ready. The virtual clock awaits this between two timers. If it awaited only one microtask,
 * continuations would lag behind virtual time.
 */
export function macroTurn(): Promise<void> {
  return new Promise((resolve) => {
    if (typeof setImmediate === 'function') setImmediate(resolve)
    else setTimeout(resolve, 0)
  })
}

export function createSystemRandom(): Random {
  return createRandom(systemWords(), () => Date.now())
}

/**
 * Randomness from the platform's cryptographic generator, fetched in blocks so that one word costs
 * a few nanoseconds.
 */
function systemWords(): () => number {
  const block = new Uint32Array(1024)
  let used = block.length
  return () => {
    if (used === block.length) {
      crypto.getRandomValues(block)
      used = 0
    }
    const word = block[used] as number
    // Erase the word from the buffer, because it may become part of a secret.
    block[used++] = 0
    return word
  }
}

export const realClock: Clock = {
  wall: () => Date.now() / 1000,
  monotonic: () => performance.now(),
}

/**
 * The longest delay that setTimeout accepts. The delay is a 32-bit integer, and a longer one makes
 * the timer fire immediately.
 */
const TIMEOUT_MS_MAX = 2 ** 31 - 1

function createTimers({ log, onTimer = (timer) => timer }: RealEnvOptions): Timers {
  const after = (ms: number, fn: () => void): Cancel => {
    let rest = ms
    // The platform cuts delays to whole milliseconds: rounding up ensures that no timer fires
    // early.
    const arm = () => onTimer(setTimeout(onTimeout, Math.ceil(Math.min(rest, TIMEOUT_MS_MAX))))
    const onTimeout = (): void => {
      rest -= TIMEOUT_MS_MAX
      if (rest > 0) handle = arm()
      else fn()
    }
    let handle = arm()
    return () => clearTimeout(handle)
  }

  const every = (ms: number, fn: () => void): Cancel => {
    const handle = onTimer(setInterval(logged(log, fn), Math.ceil(ms)))
    return () => clearInterval(handle)
  }

  return {
    after,
    every,
    nextTurn: macroTurn,
    // Node.js recalculates its next wake-up only after a timer has fired, so fire an empty one.
    forgetCancelled: () => void setTimeout(() => {}, 1),
  }
}

function withSharedTicks(
  { clock, log, random, timers }: Env,
  { bind = (run) => run }: RealEnvOptions,
): Timers {
  let wakeUpLateMs = 0
  const sharedTick = createSharedTicks({
    clock,
    after: timers.after,
    phaseMs: random.next() * LONG_TICK_MS,
    woken(lateMs) {
      wakeUpLateMs = lateMs
    },
  })
  return {
    ...timers,
    every(ms, periodic) {
      const run = (): void => withoutSpans(periodic)
      return ms >= TICK_MS ? sharedTick(ms, bind(logged(log, run))) : timers.every(ms, run)
    },
    get wakeUpLateMs() {
      return wakeUpLateMs
    },
  }
}

function logged(log: LogScope, periodic: () => void): () => void {
  return () => {
    try {
      periodic()
    } catch (error) {
      log.scope('tasks').error('A periodic callback failed; it stays scheduled', error)
    }
  }
}
