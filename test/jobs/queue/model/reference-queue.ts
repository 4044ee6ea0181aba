/**
 * The reference model: what a queue does on every storage, written for reading and not for speed.
 * Its messages are one array, and each rule is a filter over it.
 */

import type { QueueRefusalCode } from '../../../../src/core/wire/index.ts'
import type { QueueConfig, QueueSendOptions } from '../../../../src/jobs/wire/index.ts'

/** The ways in which storages differ. `docs/reference/queues.md` states each of them. */
export interface Traits {
  /** Whether a returned message goes before older messages of the same priority. */
  readonly returnedGoFirst: boolean
  /** Whether the messages in flight return when the node restarts. */
  readonly restartEndsDeliveries: boolean
}

export interface Send {
  readonly content: number
  readonly id?: string | undefined
  readonly isFireAndForget: boolean
  readonly options: QueueSendOptions
}

export interface Message {
  readonly id: string
  readonly content: number
  readonly options: QueueSendOptions
  readonly maxRetries: number
  readonly timeoutSeconds: number
  state: 'waiting' | 'in flight' | 'dead'
  rank: number
  /** Its position in the order of sending. */
  order: number
  sentAt: number
  /** When its delay ends or, in flight, when its visibility timeout does. */
  dueAt: number
  attempts: number
  isReplaced: boolean
}

const REPEAT_SECONDS = 300

const newCounts = () => ({
  messages_sent: 0,
  messages_received: 0,
  messages_acknowledged: 0,
  messages_requeued: 0,
  messages_failed: 0,
  messages_expired: 0,
  messages_refused: 0,
  messages_duplicate: 0,
  messages_redriven: 0,
  messages_replaced: 0,
  dead_letters_dropped: 0,
})

const fairKeyOf = ({ options }: Pick<Send, 'options'>) => options.fair_key ?? ''
const orderKeyOf = ({ options }: Message) => options.order_key ?? options.replace_key

export class ReferenceQueue {
  readonly #traits: Traits
  config: QueueConfig
  isPaused = false
  counts = newCounts()
  /** The time in seconds. */
  #now = 0
  #nextOrder = 0
  /** Dead letters stand here in the order of their deaths. */
  #messages: Message[] = []
  /** The ids and contents of recent sends. Those of `fire_and_forget` messages are not stored. */
  #recent: { key: string; until: number; isStored: boolean }[] = []

  constructor(config: QueueConfig, traits: Traits) {
    this.config = config
    this.#traits = traits
  }

