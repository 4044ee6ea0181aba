/**
 * The functions that decide which node has a queue. A cluster has one queue of each name, unless
 * `local_only` asks for a separate one.
 */

import type { Call } from '../../../core/rpc/index.ts'
import {
  type CreationRefusal,
  errorLine,
  type QueueEntry,
  RawJson,
} from '../../../core/wire/index.ts'
import type { QueueConfig, QueueCreated } from '../../wire/index.ts'
import { andThen } from '../front/and-then.ts'
import { withOperatorExpiry } from '../registry/declared-expiry.ts'
import { mergeOnRequest, ownerAmong, targetOf } from '../remote/merging/ownership.ts'
import type { Operation } from '../service/operation.ts'
import { operation, operationAtQueue } from '../service/operation.ts'
import type { FabricAccess, QueueArguments, QueueFunctionsDeps } from '../serving/fabric-access.ts'
import { NoQueueNodeError } from './declarations/queue-nodes.ts'

/**
 * How long the caller waits for messages to move to another node's queue. The move continues after
 * this timeout.
 */
const MERGE_MS = 5_000

/** Decides which node gets a queue, and creates the queues of this node. */
export class QueueCreation {
  readonly #access: FabricAccess
  readonly #deps: QueueFunctionsDeps

  constructor(access: FabricAccess, deps: QueueFunctionsDeps) {
    this.#access = access
    this.#deps = deps
  }

  /**
   * @param isApart Creates a separate queue on this node, regardless of what other nodes have.
   * @param isForced Creates the queue even if an unreachable node has one with that name.
   */
  async create(
    queue: string,
    config: Partial<QueueConfig> | null,
    isApart: boolean,
    isForced: boolean,
  ): Promise<QueueCreated> {
    const access = this.#access
    const other = isApart ? undefined : this.#ownerElsewhere(queue, isForced)
    if (other !== undefined) return access.onceKnown(other)
    const merging = access.joined?.merging
    const isAside = merging?.aside.has(queue) === true
    if (isForced && isAside && !isApart) return this.#forceExisting(queue)
    const answer = await this.#create(queue, withOperatorExpiry(config ?? {}), isApart)
    if (isForced && !isAside) await merging?.force(queue)
    return this.#afterMerging(queue, await access.onceKnown(answer))
  }

  /** Creates the cluster's queue on this node. The caller has checked that no other node has it. */
  async createHere(queue: string, config: Partial<QueueConfig>): Promise<QueueCreated> {
    const answer = await this.#create(queue, config, false)
    return this.#afterMerging(queue, await this.#access.onceKnown(answer))
  }

  /**
   * Lets a queue deliver again that is on hold because the node of an older queue with its name is
   * unreachable.
   * @returns Undefined if no such queue is on hold.
   */
  async release(call: Call, queue: string, config: Partial<QueueConfig> | null): Promise<unknown> {
    const access = this.#access
    const node = this.#nodeWithHeldQueue(queue)
    if (node === undefined) return undefined
    if (node !== access.here().node_id) {
      const kwargs = { queue_name: queue, config, target_cluster: access.clusterId, force: true }
      return access.askNode(node, call, kwargs)
    }
    return this.#forceExisting(queue)
  }

