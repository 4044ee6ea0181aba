/**
 * Tracks what the counts of a queue do not show: which consumers take its messages, which have
 * disappeared, which are stuck, why messages fail, and how fast the queue fills.
 *
 * A consumer that uses long polling is expected to take future messages too. If the last such
 * consumer disappears while messages are waiting, that is a fault. A consumer that never waited may
 * just run occasionally.
 */
import { type Cancel, type Clock, copiedText, type Timers } from '../../../core/base/index.ts'
import type { Caller } from '../../../core/rpc/index.ts'
import { extendsMessages } from '../../../core/wire/index.ts'
import type { QueueStatistics } from '../../wire/index.ts'
import type { Blocked, Failing, HoldingConsumer, QueueTrouble } from '../front/counts/fact-types.ts'
import { KnownConsumer } from '../front/counts/known-consumer.ts'
import type { Queue } from '../front/queue.ts'
import { Absences } from './absences.ts'

export interface ConsumerWatchDeps {
  readonly clock: Clock
  readonly timers: Timers
  queues(): readonly Queue[]
  /** Returns the id of this node. */
  nodeId(): string
  /** Returns where a caller is connected. */
  placeOf(caller: Caller): Pick<KnownConsumer, 'address' | 'node'>
  /** Called every few seconds, for each queue. */
  looked?(queue: Queue): void
}

/** The state that is kept for a queue between samples. */
class WatchedQueue {
  readonly consumers = new Map<string, KnownConsumer>()
  readonly absences = new Absences()
  /** The number of waiting messages in each recent sample. */
  waiting: readonly number[] = []
  /** The time of the latest sample, in monotonic milliseconds. */
  lookedMs: number | undefined
  /** Since when messages have been waiting without a consumer. */
  unattendedMs: number | undefined
  /** Since when messages have been waiting while consumers hold others and acknowledge none. */
  blockedMs: number | undefined
  /** The number of successfully handled messages at the latest sample. */
  done = -1
  /**
   * The longest time that a message took from delivery to acknowledgement. `longestAtMs` is when
   * that was observed.
   */
  longestMs = 0
  longestAtMs = 0
}

const SAMPLE_MS = 5_000
/** The number of samples that are kept, which covers two minutes. */
const SAMPLES_KEPT = 24
/**
 * The minimum number of samples (one minute) for judging growth. A queue counts as filling only if
 * it grew in both halves of the window, which a single burst does not do.
 */
const SAMPLES_MIN = 12
const QUEUES_MAX = 1_000
const CONSUMERS_MAX = 100
const HOLDING_MAX = 10
const ERRORS_MAX = 5
const REMEMBERED_SECONDS = 3_600
/**
 * The longest processing time is remembered for over a day, because a long job may run once a day.
 */
const LONGEST_KEPT_MS = 25 * 3_600_000
/** The margin above the longest observed processing time, because jobs sometimes take longer. */
const LONGER = 1.5
/**
 * How long a queue must be blocked before its consumers are reported. Before that, a message may be
 * about to be acknowledged.
 */
const BLOCKED_MS = 30_000
/** Dead letter errors are reported only if they occurred within this time. */
const DEATHS_SECONDS = 300
const NAME_MAX = 200
/** How often a working consumer extends its deadline in each visibility timeout. */
const EXTENSIONS = 3
const EXTENSION_LATE_MS = 5_000

export class ConsumerWatch {
  readonly #deps: ConsumerWatchDeps
  readonly #all = new Map<string, WatchedQueue>()
  readonly stop: Cancel

