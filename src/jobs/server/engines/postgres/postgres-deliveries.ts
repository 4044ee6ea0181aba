/**
 * Takes messages from PostgreSQL for the consumers of this node. It takes only what a consumer
 * wants now, so that the rest stays available to the other nodes.
 */
import type { Cancel } from '../../../../core/base/index.ts'
import { logOncePer } from '../../../../core/telemetry/index.ts'
import { errorLine, workflowOfQueue } from '../../../../core/wire/index.ts'
import { EVENTS_QUEUE, type ReceivedQueueMessage } from '../../../wire/index.ts'
import { QueueMessageTooLargeError } from '../../front/errors.ts'
import { timeoutMsOf } from '../../front/jobs/job-parts.ts'
import { isFair } from '../../front/key-options.ts'
import { messageIn } from '../../front/message-format.ts'
import { fitting } from '../../front/message-size.ts'
import type { ReceiveRequest, Receiver } from '../../front/receivers.ts'
import { FlowTurns } from './flow-turns.ts'
import { keyLimitsOf } from './postgres-fair-share.ts'
import { type PostgresRows, retried } from './postgres-rows.ts'
import type { PostgresSettlements } from './postgres-settlements.ts'

/**
 * Reports the messages that this node has delivered.
 * @param consumer The consumer's id, or an empty string for the subscribers of the node.
 */
export type DeliveryListener = (consumer: string, messages: number) => void

interface Taken {
  readonly messages: ReceivedQueueMessage[]
  /** Identifies the fetch. */
  readonly token: string
}

/** The number of messages that the subscribers of one node may have at a time. */
const PUSHED_MAX = 100
const LOG_INTERVAL_MS = 10_000
/** A shorter wait may well end before the next poll, so it always begins with a fetch. */
const POLLED_WAIT_SECONDS = 1

export class PostgresDeliveries {
  readonly #rows: PostgresRows
  readonly #settlements: PostgresSettlements
  readonly #onDelivered: DeliveryListener
  readonly #warnings: ReturnType<typeof logOncePer>
  /** Set only for the queue of events. */
  readonly #flows: FlowTurns | undefined
  /** The number of messages requested by statements that are still running. */
  #asked = 0
  /** Resolves when the running fetch statements have finished. */
  #taking: Promise<void> = Promise.resolve()
  /** Whether the latest take was stopped by `max_in_flight`. */
  #isAtLimit = false
  #cancelRateWait: Cancel | undefined
  #isDispatching = false
  #hasConsumer = false

  constructor(rows: PostgresRows, settlements: PostgresSettlements, onDelivered: DeliveryListener) {
    this.#rows = rows
    this.#settlements = settlements
    this.#onDelivered = onDelivered
    this.#flows = rows.state.name === EVENTS_QUEUE ? new FlowTurns(rows.store) : undefined
    this.#warnings = logOncePer({ clock: rows.state.env.clock, intervalMs: LOG_INTERVAL_MS })
    rows.wakeUps.listen(() => this.#dispatch())
    settlements.onLeftFlight(() => this.leftFlight())
  }

  /**
   * @throws {QueueMessageTooLargeError} If not even the first message fits. No message is taken in
   *   that case.
   */
  async take(request: ReceiveRequest): Promise<ReceivedQueueMessage[]> {
    if (this.#rows.state.gate.is('held')) return []
    this.#hasConsumer = true
    if (this.#mayJustWait(request)) return []
    const { token, messages } = await this.#takeFitting(request)
    // The consumer may have given up while the database was slow.
    if (request.call?.abortReason !== undefined || request.signal?.aborted === true) {
      await this.#giveBack(token, messages)
      return []
    }
    for (const message of messages) this.#countReceived(message, 1)
    return messages
  }

  #mayJustWait({ waitSeconds = 0 }: ReceiveRequest): boolean {
    const { absences, counts, slots, state } = this.#rows
    if (waitSeconds < POLLED_WAIT_SECONDS || counts.waiting > counts.delayed || slots.hasCancelling)
      return false
    return absences.hasNoMessage(state.receivers.expiredMs)
  }

  /** A fetch at a limited rate must lock the queue first, and so takes no new messages along. */
  get mayDeliverOnInsert(): boolean {
    const { config, gate } = this.#rows.state
    return this.#hasConsumer && gate.isOpen && config.max_deliveries_per_second === null
  }

  /** Called when deliveries may have ended, so that `max_in_flight` may allow new ones. */
  leftFlight(): void {
    const wasAtLimit = this.#isAtLimit
    this.#isAtLimit = false
    if (wasAtLimit) this.#rows.wakeUps.wakeThisNode()
  }

  close(): void {
    this.#cancelRateWait?.()
  }

  #dispatch(): void {
    const { state, wakeUps } = this.#rows
    if (this.#isDispatching || !state.gate.isOpen) return
    if (state.receivers.size === 0 && !this.#canPush) return
    this.#isDispatching = true
    const countBefore = wakeUps.count
    this.#serveAll().then(
      () => {
        this.#isDispatching = false
        if (wakeUps.count !== countBefore) this.#dispatch()
      },
      (error: unknown) => {
        this.#isDispatching = false
        this.#warnings.log(state.name, (more) =>
          state.log.warn(
            `queue ${state.name}: reading its messages failed, and will be retried: ${errorLine(error)}${more}`,
          ),
        )
      },
    )
  }

  get #canPush(): boolean {
    return this.#rows.state.subscriptions.size > 0 && this.#settlements.pushed.size < PUSHED_MAX
  }