  async #forceExisting(queue: string): Promise<QueueCreated> {
    const access = this.#access
    await access.joined?.merging?.force(queue)
    return access.onceKnown({ created: false, ...access.here(), error_message: null })
  }

  /** @param isLocal Set if another node coordinates the merge and has called this one. */
  async merge(call: Call, queue: string, isLocal: boolean): Promise<object> {
    const access = this.#access
    const { clusterId } = access
    const others = isLocal ? [] : this.#announcedHere(queue)
    const nodes = isLocal
      ? []
      : [...others.map(({ node_id }) => node_id), ...this.#nodesThatSetAside()]
    const merging = access.joined?.merging
    await merging?.claim(queue)
    const notMerged: { readonly node_id: string; readonly problem: string }[] = []
    for (const node_id of new Set(nodes)) {
      const kwargs = { queue_name: queue, target_cluster: clusterId, local_only: true }
      await access
        .askNode(node_id, call, kwargs)
        .catch((error: unknown) => notMerged.push({ node_id, problem: errorLine(error) }))
    }
    const here = access.here()
    await access.onceKnown(undefined)
    const move = merging?.merge(queue)
    const [other] = isLocal ? [] : [...others, ...this.#announcedHere(queue)]
    const owner = move?.target ?? (this.#deps.queues.get(queue) ? here.node_id : other?.node_id)
    if (!isLocal && owner === undefined) throw access.missing(queue, clusterId, call)
    return { ...here, node_id: owner ?? null, not_merged: notMerged }
  }

  /** Deletes the queues of this name that are set aside, and returns their nodes. */
  async discard(call: Call, queue: string, isLocal: boolean): Promise<object> {
    const access = this.#access
    const wasHere = await access.joined?.merging?.aside.discard(queue)
    const discarded = wasHere ? [access.here().node_id] : []
    const kwargs = { queue_name: queue, target_cluster: access.clusterId, local_only: true }
    const failed: { readonly node_id: string; readonly problem: string }[] = []
    for (const node of isLocal ? [] : this.#nodesThatSetAside()) {
      try {
        const answer = await access.askNode(node, call, kwargs)
        const there = (answer instanceof RawJson ? answer.parse() : answer) as {
          discarded: string[]
        }
        discarded.push(...there.discarded)
      } catch (error) {
        failed.push({ node_id: node, problem: errorLine(error) })
      }
    }
    return { discarded, not_discarded: failed }
  }

  /** A queue that is set aside is not announced, so each node that may have one must be asked. */
  #nodesThatSetAside(): string[] {
    const { cluster_id: cluster, node_id: self } = this.#access.here()
    return (this.#access.joined?.fabric.catalog.functionsNamed('queue_discard') ?? [])
      .flatMap(({ cluster_id, node_id }) => (cluster_id === cluster ? node_id : []))
      .filter((node) => node !== self && this.#isReached(node))
  }

  /** Forwards the call to a node of another cluster. */
  async askCluster(
    call: Call,
    kwargs: QueueArguments & { readonly target_cluster: string },
  ): Promise<unknown> {
    const { target_cluster: cluster } = kwargs
    const node = this.#access.nodeWith(call.fun, cluster)
    if (node === undefined) throw new NoQueueNodeError(cluster)
    return this.#access.askNode(node, call, kwargs)
  }

  #announcedHere(queue: string): readonly QueueEntry[] {
    const { clusterId } = this.#access
    return this.#access.announced(queue).filter(({ cluster_id }) => cluster_id === clusterId)
  }

  #madeBy(
    node_id: string,
    error_message: string,
    error_code: CreationRefusal = 'queue_exists',
  ): QueueCreated {
    const cluster_id = this.#access.clusterId
    return { created: false, node_id, cluster_id, error_message, error_code }
  }

  /** @param isForced If true, queues on unreachable nodes are ignored. */
  #ownerElsewhere(queue: string, isForced: boolean): QueueCreated | undefined {
    const reached = this.#announcedHere(queue).filter(
      ({ node_id }) => this.#access.problemOf(node_id) === undefined,
    )
    const owner = ownerAmong(reached) ?? reached[0]
    if (owner !== undefined)
      return this.#madeBy(owner.node_id, `${owner.node_id} has a queue of that name`)
    const away = isForced ? undefined : this.#access.joined?.absent.of(queue)[0]
    if (away === undefined) return undefined
    const { node_id: node } = away.entry
    const isKept = mergeOnRequest(this.#access.ownClaim(queue), away.entry)
    const fate = isKept ? 'the old one is set aside' : 'the two are merged'
    return this.#madeBy(
      node,
      `${node} has a queue of that name and is unreachable: ${away.problem}. Start that node again, or create a second queue with force (mpreg queue create --force); ${fate} when the node returns`,
      'queue_node_away',
    )
  }

  async #create(
    queue: string,
    config: Partial<QueueConfig>,
    isApart: boolean,
  ): Promise<QueueCreated> {
    const obstacle = this.#access.joined?.merging?.makeWayFor(queue, { isApart })
    if (obstacle !== undefined) return this.#madeBy(this.#access.here().node_id, obstacle)
    const isNew = this.#deps.queues.get(queue) === undefined
    // Claim the name before the queue is announced.
    const claiming = isApart || !isNew ? undefined : this.#deps.claims?.claim(queue)
    claiming?.catch(() => {})
    try {
      const created = await this.#deps.queues.create(queue, config)
      await claiming
      const here = this.#access.here()
      if (created) return { created, ...here, error_message: null }
      return this.#deps.queues.get(queue) === undefined
        ? this.#madeBy(here.node_id, 'this node has reached its limit of queues', 'too_many_queues')
        : this.#madeBy(here.node_id, 'there is a queue of that name')
    } finally {
      if (isNew && this.#deps.queues.get(queue) === undefined)
        this.#deps.claims?.drop(queue).catch(() => {})
    }
  }

  /**
   * Handles a queue that another node created at the same moment. By now, linked nodes know about
   * this node's queue, and this node knows about theirs.
   */
  async #afterMerging(queue: string, answer: QueueCreated): Promise<QueueCreated> {
    const move = answer.created ? this.#access.joined?.merging?.review(queue) : undefined
    if (move === undefined) return answer
    const { promise: tooLate, resolve } = Promise.withResolvers<void>()
    const cancel = this.#deps.host.env.timers.after(MERGE_MS, resolve)
    await Promise.race([move.done, tooLate])
    cancel()
    return this.#madeBy(
      move.target,
      `${move.target} created a queue of that name at the same time, and that one is kept`,
    )
  }

  /**
   * Returns the node whose queue is on hold because the node of an older queue with that name is
   * unreachable.
   */
  #nodeWithHeldQueue(queue: string): string | undefined {
    const access = this.#access
    const held = access.joined?.merging?.held() ?? []
    if (held.some(({ name }) => name === queue)) return access.here().node_id
    return this.#announcedHere(queue).find((entry) => {
      const target = targetOf(entry)
      const isWaiting = target !== undefined && !this.#isReached(target)
      return isWaiting && access.problemOf(entry.node_id) === undefined
    })?.node_id
  }

  /** Also checks the catalog, which may have dropped an unreachable node. */
  #isReached(node: string): boolean {
    return (
      this.#access.problemOf(node) === undefined &&
      this.#access.joined?.fabric.catalog.node(node) !== undefined
    )
  }
}

