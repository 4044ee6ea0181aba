/**
 * Follows the body of a response to an outgoing request, and decides how long the host has taken.
 *
 * That is the time until the last byte, as long as the host sets the pace. It does not if the
 * application leaves the bytes unread, cancels the body, or has finished the work that asked for
 * it, and an endless stream has no last byte. Such a request is *settled* early, and from then on
 * only a break of its connection counts.
 *
 * No event says that an application has stopped reading, so the body is examined at growing
 * intervals. Most bodies have ended before the first.
 */
import type { Socket } from 'node:net'
import type { Cancel, Env, WorkScope } from '../../core/base/index.ts'

const FIRST_LOOK_MS = 10
const LOOK_MS_MAX = 1_000
/** Even a fast reader leaves bytes waiting for a moment. */
const UNREAD_MS = 20
/** A body without a length is taken for endless after this time. */
const ENDLESS_MS = 600_000
/** The same for a stream of events that no function, handler, step or route waits for. */
const UNAWAITED_STREAM_MS = 10_000
const STREAM_TYPES = /event-stream|ndjson|jsonl|json-?seq|stream[+=]|x-mixed-replace|grpc/i

export interface BodyOptions {
  readonly env: Env
  readonly scope: WorkScope | undefined
  readonly socket: Socket | undefined
  readonly contentType: string
  readonly hasLength: boolean
  /** Whether nothing shows that a large body is being read. */
  readonly hidesReading: boolean
  /** Whether bytes have arrived that the application has not taken. */
  hasUnread(): boolean
  /** Ends the request, as of this monotonic time. */
  settle(atMs: number): void
}

export class ResponseBody {
  /** When the headers arrived, in monotonic milliseconds. */
  readonly beganMs: number
  readonly #options: BodyOptions
  readonly #isStream: boolean
  /** When the application was last known to wait for the host. */
  #awaitedMs: number
  #unreadLooks = 0
  #bytesRead: number | undefined
  #isSilent = false
  #hasLasted = false
  #hasEnded = false
  #cancelLook: Cancel | undefined

  constructor(options: BodyOptions) {
    this.#options = options
    this.#isStream = STREAM_TYPES.test(options.contentType)
    this.beganMs = options.env.clock.monotonic()
    this.#awaitedMs = this.beganMs
    // A small body ends in the callback that brought its headers, and then needs no timer.
    void Promise.resolve().then(() => this.#hasEnded || this.#lookAfter(FIRST_LOOK_MS))
  }

  /** Whether the application waits for the rest of a finite body, and the host sends nothing. */
  get isStalled(): boolean {
    const { hasLength, scope } = this.#options
    return this.#isSilent && !this.#isStream && (hasLength || scope !== undefined)
  }

  /** Whether the body has taken long enough to be examined, and did not come with its headers. */
  get hasLasted(): boolean {
    return this.#hasLasted
  }

  /** Returns when the host's part ended, given that the body has ended now. */
  end(): number {
    this.#hasEnded = true
    this.#cancelLook?.()
    return this.#unreadLooks > 1 ? this.#awaitedMs : this.#options.env.clock.monotonic()
  }

  #lookAfter(ms: number): void {
    this.#cancelLook = this.#options.env.timers.after(ms, () => this.#look())
  }

  #look(): void {
    const { env, hasUnread, settle, socket } = this.#options
    const nowMs = env.clock.monotonic()
    const ageMs = nowMs - this.beganMs
    const isUnread = hasUnread()
    this.#hasLasted = true
    this.#unreadLooks = isUnread ? this.#unreadLooks + 1 : 0
    if (!isUnread) this.#awaitedMs = nowMs
    this.#isSilent = !isUnread && socket?.bytesRead === this.#bytesRead
    this.#bytesRead = socket?.bytesRead
    if (this.#isUnawaited(ageMs)) settle(this.beganMs)
    else if (this.#unreadLooks > 2 && nowMs - this.#awaitedMs >= UNREAD_MS) settle(this.#awaitedMs)
    else this.#lookAfter(isUnread ? FIRST_LOOK_MS : Math.min(LOOK_MS_MAX, Math.ceil(ageMs / 2) + 1))
  }

  #isUnawaited(ageMs: number): boolean {
    const { hasLength, hidesReading, scope } = this.#options
    if (scope !== undefined && scope.site === undefined) return true
    if (!this.#isStream && hidesReading) return true
    const limitMs = this.#isStream && scope === undefined ? UNAWAITED_STREAM_MS : ENDLESS_MS
    return !hasLength && ageMs > limitMs
  }
}
