/**
 * Stores queues in PostgreSQL, where several nodes serve them. Only the database knows which
 * consumer has a message, until when, and how often it was delivered. Any node can therefore accept
 * an acknowledgement, and the messages of a dead node go to the others. The SQL is in the
 * `statements` folder.
 */

import { ClusterEvidence } from '../../../core/storage/postgres/cluster-evidence.ts'
import { createPairTables } from '../../../core/storage/postgres/pairs.ts'
import { PollWatches, type Question } from '../../../core/storage/postgres/poll-watches.ts'
import type { Query } from '../../../core/storage/postgres/query.ts'
import { clusterHome } from '../../../core/storage/postgres/replicas.ts'
import { SharedAuditLog } from '../../../core/storage/postgres/shared-audit-log.ts'
import { storableText } from '../../../core/storage/postgres/storable-text.ts'
import type { AuditRecord } from '../../../core/wire/index.ts'
import { AcknowledgementBatches } from './acknowledgements.ts'
import { createAdds } from './adds.ts'
import { AwaitedCommits } from './awaited-commits.ts'
import { createChoices } from './choices.ts'
import { type CursorLimits, Cursors } from './cursors.ts'
import { DeliveryLeases } from './delivery-leases.ts'
import { DeploymentTable } from './deployments.ts'
import { PostgresErasureTables } from './erasure.ts'
import { Fetches } from './fetches.ts'
import { IdleCheck } from './idle-check.ts'
import { PostgresJobTables } from './jobs.ts'
import { adoptKeyless, heldKeys, removeSuperseded, waitingByKey } from './keys.ts'
import { PostgresLimitTable } from './limits.ts'
import { PostgresOpenWork } from './open-work.ts'
import type {
  DueUpkeep,
  PostgresAdded,
  PostgresChanges,
  PostgresClaim,
  PostgresDeliveryCount,
  PostgresFailure,
  PostgresHeldKey,
  PostgresInFlight,
  PostgresKeyLimits,
  PostgresMessage,
  PostgresNote,
  PostgresOutcome,
  PostgresQueueDeaths,
  PostgresQueueState,
  PostgresRemoved,
  PostgresReplaced,
  PostgresRequest,
  PostgresSchedule,
  PostgresService,
  PostgresTakes,
  ScheduleTick,
} from './queue-store-types.ts'
import { REASON_CODES } from './statements/dead-letters.ts'
import * as deliveries from './statements/deliveries.ts'
import { findFingerprints } from './statements/insert.ts'
import { findLastNode, findNextDue, type ServedQueueNames } from './statements/next-due.ts'
import { findQueuesWithBlocked, pollQueues } from './statements/poll.ts'
import * as queues from './statements/queues.ts'
import type { Bounds } from './statements/spans.ts'
import {
  findUnclaimedWork,
  type LeftQueues,
  type UnclaimedWork,
} from './statements/unclaimed-work.ts'
import { StoredMessages } from './stored-messages.ts'
import { TriggerLeaseTable } from './trigger-leases.ts'
import type { Wakes } from './wakes.ts'

export interface QueueTablesDeps {
  readonly query: Query
  readonly cluster: string
  /** The id of this run of this node. */
  readonly owner: string
  /** Returns the id by which other nodes know this node. */
  node(): string
  readonly wakes: Wakes
  readonly watches?: PollWatches
  /** Wakes the nodes for messages in transactions. By default, the tables are polled for them. */
  readonly commits?: Pick<AwaitedCommits, 'add' | 'onReady'>
  readonly cursorLimits?: CursorLimits
  /** Set for a worker that is no node. See delivery-leases.ts. */
  readonly revokesLeases?: boolean
  /** Set for a passive node. */
  readonly isPassive?: boolean | undefined
}

export type PostgresQueueStore = Pick<PostgresQueueTables, keyof PostgresQueueTables>

