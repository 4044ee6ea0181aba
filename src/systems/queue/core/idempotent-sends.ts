/**
 * Takes a message once, however often its sender repeats it: a sender that got no answer cannot
 * know whether the queue has the message.
 *
 * Keys are remembered for at least {@link REPEAT_WINDOW_MS}, in two generations: when the younger
 * one is old or full it replaces the elder one. A durable queue stores each key together with its
 * message, and restores the keys when its node starts.
 */
import { type Cancel, type Env, isThenable } from '../../../base/index.ts'
import type { QueueSendResult } from '../../../wire/index.ts'

type Answer = QueueSendResult | Promise<QueueSendResult>

/** How long a message is known under its key. */
export const REPEAT_WINDOW_MS = 5 * 60_000
/** Of one generation. */
const KEYS_MAX = 50_000

export class IdempotentSends {
  readonly #timers: Env['timers']
  #onForget: (() => void) | undefined
  #younger = new Set<string>()
  #elder = new Set<string>()
  /** Answers to messages that are being stored. */
  readonly #arriving = new Map<string, Promise<QueueSendResult>>()
  #cancelAging: Cancel | undefined
  /**
   * Of messages that the queue of another node had accepted, and that may still come from there.
   */
  #acceptedElsewhere = new Set<string>()
  #cancelForgetting: Cancel | undefined

  constructor(timers: Env['timers']) {
    this.#timers = timers
  }

  /** Sets the listener that is called whenever a generation of keys has been forgotten. */
  onForget(listener: () => void): void {
    this.#onForget = listener
  }

  /** Whether a message was accepted under this key, or is being stored. */
  has(key: string): boolean {
    return this.isAcceptedHere(key) || this.#acceptedElsewhere.has(key) || this.#arriving.has(key)
  }

  /** Returns the answer that the message of this key will get, if it is being stored. */
  arriving(key: string): Promise<QueueSendResult> | undefined {
    return this.#arriving.get(key)
  }

  /** Remembers the key if the answer is a success. A refused message may be sent again. */
  remember(key: string, answer: Answer): Answer {
    if (!isThenable(answer)) {
      if ((answer as QueueSendResult).success) this.accepted(key)
      return answer
    }
    const arriving = (answer as Promise<QueueSendResult>).then((settled) => {
      this.#arriving.delete(key)
      if (settled.success) this.accepted(key)
      return settled
    })
    this.#arriving.set(key, arriving)
    return arriving
  }

  accepted(key: string): void {
    if (this.#younger.size >= KEYS_MAX) this.#age()
    this.#younger.add(key)
    this.#cancelAging ??= this.#timers.after(REPEAT_WINDOW_MS, () => this.#age())
  }

  /** False also for a message that only the queue of another node has accepted. */
  isAcceptedHere(key: string): boolean {
    return this.#younger.has(key) || this.#elder.has(key)
  }

  /** The queue of another node had accepted a message under this key. */
  acceptedElsewhere(key: string): void {
    if (this.#acceptedElsewhere.size >= KEYS_MAX || this.isAcceptedHere(key)) return
    this.#acceptedElsewhere.add(key)
    this.#cancelForgetting ??= this.#timers.after(REPEAT_WINDOW_MS, () => {
      this.#cancelForgetting = undefined
      this.#acceptedElsewhere = new Set()
    })
  }

  /** Of all accepted messages that are remembered. */
  keys(): string[] {
    return [...this.#elder, ...this.#younger, ...this.#acceptedElsewhere]
  }

  close(): void {
    this.#cancelForgetting?.()
    this.#cancelAging?.()
  }

  #age(): void {
    this.#cancelAging?.()
    this.#elder = this.#younger
    this.#younger = new Set()
    this.#cancelAging =
      this.#elder.size === 0 ? undefined : this.#timers.after(REPEAT_WINDOW_MS, () => this.#age())
    this.#onForget?.()
  }
}
