/**
 * Statistics of this node's queues. They are sampled every few seconds to compute rates and a short
 * verdict.
 */
import { type Clock, threeDigits } from '../../../core/base/index.ts'
import type { Gauges } from '../../../core/telemetry/index.ts'
import { commands, createCountRates } from '../../../core/telemetry/index.ts'
import {
  consumerProgram,
  type QueueDetail,
  type QueueRow,
  type QueueVerdict,
  workflowOfQueue,
} from '../../../core/wire/index.ts'
import { deliveriesMax, type QueueApi, type QueueFault } from '../../../jobs/server/index.ts'

type Queue = ReturnType<QueueApi['list']>[number]

interface Rates {
  readonly sent: number
  readonly acknowledged: number
}

export interface OwnQueue extends QueueRow {
  /**
   * An id that is the same on every node that serves the queue, or null if only this node has it.
   */
  readonly shared_id: string | null
}

export type Consumer = QueueDetail['consumer_list'][number]

/** What one node contributes to a queue that several nodes serve. */
export interface QueueShare {
  readonly row: OwnQueue
  readonly consumers: readonly Consumer[]
}

export const SUBSCRIBERS = 'subscribers of the node'

export interface QueueNumbersDeps {
  readonly clock: Clock
  readonly nodeId: string
  readonly clusterId: string
  /** Returns undefined while the node's queues are off. A declaration can turn them on later. */
  queues(): Pick<QueueApi, 'asked' | 'faultsOf' | 'get' | 'list'> | undefined
  nameOf(nodeId: string): string
}

/**
 * How long a consumer counts as present after its last poll. An idle consumer polls again within 20
 * s.
 */
const ASKED_AGAIN_SECONDS = 25
/**
 * A queue counts as steady if inflow and outflow differ by no more than this fraction of the
 * larger.
 */
const SHARE_STEADY = 0.05
/** After this long without a request, a verdict may have changed unnoticed. */
const WATCHED_SECONDS = 15

export class QueueNumbers {
  readonly #deps: QueueNumbersDeps
  readonly #counts: ReturnType<typeof createCountRates>
  /** A queue has no rates until it has two samples. */
  #rates = new Map<string, Rates>()
  readonly #verdicts = new Map<string, { summary: string; since: number | null; seenAt: number }>()

  constructor(deps: QueueNumbersDeps) {
    this.#deps = deps
    this.#counts = createCountRates(deps.clock, 'from first sample')
  }

  /**
   * Samples the queues and yields their chart values, fullest queue first.
   * @param scopeOf Returns the chart scope for a queue name.
   */
  *collect(scopeOf: (name: string) => string): Iterable<readonly [string, Gauges]> {
    const all = (this.#deps.queues()?.list() ?? [])
      .map((queue) => ({ name: queue.name, ...queue.statistics() }))
      .sort((a, b) => b.current_queue_size - a.current_queue_size)
    const names = new Set(all.map(({ name }) => name))
    for (const name of this.#verdicts.keys()) if (!names.has(name)) this.#verdicts.delete(name)
    this.#counts.look(all.map((one) => [one.name, one.messages_sent, one.messages_acknowledged]))
    this.#rates = new Map(
      [...this.#counts.rates()].map(([name, sent = 0, acknowledged = 0]) => [
        name,
        { sent, acknowledged },
      ]),
    )
    for (const { current_queue_size: waiting, dead_letters, name } of all) {
      const rates = this.#rates.get(name)
      yield [
        scopeOf(name),
        {
          messages_waiting: waiting,
          sent_per_second: rates?.sent,
          acknowledged_per_second: rates?.acknowledged,
          dead_letters,
        },
      ]
    }
  }

  rows(): Promise<readonly OwnQueue[]> {
    return Promise.all((this.#deps.queues()?.list() ?? []).map((queue) => this.#rowOf(queue)))
  }

  async detail(name: string): Promise<QueueDetail | undefined> {
    const queue = this.#deps.queues()?.get(name)
    return queue && this.#detailOf(queue)
  }

  async share(name: string): Promise<QueueShare | undefined> {
    const queue = this.#deps.queues()?.get(name)
    if (queue?.shared === undefined) return undefined
    const { acknowledgedMs } = queue.shared
    const consumers = this.#ownConsumers(queue).map((one) => ({
      ...one,
      last_acknowledged_at: this.#timeOf(acknowledgedMs(one.id === SUBSCRIBERS ? '' : one.id)),
    }))
    return { row: await this.#rowOf(queue), consumers }
  }

