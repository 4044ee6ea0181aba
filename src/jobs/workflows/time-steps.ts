/** The steps that depend only on the storage's clock or on chance. */
import type { StepRecord } from '../wire/browser.ts'
import { OpenStep, type StepInit, type StepMove } from './open-step.ts'
import { looksLikeTimestamp } from './sleep-time.ts'

/** The step needs the storage's time, so a read is due at once. */
export const NEEDS_TIME: StepMove = { to: 'pause', until: 0 }

export class SleepStep extends OpenStep {
  readonly #until: number | Date

  constructor(init: StepInit, until: number | Date) {
    super(init)
    this.#until = until
  }

  nextMove(waiting: StepRecord | undefined): StepMove {
    const withdrawal = this.withdrawal(waiting)
    if (withdrawal !== undefined) return withdrawal
    if (waiting === undefined) return this.#begin()
    const { started_at, wake_at: at = 0 } = waiting
    if (this.host.store.readAt < at) return { to: 'pause', until: at }
    return { to: 'decide', at, decide: async () => ({ state: 'completed', started_at }) }
  }

  resultOf(): undefined {
    return undefined
  }

  #begin(): StepMove {
    const until = this.#until
    const now = until instanceof Date ? this.host.store.now() : this.time()
    if (now === undefined) return NEEDS_TIME
    if (typeof until === 'number' && looksLikeTimestamp(until, now))
      this.host.deps.adviseOnce('sleeps for a timestamp', { step: this.name })
    const wake_at = until instanceof Date ? until.getTime() / 1000 : now + until / 1000
    return { to: 'record', change: { state: 'waiting', started_at: now, wake_at } }
  }
}

/** Stores the storage's time in whole Unix milliseconds. */
export class NowStep extends OpenStep {
  nextMove(): StepMove {
    const withdrawal = this.withdrawal(undefined)
    if (withdrawal !== undefined) return withdrawal
    const started_at = this.time()
    if (started_at === undefined) return NEEDS_TIME
    const result = Math.floor(started_at * 1000)
    return { to: 'record', change: { state: 'completed', started_at, result } }
  }

  resultOf({ result }: StepRecord): unknown {
    return result
  }
}

/** Stores a UUID of version 4 (RFC 9562, section 5.4). */
export class UuidStep extends OpenStep {
  nextMove(): StepMove {
    const { deps, store } = this.host
    const digit = (form: string) =>
      (form === 'x' ? deps.env.random.int(16) : 8 + deps.env.random.int(4)).toString(16)
    const result = 'xxxxxxxx-xxxx-4xxx-yxxx-xxxxxxxxxxxx'.replace(/[xy]/g, digit)
    const change = { state: 'completed', started_at: store.now(), result } as const
    return this.withdrawal(undefined) ?? { to: 'record', change }
  }

  resultOf({ result }: StepRecord): unknown {
    return result
  }
}
