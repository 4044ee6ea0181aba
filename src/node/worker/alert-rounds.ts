/** The rounds of the detectors in one invocation. Each call of the scheduler makes one. */
import type { Env } from '../../core/base/index.ts'
import { errorLine } from '../../core/wire/index.ts'
import type { TimeBudget } from './time-budget.ts'

const ROUND_MS_MAX = 20_000
/** A call that lasts longer repeats its round, because no further call may come meanwhile. */
const REPEAT_MS = 60_000

export class AlertRounds {
  readonly #env: Pick<Env, 'log' | 'timers'>
  readonly #sendAlerts: (withinMs: number) => Promise<void>
  #round: Promise<void> | undefined
  #cancelRepeat: (() => void) | undefined

  /** @param env Its timers end with the invocation. */
  constructor(env: Pick<Env, 'log' | 'timers'>, sendAlerts: (withinMs: number) => Promise<void>) {
    this.#env = env
    this.#sendAlerts = sendAlerts
  }

  /** It is set while a round is under way, and never rejects. */
  get round(): Promise<void> | undefined {
    return this.#round
  }

  /** Begins a round if the call is the scheduler's, unless one is under way. */
  beginFor(budget: TimeBudget): void {
    if (!budget.isScheduled || budget.beginsForMs <= 0) return
    const { log, timers } = this.#env
    this.#cancelRepeat?.()
    this.#cancelRepeat = timers.after(REPEAT_MS, () => this.beginFor(budget))
    this.#round ??= this.#sendAlerts(Math.min(ROUND_MS_MAX, budget.runsForMs))
      .catch((error: unknown) =>
        log
          .scope('fabric.alerting')
          .error(`alerts are left to the scheduler's next call: ${errorLine(error)}`),
      )
      .finally(() => {
        this.#round = undefined
      })
  }
}