  copy(): ReferenceQueue {
    const copy = new ReferenceQueue(this.config, this.#traits)
    Object.assign(copy, { isPaused: this.isPaused, counts: { ...this.counts } })
    copy.#now = this.#now
    copy.#nextOrder = this.#nextOrder
    copy.#messages = structuredClone(this.#messages)
    copy.#recent = [...this.#recent]
    return copy
  }

  in(state: Message['state']): Message[] {
    return this.#messages.filter((message) => message.state === state)
  }

  isDelayed(message: Message): boolean {
    return message.state === 'waiting' && message.dueAt > this.#now
  }

  get isFair(): boolean {
    const { fair_share, max_in_flight_per_key, max_size_per_key } = this.config
    return fair_share === true || (max_in_flight_per_key ?? max_size_per_key ?? null) !== null
  }

  /** @param id The id that the queue has given to the message, if it accepts it. */
  send(send: Send, id: string): 'accepted' | QueueRefusalCode {
    const { config, counts } = this
    const { content, options } = send
    if (this.#isRecent(`id ${send.id}`)) {
      counts.messages_duplicate++
      return 'accepted'
    }
    const refusal = this.#refusalOf(send)
    if (refusal !== undefined) {
      counts[refusal === 'duplicate_message' ? 'messages_duplicate' : 'messages_refused']++
      return refusal
    }
    const remember = (key: string, seconds: number) =>
      this.#recent.push({ key, until: this.#now + seconds, isStored: !send.isFireAndForget })
    if (send.id !== undefined) remember(`id ${send.id}`, REPEAT_SECONDS)
    if (config.enable_deduplication)
      remember(`content ${content}`, config.deduplication_window_seconds)
    if (send.isFireAndForget) return 'accepted'

    for (const older of this.#withReplaceKey(options.replace_key)) {
      older.isReplaced = true
      if (older.state !== 'in flight') this.#remove(older, 'messages_replaced')
    }
    counts.messages_sent++
    this.#messages.push({
      id,
      content,
      options,
      maxRetries: options.max_retries ?? config.max_retries,
      timeoutSeconds: config.default_visibility_timeout_seconds,
      isReplaced: false,
      ...this.#asNewlySent(options),
      dueAt: this.#now + (options.delay_seconds ?? 0),
    })
    return 'accepted'
  }

  #refusalOf(send: Send): QueueRefusalCode | undefined {
    const { content, isFireAndForget, options } = send
    if (this.config.enable_deduplication && this.#isRecent(`content ${content}`))
      return 'duplicate_message'
    if (options.fair_key !== undefined && !this.isFair) return 'queue_not_fair'
    const noRoom = this.#roomRefusal(send)
    const replacesUndelivered = this.#withReplaceKey(options.replace_key).some(
      ({ attempts }) => attempts === 0,
    )
    if (noRoom !== undefined && (isFireAndForget || !replacesUndelivered)) return noRoom
    return isFireAndForget && this.isPaused ? 'queue_paused' : undefined
  }

  #roomRefusal(send: Send): QueueRefusalCode | undefined {
    const { max_size, max_size_per_key } = this.config
    const waiting = this.in('waiting')
    const ofKey = waiting.filter((message) => fairKeyOf(message) === fairKeyOf(send)).length
    const mayUseReserve = this.isFair && send.options.fair_key !== undefined && ofKey === 0
    if (waiting.length >= max_size + (mayUseReserve ? Math.floor(max_size / 10) : 0))
      return 'queue_full'
    return ofKey >= (max_size_per_key ?? Number.POSITIVE_INFINITY) ? 'key_full' : undefined
  }

  /**
   * Delivers up to `max` messages.
   * @param preferred A fair queue may serve its keys in any order. These ids say which it chose.
   */
  receive(max: number, preferred: readonly string[]): Message[] {
    const taken: Message[] = []
    while (
      taken.length < max &&
      !this.isPaused &&
      this.in('in flight').length < this.config.max_in_flight
    ) {
      const candidates = this.#firstOfEachLane()
      const next = candidates.find(({ id }) => id === preferred[taken.length]) ?? candidates[0]
      if (next === undefined) break
      next.state = 'in flight'
      next.attempts++
      next.dueAt = this.#now + next.timeoutSeconds
      this.counts.messages_received++
      taken.push(next)
    }
    return taken
  }

  /** Returns the waiting messages that are not delayed, in the order of delivery. */
  ready(): Message[] {
    const returned = ({ attempts }: Message) => Number(this.#traits.returnedGoFirst && attempts > 0)
    return this.in('waiting')
      .filter((message) => !this.isDelayed(message))
      .sort((a, b) => b.rank - a.rank || returned(b) - returned(a) || a.order - b.order)
  }

  /** A fair queue has a lane for each key, and any other queue has one lane. */
  #firstOfEachLane(): Message[] {
    const inFlightMax = this.config.max_in_flight_per_key ?? Number.POSITIVE_INFINITY
    const deliverable = this.ready().filter(
      (message) =>
        !this.#waitsForOrderKey(message) &&
        this.in('in flight').filter((other) => fairKeyOf(other) === fairKeyOf(message)).length <
          inFlightMax,
    )
    const lanes = Map.groupBy(deliverable, (message) => (this.isFair ? fairKeyOf(message) : ''))
    return [...lanes.values()].flatMap((lane) => lane.slice(0, 1))
  }

  /** Once a message has been delivered, it holds its order key until it ends. */
  #waitsForOrderKey(message: Message): boolean {
    const key = orderKeyOf(message)
    const holds = (other: Message) =>
      orderKeyOf(other) === key && other.state !== 'dead' && other.attempts > 0
    return key !== undefined && !holds(message) && this.#messages.some(holds)
  }

  acknowledge(id: string, attempt: number): boolean {
    const message = this.#inFlight(id, attempt)
    if (message !== undefined) this.#remove(message, 'messages_acknowledged')
    return message !== undefined
  }

  reject(id: string, attempt: number, requeue: boolean, delaySeconds?: number): boolean {
    const message = this.#inFlight(id, attempt)
    if (message !== undefined) this.#fail(message, requeue, delaySeconds)
    return message !== undefined
  }

  /** A consumer that stops returns a message that no handler has seen. That costs no attempt. */
  release(id: string, attempt: number): boolean {
    const message = this.#inFlight(id, attempt)
    if (message === undefined) return false
    message.attempts--
    this.#waitAgain(message, 0)
    return true
  }

  extend(id: string, attempt: number, seconds: number): boolean {
    const message = this.#inFlight(id, attempt)
    if (message !== undefined) message.dueAt = Math.max(message.dueAt, this.#now + seconds)
    return message !== undefined
  }

  #fail(
    message: Message,
    requeue: boolean,
    delaySeconds = this.config.retry_backoff_seconds,
  ): void {
    if (requeue && !this.#hasNoAttemptLeft(message)) {
      this.counts.messages_requeued++
      this.#waitAgain(message, delaySeconds)
      return
    }
    this.#remove(message, 'messages_failed')
    if (message.isReplaced) this.counts.messages_replaced++
    if (message.isReplaced || !this.config.enable_dead_letter_queue) return
    message.state = 'dead'
    this.#messages.push(message)
    for (const oldest of this.in('dead').slice(
      0,
      -(this.config.dead_letters_max ?? Number.POSITIVE_INFINITY),
    ))
      this.#remove(oldest, 'dead_letters_dropped')
  }

  #hasNoAttemptLeft({ attempts, maxRetries }: Message): boolean {
    return attempts >= (this.config.dead_letter_max_receives ?? maxRetries + 1)
  }

  #waitAgain(message: Message, delaySeconds: number): void {
    message.state = 'waiting'
    message.dueAt = this.#now + delaySeconds
    if (message.isReplaced) this.#remove(message, 'messages_replaced')
    this.#expire()
  }

  /**
   * Lets time pass.
   * @param deaths Messages that time out together may die in any order. These ids say which it was.
   */
  advance(seconds: number, deaths: readonly string[]): void {
    this.#now += seconds
    const late = this.in('in flight').filter(({ dueAt }) => dueAt <= this.#now)
    for (const message of late.sort((a, b) => deaths.indexOf(a.id) - deaths.indexOf(b.id)))
      this.#fail(message, true)
    this.#expire()
  }

  #expire(): void {
    const ttl = this.config.message_ttl_seconds ?? Number.POSITIVE_INFINITY
    for (const message of this.in('waiting'))
      if (message.sentAt + ttl <= this.#now) this.#remove(message, 'messages_expired')
  }

  purge(): number {
    const waiting = this.in('waiting')
    this.#messages = this.#messages.filter((message) => !waiting.includes(message))
    return waiting.length
  }

  /** Redrives one dead letter or all, oldest first, while there is room. */
  redrive(id?: string): number {
    const room = Math.max(0, this.config.max_size - this.in('waiting').length)
    const letters = this.in('dead')
      .filter((letter) => id === undefined || letter.id === id)
      .slice(0, room)
    for (const letter of letters) Object.assign(letter, this.#asNewlySent(letter.options))
    this.counts.messages_redriven += letters.length
    return letters.length
  }

  reconfigure(config: QueueConfig): void {
    this.config = config
    this.#expire()
  }

  /** @param deaths As in {@link advance}. */
  restart(deaths: readonly string[]): void {
    this.counts = newCounts()
    this.#recent = this.#recent.filter(({ isStored }) => isStored)
    if (!this.#traits.restartEndsDeliveries) return
    this.#messages = this.#messages.filter(({ isReplaced }) => !isReplaced)
    const interrupted = this.in('in flight').sort(
      (a, b) => deaths.indexOf(a.id) - deaths.indexOf(b.id),
    )
    for (const message of interrupted)
      if (this.#hasNoAttemptLeft(message)) this.#fail(message, false)
    for (const message of this.in('in flight')) this.#waitAgain(message, 0)
  }

  #asNewlySent({ priority }: QueueSendOptions) {
    const rank = priority ?? 0
    const now = this.#now
    return {
      state: 'waiting' as const,
      rank,
      order: this.#nextOrder++,
      sentAt: now,
      dueAt: now,
      attempts: 0,
    }
  }

  #isRecent(key: string): boolean {
    return this.#recent.some((one) => one.key === key && one.until > this.#now)
  }

  #withReplaceKey(key: string | null | undefined): Message[] {
    return this.#messages.filter(({ options }) => key !== undefined && options.replace_key === key)
  }

  #inFlight(id: string, attempt: number): Message | undefined {
    return this.in('in flight').find((message) => message.id === id && message.attempts === attempt)
  }

  #remove(message: Message, count: keyof ReferenceQueue['counts']): void {
    this.#messages = this.#messages.filter((other) => other !== message)
    this.counts[count]++
  }
}
