/**
 * Accepts a message only once, however often its sender repeats it. A sender that got no reply
 * cannot know whether the queue has the message.
 *
 * Keys are remembered for at least {@link REPEAT_WINDOW_MS}, in two generations. When the younger
 * generation is old enough or full, it replaces the older one. A durable queue stores each key
 * together with its message, and restores the keys when its node starts.
 */
import { type Cancel, type Env, isThenable } from '../../../core/base/index.ts'
import type { QueueSendResult } from '../../wire/index.ts'

type Answer = QueueSendResult | Promise<QueueSendResult>

/** How long the key of an accepted message is remembered. */
export const REPEAT_WINDOW_MS = 5 * 60_000
/** The maximum number of keys in one generation. */
const KEYS_MAX = 50_000

export class IdempotentSends {
  readonly #timers: Env['timers']
  #onForget: (() => void) | undefined
  #younger = new Set<string>()
  #elder = new Set<string>()
  /** The pending results of messages that are being stored, by key. */
  readonly #arriving = new Map<string, Promise<QueueSendResult>>()
  #cancelAging: Cancel | undefined
  /** The skipped time that has not yet aged a generation. */
  #skippedMs = 0
  /**
   * The keys of messages that another node's queue has accepted, and that may still be transferred
   * from there.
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
    return this.hasOwn(key) || this.#acceptedElsewhere.has(key)
  }

  /** Like {@link has}, without the keys of other queues. */
  hasOwn(key: string): boolean {
    return this.isAcceptedHere(key) || this.#arriving.has(key)
  }

  /** Returns the pending result for the message with this key, if it is being stored. */
  arriving(key: string): Promise<QueueSendResult> | undefined {
    return this.#arriving.get(key)
  }

  /** Remembers the key if the send succeeds. A refused message may be sent again. */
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
    arriving.catch(() => this.#arriving.delete(key))
    this.#arriving.set(key, arriving)
    return arriving
  }

  accepted(key: string): void {
    if (this.#younger.size >= KEYS_MAX) this.#age()
    this.#younger.add(key)
    this.#cancelAging ??= this.#timers.after(REPEAT_WINDOW_MS, () => this.#age())
  }

  /**
   * Whether this queue has accepted a message with this key. Messages that only another node's
   * queue has accepted do not count.
   */
  isAcceptedHere(key: string): boolean {
    return this.#younger.has(key) || this.#elder.has(key)
  }

  /** Records that another node's queue has accepted a message with this key. */
  acceptedElsewhere(key: string): void {
    if (this.#acceptedElsewhere.size >= KEYS_MAX || this.isAcceptedHere(key)) return
    this.#acceptedElsewhere.add(key)
    this.#cancelForgetting ??= this.#timers.after(REPEAT_WINDOW_MS, () => {
      this.#cancelForgetting = undefined
      this.#acceptedElsewhere = new Set()
    })
  }

  /** Returns the remembered keys of all accepted messages. */
  keys(): string[] {
    return [...this.#elder, ...this.#younger, ...this.#acceptedElsewhere]
  }

  /** See `Queue.skipTime`. */
  skipTime(ms: number): void {
    let leftMs = this.#skippedMs + ms
    if (ms >= REPEAT_WINDOW_MS) this.#acceptedElsewhere.clear()
    for (; leftMs >= REPEAT_WINDOW_MS && this.#cancelAging; leftMs -= REPEAT_WINDOW_MS) this.#age()
    this.#skippedMs = this.#cancelAging ? leftMs : 0
  }

  close(): void {
    this.#cancelForgetting?.()
    this.#cancelAging?.()
  }

  #age(): void {
    this.#cancelAging?.()
    this.#skippedMs = 0
    this.#elder = this.#younger
    this.#younger = new Set()
    this.#cancelAging =
      this.#elder.size === 0 ? undefined : this.#timers.after(REPEAT_WINDOW_MS, () => this.#age())
    this.#onForget?.()
  }
}
