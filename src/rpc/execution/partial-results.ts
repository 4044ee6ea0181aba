/**
 * Partial results on their way to one caller, in order, and never more than it has room for.
 *
 * The first of a burst leaves at once. Those that follow within the same turn of the timers leave
 * together.
 */
import type { Cancel, Timers } from '../../base/index.ts'
import { encodeJson } from '../../wire/index.ts'

/** Receives what a function reports while it runs. */
export interface Reporter {
  /** False: only progress is wanted. */
  readonly takesParts: boolean
  /** Resolves when there is room for the next one; rejects when nobody wants more. */
  part(value: unknown): Promise<void>
  progress(progress: Progress): void
}

/** How far the work of a function is. */
export interface Progress {
  /** 0 to 100; null: nobody knows. */
  readonly percent: number | null
  readonly step: string | null
}

export interface PartialResultSenderOptions {
  /** Parts that the caller takes ahead; 0: none, only progress. */
  readonly window: number
  /** Longest part, characters of JSON. */
  readonly charactersMax: number
  /**
   * @param parts JSON texts.
   * @param progress the latest, if it is news.
   * @param isLast the function has ended
   */
  send(parts: readonly string[], progress: Progress | undefined, isLast: boolean): void
}

/** Parts that the caller has not taken, characters; the last one may exceed it. */
const CHARACTERS_MAX = 1024 * 1024
/** Parts that leave together, characters. */
const TOGETHER_CHARACTERS_MAX = 128 * 1024
/** Parts of a function that does not await its reports, and their characters. */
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
  /** Lengths of the parts on their way. */
  readonly #ahead: number[] = []
  /** Of all parts that the caller has not taken. */
  #characters = 0
  #sent = 0
  /** Something was sent, and not the last of it. */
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

  /** @throws EncodingError, RangeError */
  part(value: unknown): Promise<void> {
    if (!this.takesParts) return TAKEN
    const { charactersMax } = this.#options
    const text = encodeJson(value)
    if (text.length > charactersMax) {
      throw new RangeError(
        `a partial result has ${text.length} characters, and the way to the caller carries ${charactersMax}; yield smaller ones`,
      )
    }
    if (this.#unsent.length >= UNSENT_MAX || this.#characters >= UNSENT_CHARACTERS_MAX) {
      const waiting = `${this.#unsent.length} partial results with ${this.#characters} characters`
      throw new RangeError(`${waiting} wait for the caller already; await each report`)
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
    // A function may report without awaiting: its process must not end because the caller has gone.
    room.catch(() => {})
    return room
  }

  progress(progress: Progress): void {
    if (this.#ended !== undefined) return
    this.#progress = progress
    this.#flow()
  }

  /** The caller has taken so many parts since the beginning. */
  taken(count: number): void {
    while (this.#sent - this.#ahead.length < count && this.#ahead.length > 0)
      this.#characters -= this.#ahead.shift() as number
    this.#flow()
    if (!this.#hasRoom()) return
    for (const { resolve } of this.#waiters.splice(0)) resolve()
  }

  /** The function has ended: sends all that is left, whether there is room or not. */
  finish(): void {
    if (this.#ended !== undefined) return
    this.#send(true)
    for (const { resolve } of this.#waiters.splice(0)) resolve()
    this.stop(new Error('the call has ended'))
  }

  /** Nobody wants more. */
  stop(reason: Error): void {
    this.#ended ??= reason
    this.#endPause?.()
    this.#endPause = undefined
    for (const { reject } of this.#waiters.splice(0)) reject(reason)
  }

  /** For one more part than the caller has not taken yet. */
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

  /** False: there was nothing to send, or no room. */
  #send(isEnding: boolean): boolean {
    const { charactersMax, send, window } = this.#options
    const togetherMax = Math.min(TOGETHER_CHARACTERS_MAX, charactersMax)
    let hasSent = false
    for (;;) {
      const parts: string[] = []
      let characters = 0
      while (this.#unsent.length > 0 && (isEnding || this.#ahead.length < window)) {
        const [text] = this.#unsent as [string]
        // With the comma.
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