export function creationFunctions(
  access: FabricAccess,
  { claims, queues }: QueueFunctionsDeps,
  creation: QueueCreation,
): Operation[] {
  const discard = operation('queue_discard', ({ local_only, queue_name, target_cluster }, call) => {
    const cluster = access.clusterFor(call, target_cluster)
    return cluster === access.clusterId
      ? creation.discard(call, queue_name, local_only)
      : creation.askCluster(call, { queue_name, target_cluster: cluster })
  })
  return [
    ...(claims === undefined ? [] : [discard]),
    operation('queue_merge', ({ local_only, queue_name, target_cluster }, call) => {
      const cluster = access.clusterFor(call, target_cluster)
      return cluster === access.clusterId
        ? creation.merge(call, queue_name, local_only)
        : creation.askCluster(call, { queue_name, target_cluster: cluster })
    }),
    operation('queue_create', async (input, call) => {
      const { config, force, local_only, queue_name } = input
      const cluster = access.clusterFor(call, input.target_cluster)
      if (cluster !== access.clusterId)
        return creation.askCluster(call, { ...input, target_cluster: cluster })
      const released = force ? await creation.release(call, queue_name, config) : undefined
      return released ?? creation.create(queue_name, config, local_only, force)
    }),
    operationAtQueue(access, 'queue_delete', (queue) =>
      andThen(queues.remove(queue.name), (deleted) =>
        access.onceKnown({ deleted, ...access.here() }),
      ),
    ),
  ]
}