  async #serveAll(): Promise<void> {
    const { gate, receivers } = this.#rows.state
    // The store combines the requests made in one tick into one statement.
    for (let isMore = receivers.size > 0; isMore;) {
      const served = await Promise.all(receivers.list().map((one) => this.#serveReceiver(one)))
      isMore = served.every(Boolean) && receivers.size > 0
    }
    while (this.#canPush && gate.isOpen) {
      const { token, messages } = await this.#takeRows(
        PUSHED_MAX - this.#settlements.pushed.size,
        undefined,
      )
      if (messages.length === 0) return
      const unwanted = messages.filter((message) => !this.#push(message))
      if (unwanted.length === 0) continue
      // The subscriber of these messages unsubscribed while they were being fetched.
      await this.#giveBack(token, unwanted)
      return
    }
  }

  /** Resolves with false if there is nothing for the receiver now. */
  async #serveReceiver(receiver: Receiver): Promise<boolean> {
    const { receivers } = this.#rows.state
    try {
      const { token, messages } = await this.#takeFitting(receiver.request)
      if (messages.length === 0) return false
      if (!receivers.answer(receiver, messages)) await this.#giveBack(token, messages)
      else for (const message of messages) this.#countReceived(message, 1)
    } catch (error) {
      if (!(error instanceof QueueMessageTooLargeError)) throw error
      receivers.refuse(receiver, error)
    }
    return true
  }