export class PostgresQueueTables extends StoredMessages {
  /**
   * Makes a decision once for all nodes. The first node that is asked about a key decides, and for
   * a minute the others get the same answer. The decisions of one group depend on one another.
   */
  readonly choose: ReturnType<typeof createChoices>
  readonly jobs: PostgresJobTables
  readonly limits: PostgresLimitTable
  readonly audit: SharedAuditLog<AuditRecord>
  readonly deployments: DeploymentTable
  readonly triggerLeases: TriggerLeaseTable
  readonly erasure: PostgresErasureTables
  readonly evidence: ClusterEvidence
  readonly idleCheck: IdleCheck
  /** The keys that all processes of the cluster share. */
  readonly clusterKeys: ReturnType<typeof createPairTables>
  readonly openWork: PostgresOpenWork
  readonly wakes: Wakes
  readonly commits: Pick<AwaitedCommits, 'add' | 'onReady'>
  readonly cursors: Cursors
  readonly leases = new DeliveryLeases()
  /** {@link list} asks their questions. */
  readonly watches: PollWatches
  /** Asks whether a node has recorded deliveries, or has pruned their counts. */
  readonly countChanges: Question = {
    kind: 'fingerprint',
    ask: (query) => queues.fingerprintOfCounts(query, this.#deps),
  }
  /** Asks whether {@link prune} has something to do. */
  readonly needsPruning: Question = { kind: 'flag', ask: (query) => queues.needsPruning(query, {}) }
  /** If true, the engine does none of the upkeep that follows a poll. */
  readonly isPassive: boolean
  readonly #deps: QueueTablesDeps
  readonly #query: Query
  readonly #fetches: Fetches
  #onReplaced: (replaced: readonly PostgresReplaced[]) => void = () => {}
  readonly #acknowledgements: AcknowledgementBatches

  constructor(deps: QueueTablesDeps) {
    const { cluster, owner, query, wakes } = deps
    super(query)
    this.#deps = deps
    this.#query = query
    this.wakes = wakes
    this.watches = deps.watches ?? new PollWatches()
    this.isPassive = deps.isPassive === true
    this.commits = deps.commits ?? new AwaitedCommits(query)
    this.cursors = new Cursors(query, cluster, deps.cursorLimits)
    this.#acknowledgements = new AcknowledgementBatches(query, owner)
    this.#fetches = new Fetches({
      query,
      owner,
      wakes,
      cursors: this.cursors,
      acknowledgements: this.#acknowledgements,
      insert: createAdds(query, (replaced) => this.#onReplaced(replaced)),
    })
    this.jobs = new PostgresJobTables(query, cluster, this.cursors)
    this.limits = new PostgresLimitTable(query, cluster, deps)
    this.deployments = new DeploymentTable(query, cluster)
    this.triggerLeases = new TriggerLeaseTable(query, cluster)
    this.erasure = new PostgresErasureTables(query)
    this.evidence = new ClusterEvidence(deps)
    this.idleCheck = new IdleCheck(query, cluster, this.cursors)
    this.clusterKeys = createPairTables(query, clusterHome(cluster), deps)
    this.audit = new SharedAuditLog(this.clusterKeys)
    this.openWork = new PostgresOpenWork(query, cluster, this.cursors)
    this.choose = createChoices(query, `${encodeURIComponent(cluster)} `)
  }

  get #scope(): Bounds & { readonly cluster: string } {
    return { ...this.cursors.bounds, cluster: this.#deps.cluster }
  }

  // --- queues, routes and schedules ---

