/**
 * Sends partial results to one caller, in order and with flow control, so that the caller never
 * gets more than it can take.
 *
 * The first part of a burst is sent immediately. The parts that follow before the event loop next
 * runs its timers are sent together.
 */
import type { Cancel, Timers } from '../../base/index.ts'
import { encodeJson } from '../../wire/index.ts'

/** Receives the partial results and progress that a function reports while it runs. */
export interface Reporter {
  /** Whether the caller wants partial results. If false, it wants only progress. */
  readonly takesParts: boolean
  /**
   * Sends a partial result. Resolves when the caller can take the next one, and rejects if the
   * caller wants no more.
   */
  part(value: unknown): Promise<void>
  progress(progress: Progress): void
}

/** The progress that a function has reported. */
export interface Progress {
  /** A number from 0 to 100, or null if it is unknown. */
  readonly percent: number | null
  readonly step: string | null
}

export interface PartialResultSenderOptions {
  /**
   * How many parts may be sent ahead of those that the caller has consumed. With 0, only progress
   * is sent.
   */
  readonly window: number
  /** The maximum size of one part, in characters of JSON. */
  readonly charactersMax: number
  /**
   * Sends one report to the caller.
   * @param parts The JSON text of each part.
   * @param progress The latest progress, if it has changed since the last report.
   * @param isLast Whether this is the final report, sent because the function has ended.
   */
  send(parts: readonly string[], progress: Progress | undefined, isLast: boolean): void
}

/**
 * The maximum characters in parts that the caller has not consumed yet. The last part may exceed
 * this limit.
 */
const CHARACTERS_MAX = 1024 * 1024
/** The maximum characters in the parts that are sent together. */
const TOGETHER_CHARACTERS_MAX = 128 * 1024
/**
 * The limits on the number and size of buffered parts, for a function that does not await its
 * reports.
 */
const UNSENT_MAX = 10_000
const UNSENT_CHARACTERS_MAX = 64 * 1024 * 1024

const TAKEN = Promise.resolve()

interface Waiter {
  resolve(): void
  reject(error: Error): void
}

export class PartialResultSender implements Reporter {
  readonly #timers: Timers
  readonly #options: PartialResultSenderOptions
  readonly #unsent: string[] = []
  /** The lengths of the parts that were sent and that the caller has not consumed yet. */
  readonly #ahead: number[] = []
  /** The total characters of all parts that the caller has not consumed, whether sent or not. */
  #characters = 0
  #sent = 0
  /** Whether a report has been sent and the final one has not. */
  #isOpen = false
  #progress: Progress | undefined
  #waiters: Waiter[] = []
  #endPause: Cancel | undefined
  #ended: Error | undefined

  constructor(timers: Timers, options: PartialResultSenderOptions) {
    this.#timers = timers
    this.#options = options
  }

  get takesParts(): boolean {
    return this.#options.window > 0
  }

  /**
   * @throws {EncodingError} If the value cannot be encoded as JSON.
   * @throws {RangeError} If the part is too large, or too many parts are buffered.
   */
  part(value: unknown): Promise<void> {
    if (!this.takesParts) return TAKEN
    const { charactersMax } = this.#options
    const text = encodeJson(value)
    if (text.length > charactersMax) {
      throw new RangeError(
        `a partial result has ${text.length} characters, and the connection to the caller allows ${charactersMax}; yield smaller ones`,
      )
    }
    if (this.#unsent.length >= UNSENT_MAX || this.#characters >= UNSENT_CHARACTERS_MAX) {
      const waiting = `${this.#unsent.length} partial results with ${this.#characters} characters`
      throw new RangeError(`${waiting} are already waiting for the caller; await each report`)
    }
    if (this.#ended === undefined) {
      this.#unsent.push(text)
      this.#characters += text.length
      this.#flow()
      if (this.#hasRoom()) return TAKEN
    }
    const room =
      this.#ended === undefined
        ? new Promise<void>((resolve, reject) => this.#waiters.push({ resolve, reject }))
        : Promise.reject(this.#ended)
    // A function may report without awaiting. An unhandled rejection must not crash the process
    // just because the caller has disconnected.
    room.catch(() => {})
    return room
  }

  progress(progress: Progress): void {
    if (this.#ended !== undefined) return
    this.#progress = progress
    this.#flow()
  }

  /** Records the total number of parts that the caller has consumed so far. */
  taken(count: number): void {
    while (this.#sent - this.#ahead.length < count && this.#ahead.length > 0)
      this.#characters -= this.#ahead.shift() as number
    this.#flow()
    if (!this.#hasRoom()) return
    for (const { resolve } of this.#waiters.splice(0)) resolve()
  }

  /** Called when the function has ended. Sends all remaining parts, regardless of flow control. */
  finish(): void {
    if (this.#ended !== undefined) return
    this.#send(true)
    for (const { resolve } of this.#waiters.splice(0)) resolve()
    this.stop(new Error('the call has ended'))
  }

  /** Stops sending because no more parts are wanted, and rejects the pending reports. */
  stop(reason: Error): void {
    this.#ended ??= reason
    this.#endPause?.()
    this.#endPause = undefined
    for (const { reject } of this.#waiters.splice(0)) reject(reason)
  }

  /** Returns whether the window has space for one more part. */
  #hasRoom(): boolean {
    return (
      this.#unsent.length + this.#ahead.length < this.#options.window &&
      this.#characters < CHARACTERS_MAX
    )
  }

  #flow(): void {
    if (this.#endPause !== undefined || this.#ended !== undefined || !this.#send(false)) return
    this.#endPause = this.#timers.after(0, () => {
      this.#endPause = undefined
      this.#flow()
    })
  }

  /** Sends as many parts as the window allows. Returns false if nothing was sent. */
  #send(isEnding: boolean): boolean {
    const { charactersMax, send, window } = this.#options
    const togetherMax = Math.min(TOGETHER_CHARACTERS_MAX, charactersMax)
    let hasSent = false
    for (;;) {
      const parts: string[] = []
      let characters = 0
      while (this.#unsent.length > 0 && (isEnding || this.#ahead.length < window)) {
        const [text] = this.#unsent as [string]
        // Add one character for the separating comma.
        characters += text.length + 1
        if (parts.length > 0 && characters > togetherMax) break
        this.#unsent.shift()
        parts.push(text)
        this.#ahead.push(text.length)
      }
      const progress = this.#progress
      const isLast = isEnding && this.#unsent.length === 0
      if (parts.length === 0 && progress === undefined && !(isLast && this.#isOpen)) return hasSent
      this.#progress = undefined
      this.#sent += parts.length
      this.#isOpen = !isLast
      send(parts, progress, isLast)
      hasSent = true
    }
  }
}