  #push(message: ReceivedQueueMessage): boolean {
    const targets = this.#rows.state.subscriptions.targets(message.topic)
    if (targets.length === 0) return false
    this.#countReceived(message, targets.length)
    this.#settlements.pushed.push(message, targets)
    return true
  }

  #countReceived({ message_id: id }: ReceivedQueueMessage, consumers: number): void {
    const { env, log, name, tally } = this.#rows.state
    tally.received(consumers, env.clock.monotonic())
    if (log.debugOn) log.debug(`delivered queue=${name} id=${id}`)
  }

  async #takeFitting(request: ReceiveRequest): Promise<Taken> {
    const { token, messages } = await this.#takeCancellingFirst(request)
    let taken: ReceivedQueueMessage[] = []
    try {
      taken = fitting(this.#rows.state.name, messages, request.bytesMax)
      return { token, messages: taken }
    } finally {
      await this.#giveBack(token, messages.slice(taken.length))
    }
  }

  #takeCancellingFirst({ max = 1, onlyCancelling, subscriberId }: ReceiveRequest): Promise<Taken> {
    const { slots } = this.#rows
    const others = () =>
      onlyCancelling
        ? Promise.resolve({ token: '', messages: [] })
        : this.#takeRows(max, subscriberId)
    if (!slots.hasCancelling) return others()
    slots.hasCancelling = false
    return this.#takeRows(max, subscriberId, { onlyCancelling: true }).then((taken) => {
      if (taken.messages.length === 0) return others()
      slots.hasCancelling = true
      return taken
    })
  }

  get #flightRoom(): number {
    const { counts, state } = this.#rows
    return state.config.max_in_flight - counts.inFlight - this.#asked
  }

  /** @param consumer The consumer's id, or undefined for the subscribers of this node. */
  async #takeRows(
    max: number,
    consumer: string | undefined,
    { onlyCancelling = false } = {},
  ): Promise<Taken> {
    const { absences, counts, number, state, store, wakeUps } = this.#rows
    while (this.#flightRoom <= 0 && this.#asked > 0 && !onlyCancelling) await this.#taking
    const room = onlyCancelling ? max : this.#flightRoom
    if (room <= 0) {
      if (!this.#isAtLimit) state.tally.reachedInFlightLimit()
      this.#isAtLimit = true
      return { token: '', messages: [] }
    }
    const { config } = state
    const patterns = consumer === undefined ? state.subscriptions.topicPatterns() : ['#']
    const wanted = Math.min(max, room)
    const askedMs = state.env.clock.monotonic()
    const wakes = wakeUps.count
    this.#asked += wanted
    const answer = (this.#flows ?? store)
      .fetch(number, {
        max: wanted,
        consumer,
        topics: patterns.includes('#') ? null : patterns,
        lifetimeSeconds: config.message_ttl_seconds,
        perSecond: config.max_deliveries_per_second,
        keyLimits: keyLimitsOf(config),
        onlyCancelling,
      })
      .finally(() => {
        this.#asked -= wanted
      })
    // The result is dropped, because it would hold this answer and all earlier ones.
    this.#taking = Promise.allSettled([this.#taking, answer]).then(() => {})
    const { token, messages, waitSeconds } = await answer
    // A short fetch has emptied the queue, unless a rate has stopped it. The next plain fetch is
    // still worth its statement, because it carries the acknowledgements. A run is acknowledged
    // long after the next fetch, which would therefore carry nothing.
    const hasRuns = workflowOfQueue(state.name) !== undefined
    const isTrusted = isFair(config) || (hasRuns && config.max_deliveries_per_second === null)
    const isShort = messages.length < (isTrusted ? wanted : 1)
    absences.fetched(wakes, { isEmpty: isShort && consumer !== undefined && !onlyCancelling })
    if (waitSeconds > 0 && !state.isClosed) {
      this.#cancelRateWait?.()
      this.#cancelRateWait = state.env.timers.after(waitSeconds * 1000, () =>
        wakeUps.wakeThisNode(),
      )
    }
    if (messages.length === 0) return { token, messages: [] }
    counts.move('waiting', 'inFlight', messages.length)
    this.#onDelivered(consumer ?? '', messages.length)
    const taken = messages.map(({ attempt, body }) => ({
      ...messageIn(body, state.storedDefaults),
      attempt,
      token,
    }))
    this.#settlements.taken?.delivered(taken, consumer)
    const at = messages.findLast(({ insertedAt }) => insertedAt !== undefined)?.insertedAt
    if (at !== undefined && hasRuns) {
      // Only the database can tell the worker when a run's deadline is.
      const fresh = taken.filter(
        ({ options }, place) =>
          messages[place]?.insertedAt !== undefined && timeoutMsOf(options) === undefined,
      )
      const fairKeys = new Map(
        fresh.map(({ message_id, options }) => [message_id, options.fair_key]),
      )
      this.#settlements.jobs.steps.inserted = { fairKeys, token, at, askedMs }
    }
    return { token, messages: taken }
  }

  /** Puts messages that were fetched but not delivered back into the queue. */
  async #giveBack(token: string, messages: readonly ReceivedQueueMessage[]): Promise<void> {
    if (messages.length === 0) return
    const { counts, number, state, store, wakeUps } = this.#rows
    const ids = messages.map(({ message_id }) => message_id)
    await retried(state, () => store.giveBack(number, token, ids))
    counts.move('inFlight', 'waiting', ids.length)
    wakeUps.wakeAllNodes()
  }
}