  /** Lists the queues of the cluster in the order of their creation, or only the given one. */
  async list(queue?: number): Promise<readonly PostgresQueueState[]> {
    // A passive node does no upkeep, and may read the schema of the last release.
    const found = await (queue === undefined && !this.isPassive
      ? pollQueues(this.watches.carriedBy(this.#query), this.#scope)
      : queues.listQueues(this.#query, { ...this.#scope, queue }))
    if (queue === undefined) this.#fetches.retain(new Set(found.map(({ number }) => number)))
    return found
  }

  /** Returns the state of these queues, with their dead letters of these ages. */
  listWithDeaths(
    names: readonly string[],
    ages: queues.Ages,
  ): Promise<readonly PostgresQueueDeaths[]> {
    return queues.listQueuesWithDeaths(this.#query, { ...this.#scope, names, ...ages })
  }

  /** Returns those of these queues that have blocked jobs. */
  async withBlockedJobs(queues: readonly number[]): Promise<number[]> {
    return (await findQueuesWithBlocked(this.#query, { queues })).map(({ number }) => number)
  }

  /** Unlike {@link list}, this counts no messages. */
  async names(): Promise<string[]> {
    const rows = await queues.listQueueNames(this.#query, { cluster: this.#deps.cluster })
    return rows.map(({ name }) => name)
  }

  triggers(): ReturnType<typeof queues.listTriggers> {
    return queues.listTriggers(this.#query, { cluster: this.#deps.cluster })
  }

  /** Adds groups of prepared rows. Resolves with null if the queue has been deleted. */
  async sendPrepared(id: string, rows: string): Promise<boolean[] | null> {
    return JSON.parse((await queues.sendPrepared(this.#query, { id, rows }))[0]?.answer ?? 'null')
  }

  /** Creates a queue. Resolves with false if the name is taken. */
  define(name: string, config: string): Promise<boolean> {
    return isOne(queues.createQueue(this.#query, { cluster: this.#deps.cluster, name, config }))
  }

  /** Replaces the options of a queue. Resolves with false if they are no longer `expected`. */
  redefine(queue: number, expected: string, config: string): Promise<boolean> {
    return isOne(queues.reconfigureQueue(this.#query, { queue, expected, config }))
  }

  /** Deletes a queue with all its contents. Resolves with false if there is no such queue. */
  drop(name: string): Promise<boolean> {
    return isOne(queues.deleteQueue(this.#query, { cluster: this.#deps.cluster, name }))
  }

  /** No node gets messages from a paused queue. Resolves with false if the queue is deleted. */
  pause(queue: number, isPaused: boolean): Promise<boolean> {
    return isOne(queues.pauseQueue(this.#query, { queue, isPaused }))
  }

  /**
   * Routes topics to a queue. Resolves with false if the queue, or the route to remove, does not
   * exist.
   * @param guarantee The delivery guarantee, or null to remove the route.
   * @param share JSON that describes how the queue shares the topics with other queues, or null.
   */
  route(
    queue: number,
    pattern: string,
    guarantee: string | null,
    share: string | null,
  ): Promise<boolean> {
    return isOne(queues.setRoute(this.#query, { queue, pattern, guarantee, share }))
  }

  /** Stores a schedule, replacing any schedule with the same name. */
  async schedule(queue: number, schedule: PostgresSchedule): Promise<void> {
    await queues.upsertSchedule(this.#query, { ...schedule, queue })
  }

  /** Resolves with false if there is no such schedule. */
  unschedule(queue: number, name: string, body?: string): Promise<boolean> {
    return isOne(queues.deleteSchedule(this.#query, { queue, name, body }))
  }

  /**
   * Resolves with false if the schedule is in that state already, or has another body.
   * @param change Its `dueMs` is the next tick of a schedule that is resumed.
   */
  pauseSchedule(queue: number, change: Required<PostgresSchedule>): Promise<boolean> {
    return isOne(queues.pauseSchedule(this.#query, { ...change, queue }))
  }

  isDue(queue: number, { body, dueMs, schedule: name }: ScheduleTick): Promise<boolean> {
    return isOne(queues.findTick(this.#query, { queue, name, dueMs, body }))
  }

  /**
   * Records that the message of a tick was sent. Resolves with false if another node has already
   * done so, or has replaced the schedule.
   */
  advance(queue: number, { body, dueMs, nextMs, schedule: name }: ScheduleTick): Promise<boolean> {
    const tick = { queue, name, dueMs, body }
    return isOne(
      nextMs === undefined
        ? queues.finishSchedule(this.#query, tick)
        : queues.advanceSchedule(this.#query, { ...tick, nextMs }),
    )
  }

  /**
   * Records the deliveries that this node has made since its last call.
   * @returns The consumers that any node served in the last hour, or that currently hold messages.
   */
  async recordDeliveries(
    delivered: readonly PostgresDeliveryCount[],
  ): Promise<readonly PostgresService[]> {
    if (delivered.length > 0) {
      await queues.countDeliveries(this.#query, {
        node: this.#deps.node(),
        queues: delivered.map(({ queue }) => queue),
        consumers: delivered.map(({ consumer }) => consumer),
        counts: delivered.map(({ taken }) => taken),
        areBrief: delivered.map(({ isBrief }) => isBrief === true),
      })
    }
    const listed = await queues.listConsumers(this.#query, this.#scope)
    return listed.map(({ isBrief, ...service }) => (isBrief ? { ...service, isBrief } : service))
  }

  /** See {@link queues.listUnserved}. The keys are the names of queues. */
  async unservedSeconds(): Promise<Map<string, number>> {
    const rows = await queues.listUnserved(this.#query, { cluster: this.#deps.cluster })
    return new Map(rows.map(({ name, seconds }) => [name, seconds]))
  }

  /** Deletes expired fingerprints, delivery counts and per-key rate records. */
  async prune(): Promise<void> {
    await queues.pruneDeliveryCounts(this.#query, {})
    await queues.pruneKeyRates(this.#query, {})
    await queues.pruneFingerprints(this.#query, {})
  }

  /** See {@link findNextDue}. Resolves with infinity if nothing is ever due. */
  async nextDueInMs(served: ServedQueueNames): Promise<number> {
    const [found] = await findNextDue(this.#query, { ...this.#scope, ...served })
    return found?.inMs ?? Number.POSITIVE_INFINITY
  }

  /** See {@link findUnclaimedWork}. */
  unclaimedWork(left: LeftQueues): Promise<readonly UnclaimedWork[]> {
    return findUnclaimedWork(this.#query, { ...this.#scope, ...left })
  }

  /** See {@link findLastNode}. Resolves with infinity if no node is remembered. */
  async withoutNodesForMs(): Promise<number> {
    const [found] = await findLastNode(this.#query, this.#scope)
    return found?.agoMs ?? Number.POSITIVE_INFINITY
  }

  // --- keys ---

  /**
   * Sets the listener for messages that this node removed because a newer message with the same key
   * replaced them.
   */
  onReplaced(listener: (replaced: readonly PostgresReplaced[]) => void): void {
    this.#onReplaced = listener
  }

  /** See {@link adoptKeyless}. */
  adoptKeyless(queue: number): Promise<void> {
    return adoptKeyless(this.#query, queue)
  }

  /** See {@link waitingByKey}. */
  waitingByKey(
    queue: number,
    keys: readonly string[],
    max: number,
  ): Promise<ReadonlyMap<string, number>> {
    return waitingByKey(this.#query, queue, keys, max)
  }

  /** See {@link heldKeys}. */
  heldKeys(
    queue: number,
    limits: PostgresKeyLimits,
    max: number,
  ): Promise<readonly PostgresHeldKey[]> {
    return heldKeys(this.#query, queue, limits, max)
  }

  /** Returns the ids of the recent messages that have these fingerprints or repeat keys. */
  async knownSends(queue: number, texts: readonly string[]): Promise<ReadonlyMap<string, string>> {
    if (texts.length === 0) return new Map()
    const rows = await findFingerprints(this.#query, { queue, texts })
    return new Map(rows.map(({ message, text }) => [text, message]))
  }

  // --- adding and fetching ---

  /** @param isOffered Whether a fetch may insert it as delivered. Ask {@link mayOffer} first. */
  add(queue: number, message: PostgresMessage, isOffered = false): Promise<PostgresAdded> {
    return this.#fetches.add(queue, message, isOffered)
  }

  /**
   * Whether a message may be inserted as delivered. It must be ready at once, and its fate must not
   * depend on other messages, as that of one with an order key or a fingerprint does.
   */
  mayOffer(queue: number, message: PostgresMessage): boolean {
    const { delaySeconds, fingerprint, jobFacts, key, replaceKey } = message
    if (message.tick !== undefined) return false
    const ties = key ?? replaceKey ?? fingerprint ?? jobFacts?.rivals ?? jobFacts?.isRelease
    return ties === undefined && delaySeconds === 0 && this.#fetches.takesOffers(queue)
  }

  fetch(queue: number, request: PostgresRequest): Promise<PostgresTakes> {
    return this.#fetches.fetch(queue, request)
  }

  // --- messages in flight ---

  /** Makes fetched messages ready again, without counting an attempt. */
  async giveBack(queue: number, token: string, ids: readonly string[]): Promise<void> {
    const taken = { queue, ids, owner: this.#deps.owner, tokens: [token] }
    await this.#removeReplaced(await deliveries.returnUndelivered(this.#query, taken))
  }

  /**
   * Like {@link giveBack}, but on behalf of a consumer. Returns false if the consumer no longer has
   * the message.
   */
  async release(queue: number, claim: PostgresClaim, seconds?: number): Promise<boolean> {
    const claimed = this.#claimed(queue, claim)
    const released = await (seconds === undefined
      ? deliveries.releaseMessage(this.#query, claimed)
      : deliveries.deferMessage(this.#query, { ...claimed, seconds }))
    await this.#removeReplaced(released)
    return released.length === 1
  }

  /** Acknowledges a message. Resolves with undefined if the consumer no longer has it. */
  remove(queue: number, claim: PostgresClaim): Promise<PostgresRemoved | undefined> {
    return this.removeAll(queue, [claim]).then(([removed]) => removed)
  }

  /** Like {@link remove}, in one statement. Either all claims have a result, or none has. */
  removeAll(
    queue: number,
    claims: readonly PostgresClaim[],
  ): Promise<(PostgresRemoved | undefined)[]> {
    return this.#acknowledgements.add(queue, claims)
  }

  /**
   * Extends the consumer's deadline, and never shortens it. Resolves with false if the consumer no
   * longer has the message.
   * @param seconds The new timeout, counted from now. The default is the timeout of the delivery.
   */
  extend(queue: number, claim: PostgresClaim, seconds: number | undefined): Promise<boolean> {
    return isOne(
      deliveries.extendDeadline(this.#query, { ...this.#claimed(queue, claim), seconds }),
    )
  }

  /** See {@link deliveries.excuseDelivery}. */
  excuse(queue: number, claim: PostgresClaim): Promise<boolean> {
    return isOne(deliveries.excuseDelivery(this.#query, this.#claimed(queue, claim)))
  }

  inFlightAt(queue: number, consumer: string, max: number): Promise<readonly PostgresInFlight[]> {
    return deliveries.listInFlight(this.#query, { queue, consumer, max })
  }

  async retriesOf(queue: number, id: string): Promise<deliveries.RetriesRow | undefined> {
    return (await deliveries.readRetries(this.#query, { queue, id }))[0]
  }

  /** Records the progress of a delivery. Resolves with undefined if that delivery has ended. */
  async recordProgress(
    queue: number,
    claim: PostgresClaim,
    consumer: string,
    progress: string,
  ): Promise<{ readonly isJob: boolean } | undefined> {
    const report = { reporter: consumer, progress: storableText(progress) }
    const claimed = this.#claimed(queue, claim)
    return (await deliveries.recordProgress(this.#query, { ...claimed, ...report }))[0]
  }

  /** Returns the latest progress reports, newest last. */
  async listProgress(queue: number, max: number): Promise<readonly PostgresNote[]> {
    return (await deliveries.listProgress(this.#query, { queue, max })).reverse()
  }

  /** Fails a delivery. Resolves with undefined if the consumer no longer has the message. */
  async fail(
    queue: number,
    claim: PostgresClaim,
    failure: PostgresFailure,
  ): Promise<PostgresOutcome | undefined> {
    const failed = await deliveries.failDelivery(this.#query, {
      ...this.#claimed(queue, claim),
      ...failure,
      reasonCode: REASON_CODES[failure.reason],
      detail: storableText(failure.detail),
    })
    await this.#removeReplaced(failed)
    return failed.map(({ replaceKey: _, ...outcome }) => outcome)[0]
  }

  /**
   * Promotes the messages whose delay is over, and reclaims the deliveries that timed out or that
   * never reached a consumer.
   * @param polled The result of {@link list}. Without it, all upkeep is done.
   */
  async sweep(polled: readonly DueUpkeep[] = [{}]): Promise<PostgresChanges> {
    const isDue = (upkeep: keyof DueUpkeep) => polled.some((one) => one[upkeep] !== false)
    // Superseded messages are removed first, so that none of them becomes ready.
    if (isDue('hasSuperseded')) this.#onReplaced(await removeSuperseded(this.#query))
    const { owner } = this.#deps
    const returned = await this.#fetches.lost.recover((tokens) =>
      deliveries.returnLost(this.#query, { ...this.#scope, owner, tokens }),
    )
    const own = { owner, ...this.leases.noteSweep(performance.now()) }
    if (this.#deps.revokesLeases && !own.judgesOthers && isDue('hasTimeouts'))
      await deliveries.revokeLeases(this.#query, this.#scope)
    const failed = isDue('hasTimeouts')
      ? await deliveries.reclaimOverdue(this.#query, { ...this.#scope, ...own })
      : []
    const promoted = isDue('hasPromotions')
      ? await deliveries.promoteDelayed(this.#query, this.#scope)
      : []
    const resumed = isDue('hasWakes') ? await this.jobs.steps.wakeDue() : []
    await this.#removeReplaced([...returned, ...failed])
    const ready = [...returned, ...promoted].map(({ queue }) => queue)
    return { failed, ready: [...new Set([...ready, ...resumed])] }
  }

  /**
   * Removes any of these messages that were replaced while in flight. If this fails, a later poll
   * removes them.
   */
  async #removeReplaced(left: readonly deliveries.LeftFlight[]): Promise<void> {
    const keyed = left.filter(({ replaceKey }) => replaceKey !== null)
    if (keyed.length === 0) return
    const sent = {
      queues: keyed.map(({ queue }) => queue),
      keys: keyed.map(({ replaceKey }) => replaceKey as string),
    }
    this.#onReplaced(await removeSuperseded(this.#query, sent).catch(() => []))
  }

  #claimed(queue: number, claim: PostgresClaim): deliveries.Claimed {
    return { ...claim, queue, owner: this.#deps.owner }
  }
}

async function isOne(rows: Promise<readonly unknown[]>): Promise<boolean> {
  return (await rows).length === 1
}
