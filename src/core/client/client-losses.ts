/**
 * The losses that only a client can see. It counts them, and reports them to its node in an extra
 * member of a heartbeat, which Python nodes ignore.
 */
import type { Cancel, Timers } from '../base/index.ts'
import type { ClientLoss } from '../wire/browser.ts'

/** The losses of this time travel in one report. */
const REPORT_AFTER_MS = 1_000
const NAMES_MAX = 100

export class ClientLosses {
  readonly counts = { dropped: 0, abandoned: 0 }
  readonly #timers: Timers
  readonly #send: (losses: readonly ClientLoss[]) => void
  readonly #unreported = new Map<string, [...ClientLoss]>()
  #cancel: Cancel | undefined

  constructor(timers: Timers, send: (losses: readonly ClientLoss[]) => void) {
    this.#timers = timers
    this.#send = send
  }

  /** @param name The topic of a dropped message, or the function of an abandoned call. */
  add(reason: ClientLoss[0], name: string): void {
    this.counts[reason]++
    const key = `${reason} ${name}`
    const known = this.#unreported.get(key)
    if (known === undefined) this.#unreported.set(key, [reason, name, 1])
    else known[2]++
    if (this.#unreported.size >= NAMES_MAX) this.report()
    else this.#cancel ??= this.#timers.after(REPORT_AFTER_MS, () => this.report())
  }

  /** Sends the unreported losses now. */
  report(): void {
    this.#cancel?.()
    this.#cancel = undefined
    const losses = [...this.#unreported.values()]
    this.#unreported.clear()
    if (losses.length > 0) this.#send(losses)
  }
}