  constructor(deps: ConsumerWatchDeps) {
    this.#deps = deps
    this.stop = deps.timers.every(SAMPLE_MS, () => this.#sample())
  }

  /**
   * Records that a consumer has asked for messages.
   * @param waits Whether the consumer also waits for messages that arrive later.
   */
  asked(queue: string, id: string, caller: Caller, waits: boolean): KnownConsumer {
    const { consumers } = this.#watched(queue)
    let known = consumers.get(id)
    if (known === undefined) {
      const kept = copiedText(id, NAME_MAX)
      known = new KnownConsumer(kept)
      consumers.set(kept, known)
      if (consumers.size > CONSUMERS_MAX) consumers.delete(consumers.keys().next().value as string)
    }
    if (known.node === '' || known.connectionId !== caller.connectionId) {
      known.connectionId = caller.connectionId
      const { address, node } = this.#deps.placeOf(caller)
      known.address = address
      known.node = node
    }
    known.askedAt = this.#deps.clock.wall()
    if (waits) known.hasWaited = true
    return known
  }

  /** Returns the consumers that asked for messages within the last hour, most recent first. */
  consumers(queue: string): readonly KnownConsumer[] {
    return this.#recent(this.#all.get(queue), this.#deps.clock.wall())
  }

  of(queue: Queue): QueueTrouble {
    const nowMs = this.#deps.clock.monotonic()
    const now = this.#deps.clock.wall()
    const known = this.#all.get(queue.name)
    const failing = this.#failingOf(queue, nowMs)
    const blocked = known && this.#blockedOf(queue, known, nowMs, now)
    const deaths = queue.outcomes.deaths
      .list()
      .filter(({ lastAt }) => now - lastAt <= DEATHS_SECONDS)
      .slice(0, ERRORS_MAX)
    return {
      ...(known && this.#unattendedOf(queue, known, nowMs, now)),
      deaths:
        deaths.length === 0
          ? undefined
          : deaths.map(({ count, error, lastAt, lately }) => ({
              reason: error,
              count,
              last_at: lastAt,
              lately,
            })),
      full_in_seconds: known && fullInSeconds(known.waiting, queue.config.max_size),
      failing,
      blocked,
    }
  }

  #watched(name: string): WatchedQueue {
    let one = this.#all.get(name)
    if (one === undefined) {
      one = new WatchedQueue()
      this.#all.set(name, one)
      if (this.#all.size > QUEUES_MAX) this.#all.delete(this.#all.keys().next().value as string)
    }
    return one
  }

  #recent(one: WatchedQueue | undefined, at: number): KnownConsumer[] {
    return [...(one?.consumers.values() ?? [])]
      .filter(({ askedAt }) => at - askedAt <= REMEMBERED_SECONDS)
      .sort((a, b) => b.askedAt - a.askedAt)
  }

  #sample(): void {
    const { clock, looked, queues } = this.#deps
    const nowMs = clock.monotonic()
    const listed = queues()
    const names = new Set(listed.map(({ name }) => name))
    for (const name of this.#all.keys()) if (!names.has(name)) this.#all.delete(name)
    for (const queue of listed) {
      const counts = queue.statistics()
      const { current_queue_size: waiting } = counts
      for (const id of waitingConsumers(queue))
        this.#watched(queue.name).absences.sawWaitingConsumer(id, nowMs)
      if (waiting > 0 || this.#all.has(queue.name))
        sampleQueue(queue, counts, this.#watched(queue.name), nowMs)
      looked?.(queue)
    }
  }

  #unattendedOf(
    queue: Queue,
    known: WatchedQueue,
    nowMs: number,
    now: number,
  ): QueueTrouble | undefined {
    const { unattendedMs: sinceMs } = known
    const isUnattended =
      sinceMs !== undefined && unattendedSince(queue, queue.statistics(), nowMs) !== undefined
    if (!isUnattended) return undefined
    const seconds = (nowMs - sinceMs) / 1000
    return {
      unattended_seconds: seconds,
      grace_seconds: known.absences.graceSeconds(queue, [...known.consumers.values()], sinceMs),
      consumer_interval_seconds: queue.config.consumer_interval_seconds ?? undefined,
      // Count from when the queue became unattended, so that a consumer stays listed as missing
      // however long ago that was.
      lost_consumers: this.#recent(known, now - seconds)
        .filter(({ hasWaited }) => hasWaited)
        .slice(0, HOLDING_MAX)
        .map(({ shown }) => shown),
    }
  }

  #blockedOf(queue: Queue, known: WatchedQueue, nowMs: number, now: number): Blocked | undefined {
    const { blockedMs, done, longestMs } = known
    if (blockedMs === undefined || nowMs - blockedMs < BLOCKED_MS || doneIn(queue) !== done)
      return undefined
    // A consumer that reports progress is not stuck.
    const reportedAt = queue.progress().at(-1)?.reported_at ?? 0
    const seconds = Math.min((nowMs - blockedMs) / 1000, now - reportedAt)
    const held = queue.heldMessages()
    const visibility = [...held.values()].map(({ visibilitySeconds }) => visibilitySeconds)
    return {
      seconds,
      allowed_seconds: Math.max((longestMs * LONGER) / 1000, ...visibility),
      consumers: this.#holding(queue, known, held, seconds, nowMs),
    }
  }

  #holding(
    queue: Queue,
    known: WatchedQueue,
    held: ReturnType<Queue['heldMessages']>,
    seconds: number,
    nowMs: number,
  ): HoldingConsumer[] {
    const nodeId = this.#deps.nodeId()
    if (queue.shared !== undefined)
      return queue.shared
        .services()
        .filter(({ inFlight }) => inFlight > 0)
        .slice(0, HOLDING_MAX)
        .map(({ consumer, inFlight, node }) => ({
          consumer: consumer === '' ? 'subscribers of the node' : consumer,
          node,
          address: '',
          in_flight: inFlight,
          seconds,
        }))
    return [...held]
      .sort(([, a], [, b]) => a.sinceMs - b.sinceMs)
      .slice(0, HOLDING_MAX)
      .map(([consumer, { count, sinceMs }]) => {
        const { address = '', node = nodeId } = known.consumers.get(consumer) ?? {}
        return { consumer, node, address, in_flight: count, seconds: (nowMs - sinceMs) / 1000 }
      })
  }