  async #rowOf(queue: Queue): Promise<OwnQueue> {
    const { name } = queue
    const counts = queue.statistics()
    const { current_in_flight_count: inFlight, current_queue_size: waiting, dead_letters } = counts
    const waitingMax = queue.config.max_size
    // A consumer that is processing a message is not waiting for the next, so count those that hold
    // messages too.
    const consumers = Math.max(
      queue.subscriptionCount + counts.waiting_receivers,
      queue.shared?.services().filter((one) => one.node === this.#deps.nodeId && one.inFlight > 0)
        .length ?? queue.heldMessages().size,
    )
    const { suspended = 0 } = queue.jobs.summary()
    const rates = this.#rates.get(name)
    const now = this.#deps.clock.wall()
    const faults = this.#deps.queues()?.faultsOf(queue) ?? []
    const state = stateOf({
      faults,
      rates,
      waiting,
      waitingMax,
      isPaused: queue.isPaused,
      consumers,
      inFlight,
      delayed: queue.delayedCount,
      held: queue.heldByKey()?.messages,
      blocked: blockedIn(queue),
      suspended,
      now,
    })
    const since = this.#since(name, state.summary, now)
    const faultSeconds = faults[0]?.seconds
    const faultSince = faultSeconds === undefined ? since : now - faultSeconds
    // A forecast of when the queue will be full or empty has no start time.
    const isForecast = state.full_at !== null || state.empty_at !== null
    return {
      name,
      cluster_id: this.#deps.clusterId,
      nodes: [this.#deps.nodeId],
      ...state,
      paused: queue.moves?.isPaused ?? queue.isPaused,
      since: isForecast ? null : faultSince,
      waiting,
      waiting_max: waitingMax,
      delayed: queue.delayedCount,
      in_flight: inFlight,
      suspended,
      consumers,
      sent_per_second: rates === undefined ? null : threeDigits(rates.sent),
      acknowledged_per_second: rates === undefined ? null : threeDigits(rates.acknowledged),
      oldest_at: waiting === 0 ? null : await queue.oldestWaitingAt().catch(() => null),
      dead_letters,
      problem_id: null,
      shared_id: queue.shared?.id ?? null,
    }
  }

  /** Verdicts are computed on request, so their start is known only if the queue was watched. */
  #since(name: string, summary: string, now: number): number | null {
    const known = this.#verdicts.get(name)
    let since: number | null = null
    if (known !== undefined && now - known.seenAt <= WATCHED_SECONDS)
      since = known.summary === summary ? known.since : now
    this.#verdicts.set(name, { summary, since, seenAt: now })
    return since
  }