  #failingOf(queue: Queue, nowMs: number): Failing | undefined {
    const streak = queue.outcomes.streak(nowMs)
    if (streak === undefined) return undefined
    // In a shared queue, consumers on other nodes may successfully handle the messages that fail
    // here.
    const nodeId = this.#deps.nodeId()
    if (queue.shared?.services().some(({ node }) => node !== nodeId) === true) return undefined
    const { acknowledged, beganMs, errors, latestMs, messages } = streak
    return {
      seconds: (nowMs - beganMs) / 1000,
      latest_seconds: (nowMs - latestMs) / 1000,
      messages,
      acknowledged,
      errors: errors.slice(0, ERRORS_MAX).map(({ count, error }) => ({ error, count })),
    }
  }
}

/**
 * Returns the subscribers, whose id is empty, and the loops of `consume` that any node of a shared
 * queue has lately served. Both go on waiting for messages, unless they have left again at once.
 */
function waitingConsumers({ shared }: Queue): string[] {
  return (shared?.services() ?? [])
    .filter(({ isBrief }) => !isBrief)
    .map(({ consumer }) => consumer)
    .filter((id) => id === '' || extendsMessages(id))
}

function sampleQueue(
  queue: Queue,
  counts: QueueStatistics,
  known: WatchedQueue,
  nowMs: number,
): void {
  const { current_in_flight_count: inFlight, current_queue_size: waiting } = counts
  known.waiting = [...known.waiting, waiting].slice(-SAMPLES_KEPT)
  const { outcomes } = queue
  if (outcomes.longestMs >= known.longestMs || nowMs - known.longestAtMs > LONGEST_KEPT_MS) {
    known.longestMs = outcomes.longestMs
    known.longestAtMs = nowMs
  }
  outcomes.longestMs = 0
  const done = doneIn(queue)
  const isAwaited = waiting > notReadyIn(queue) || isHeldByInFlight(queue)
  const isBlocked = !queue.isPaused && inFlight > 0 && isAwaited && done === known.done
  if (isBlocked) known.blockedMs ??= known.lookedMs ?? nowMs
  else known.blockedMs = undefined
  // A consumer may have come and gone between two samples, or may be on another node.
  const wasServed = done > known.done
  known.done = done
  const unattendedMs = unattendedSince(queue, counts, nowMs)
  if (known.unattendedMs !== undefined && (unattendedMs === undefined || wasServed)) {
    known.absences.ended(known.unattendedMs, nowMs)
    known.unattendedMs = undefined
  }
  known.unattendedMs ??= unattendedMs
  if (known.unattendedMs !== undefined) known.absences.lasts(queue, known.unattendedMs, nowMs)
  known.lookedMs = nowMs
}

/** Returns the number of waiting messages that no consumer could get now. */
function notReadyIn(queue: Queue): number {
  return queue.delayedCount + (queue.heldByKey()?.messages ?? 0)
}

/** Whether messages are waiting for a consumer to finish another message with their key. */
function isHeldByInFlight(queue: Queue): boolean {
  return queue.heldByKey()?.keys.some(({ limit }) => limit === 'max_in_flight_per_key') === true
}

/**
 * Returns a counter of the consumers' progress. For a shared queue it includes deliveries, because
 * this node knows what consumers on other nodes take, but not what they acknowledge.
 */
function doneIn({ outcomes, shared }: Queue): number {
  const taken = shared?.services().reduce((sum, service) => sum + service.taken, 0) ?? 0
  return outcomes.acknowledged + taken
}

/**
 * Returns since when deliverable messages have had no consumer. That is now or, if consumers still
 * hold messages, when they were last heard from. Returns undefined if the queue has an active
 * consumer.
 */
function unattendedSince(queue: Queue, counts: QueueStatistics, nowMs: number): number | undefined {
  const isWaiting =
    !queue.isPaused &&
    counts.current_queue_size > notReadyIn(queue) &&
    queue.subscriptionCount + counts.waiting_receivers === 0
  if (!isWaiting) return undefined
  if (counts.current_in_flight_count === 0) return nowMs
  const held = [...queue.heldMessages()]
  const areGone = held.every(
    ([id, { heardMs, visibilitySeconds }]) =>
      extendsMessages(id) &&
      nowMs - heardMs > (visibilitySeconds * 1000) / EXTENSIONS + EXTENSION_LATE_MS,
  )
  if (held.length === 0 || !areGone) return undefined
  return Math.max(...held.map(([, { heardMs }]) => heardMs))
}

/**
 * Estimates when a queue will be full, or returns undefined if it is not filling.
 * @param waiting The number of waiting messages in each sample, latest last.
 * @internal
 */
export function fullInSeconds(waiting: readonly number[], max: number): number | undefined {
  if (waiting.length < SAMPLES_MIN) return undefined
  const half = waiting.length >> 1
  const [first = 0, middle = 0, last = 0] = [waiting[0], waiting[half], waiting.at(-1)]
  const perLook = Math.min((middle - first) / half, (last - middle) / (waiting.length - 1 - half))
  return perLook > 0 ? (((max - last) / perLook) * SAMPLE_MS) / 1000 : undefined
}