  /** The database does not know when the consumers of a shared queue have acknowledged. */
  #consumersOf(queue: Queue): Consumer[] {
    if (queue.shared === undefined) return this.#ownConsumers(queue)
    return queue.shared.services().map(({ consumer, inFlight, node }) => ({
      ...this.#consumer(consumer || SUBSCRIBERS, node, inFlight),
      status: node === '' ? 'gone' : 'here',
    }))
  }

  /** Returns the current consumers, and those that polled within the last hour. */
  #ownConsumers(queue: Queue): Consumer[] {
    const { clock, nodeId, queues } = this.#deps
    const now = clock.wall()
    const held = new Map(queue.heldMessages())
    const asking = (queues()?.asked(queue.name) ?? []).map((consumer) => {
      const { acknowledgedMs, address, askedAt, id, node } = consumer
      const holding = held.get(id)
      held.delete(id)
      const isHere = holding !== undefined || now - askedAt < ASKED_AGAIN_SECONDS
      return {
        ...this.#consumer(id, node, holding?.count ?? 0, address),
        status: isHere ? ('here' as const) : ('gone' as const),
        last_at: askedAt,
        last_acknowledged_at: this.#timeOf(acknowledgedMs),
        holding_since: this.#timeOf(holding?.sinceMs),
      }
    })
    const others = [...held].map(([id, { count, sinceMs }]) => ({
      ...this.#consumer(id, nodeId, count),
      holding_since: this.#timeOf(sinceMs),
    }))
    const hasIdleSubscribers = queue.subscriptionCount > others.length
    return [
      ...asking,
      ...others,
      ...(hasIdleSubscribers ? [this.#consumer(SUBSCRIBERS, nodeId, 0)] : []),
    ]
  }

  #timeOf(monotonicMs: number | undefined): number | null {
    const { clock } = this.#deps
    return monotonicMs === undefined
      ? null
      : clock.wall() - (clock.monotonic() - monotonicMs) / 1000
  }

  #consumer(id: string, node: string, inFlight: number, address = '') {
    return {
      id,
      node_id: node,
      node_name: this.#deps.nameOf(node),
      address: address === '' ? null : address,
      program: consumerProgram(id),
      status: 'here' as const,
      in_flight: inFlight,
      last_at: null,
      holding_since: null,
    }
  }

  async #detailOf(queue: Queue): Promise<QueueDetail> {
    const { shared_id: _, ...row } = await this.#rowOf(queue)
    const errors = row.dead_letters === 0 ? [] : await queue.durably.deadByError()
    const next =
      row.dead_letters > 0 ? [commands.queueDeadLetters(queue.name, this.#deps.nodeId)] : []
    return {
      ...row,
      consumer_list: this.#consumersOf(queue),
      dead_letters_by_reason: errors.map(({ count, error, lastAt }) => ({
        reason: error,
        count,
        last_at: lastAt,
      })),
      ...holdsOf(queue),
      deliveries_max: deliveriesMax(queue.config, queue.config),
      config: { ...queue.config } as unknown as QueueDetail['config'],
      commands: [commands.queueInfo(queue.name, this.#deps.nodeId), ...next],
    }
  }
}

/** Returns what is holding back messages and jobs from consumers. */
function holdsOf(queue: Queue): Pick<QueueDetail, 'blocked_jobs' | 'held_by_key'> {
  const held = queue.heldByKey()
  const byKey = held === undefined ? {} : { held_by_key: held }
  const blocked = blockedIn(queue)
  if (blocked === 0) return byKey
  const oldest = queue.jobs.summary().waits.map(({ job_id, waits_for: open }) => ({
    job_id,
    waits_for: open[0] ?? null,
    open: open.length,
  }))
  return { ...byKey, blocked_jobs: { count: blocked, oldest } }
}

/** The blocked jobs of a workflow's queue are internal. They relay outcomes to suspended runs. */
function blockedIn(queue: Queue): number {
  return workflowOfQueue(queue.name) === undefined ? queue.jobs.summary().blocked : 0
}

interface QueueState {
  /** The queue's faults as the doctor reports them, with the cause first. */
  readonly faults: readonly QueueFault[]
  readonly rates: Rates | undefined
  readonly waiting: number
  readonly waitingMax: number
  readonly isPaused: boolean
  readonly consumers: number
  readonly inFlight: number
  /** How many of the waiting messages are delayed. */
  readonly delayed: number
  /** The number of messages held back by a per-key limit. */
  readonly held?: number | undefined
  /** Jobs that wait for other jobs. They are not among the waiting messages. */
  readonly blocked?: number
  readonly suspended?: number
  readonly now: number
}

type StateOfQueue = Pick<QueueRow, 'verdict' | 'status' | 'summary' | 'empty_at' | 'full_at'>

/**
 * Returns a queue's verdict and short summary. A queue with a problem uses that problem's summary.
 * Any other queue is healthy or is waiting intentionally.
 */
export function stateOf(state: QueueState): StateOfQueue {
  const [fault] = state.faults
  const flow = flowOf(state)
  if (fault === undefined) return flow
  const isCritical = state.faults.some(({ severity }) => severity === 'critical')
  const status = isCritical ? 'critical' : 'degraded'
  // For a filling queue, keep the forecast, which says how fast it fills.
  if (fault.code === 'queue_filling' && flow.full_at !== null) return { ...flow, status }
  let verdict: QueueVerdict = fault.code === 'queue_dead_letters' ? flow.verdict : 'stuck'
  if (state.waiting >= state.waitingMax) verdict = 'full'
  return { verdict, status, summary: fault.summary, empty_at: null, full_at: null }
}

/** Returns the state of a queue based on its flow alone, ignoring problems. */
function flowOf(state: QueueState): StateOfQueue {
  const { consumers, delayed, inFlight, isPaused, now, rates, waiting, waitingMax } = state
  const plain = (
    verdict: QueueVerdict,
    summary: string,
    status: QueueRow['status'] = 'healthy',
  ) => ({ verdict, status, summary, empty_at: null, full_at: null })
  if (isPaused) return plain('paused', 'paused', 'drained')
  if (waiting === 0) return plain(...verdictWhenEmpty(state))
  if (delayed >= waiting) return plain('later', 'all wait for their time')
  if (delayed + (state.held ?? 0) >= waiting) return plain('later', 'limits for each key hold them')
  if (consumers === 0 && inFlight === 0)
    return plain('stuck', 'messages wait for a consumer', 'drained')
  if (rates === undefined) return plain('steady', 'not known yet')
  const { acknowledged, sent } = rates
  const net = sent - acknowledged
  if (acknowledged === 0 && inFlight > 0)
    return plain('steady', `consumers work on ${inFlight === 1 ? 'a message' : 'messages'}`)
  if (Math.abs(net) <= SHARE_STEADY * Math.max(sent, acknowledged))
    return acknowledged === 0
      ? plain('steady', 'no message came or went in the last minute')
      : plain('steady', 'as many come as go')
  if (net < 0) {
    const seconds = waiting / -net
    return {
      ...plain('draining', `empty in ${inWords(seconds)}`),
      empty_at: now + seconds,
    }
  }
  const seconds = (waitingMax - waiting) / net
  return {
    ...plain('growing', `full in ${inWords(seconds)}`),
    full_at: now + seconds,
  }
}

function verdictWhenEmpty({
  blocked = 0,
  inFlight,
  suspended = 0,
}: QueueState): [QueueVerdict, string] {
  if (blocked > 0) return ['later', 'jobs wait for other jobs']
  if (suspended > 0) return ['later', 'runs sleep or wait']
  return ['idle', inFlight > 0 ? 'all messages are in flight' : 'empty']
}

function inWords(seconds: number): string {
  if (seconds < 100) return `${Math.ceil(seconds)} s`
  if (seconds < 6_000) return `${Math.round(seconds / 60)} min`
  return seconds < 172_800
    ? `${Math.round(seconds / 3_600)} h`
    : `${Math.round(seconds / 86_400)} days`
}
