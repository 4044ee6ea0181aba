/**
 * Applies a declaration on a node that has queues. The node updates the cluster's queue if it has
 * it, passes the declaration on if another node has it, and otherwise creates the queue.
 *
 * Of several nodes that create a queue at the same moment, PostgreSQL accepts one. On other
 * storages they choose a creator (creator-choice.ts), and if that fails, their queues merge.
 */

import type { FabricHost } from '../../../../cluster/contract/index.ts'
import { isTransientError } from '../../../../core/base/index.ts'
import type { Call } from '../../../../core/rpc/index.ts'
import { errorLine, NoStorageError, type QueueEntry } from '../../../../core/wire/index.ts'
import type { QueueConfig, QueueDeclared } from '../../../wire/index.ts'
import { TooManyQueuesError } from '../../front/errors.ts'
import type { Queue } from '../../front/queue.ts'
import { isUnchanged, withDeclaredDefaults } from '../../registry/option-changes.ts'
import { claimOf, isStored, ownerAmong, targetOf } from '../../remote/merging/ownership.ts'
import type { FabricAccess, QueueFunctionsDeps } from '../../serving/fabric-access.ts'
import type { QueueCreation } from '../creation-functions.ts'
import type { CreatorChoice } from './creator-choice.ts'
import { askToDeclare, type DeclaringPeer, declaringNodes, queueNodes } from './queue-nodes.ts'

export interface Declaration {
  readonly call: Call
  readonly name: string
  readonly given: Partial<QueueConfig>
  /**
   * Whether another node has forwarded the declaration to this one. If so, it is not forwarded
   * again.
   */
  readonly isPassedOn: boolean
  readonly fabric: FabricHost
  readonly creators: CreatorChoice
}

/** How long a declaration waits for a merge to end, or for the announcement of a new queue. */
const SETTLE_MS = 5_000
const RETRY_MS = 100
/** How long another node may take. A frozen node must not keep a replica from starting. */
const ANSWER_MS = 10_000

export class ClusterDeclaration {
  readonly #access: FabricAccess
  readonly #deps: QueueFunctionsDeps
  readonly #creation: QueueCreation

  constructor(access: FabricAccess, deps: QueueFunctionsDeps, creation: QueueCreation) {
    this.#access = access
    this.#deps = deps
    this.#creation = creation
  }

  async apply(declaration: Declaration): Promise<QueueDeclared> {
    const { host, queues } = this.#deps
    const { clock, timers } = host.env
    const { isPassedOn, name } = declaration
    const isUnknown = queues.get(name) === undefined && this.#reachable(name).length === 0
    if (isUnknown || this.#access.joined?.merging?.mayBeReplaced)
      await this.#access.joined?.catchUp()
    let answer = await this.#applyOnce(declaration)
    if (isPassedOn) return answer
    // The caller sends next, so this node must know the queue. A deferral by another node means
    // that the queue is moving.
    const deadlineMs = clock.monotonic() + SETTLE_MS
    while (clock.monotonic() < deadlineMs) {
      const isDeferred = answer.status === 'deferred'
      if (
        isDeferred ? answer.node_id === host.nodeId() : await this.#deps.anywhere.isKnown(name, 0)
      )
        break
      await new Promise<void>((resolve) => timers.after(RETRY_MS, resolve))
      if (isDeferred) answer = await this.#applyOnce(declaration)
    }
    await this.#gatherSeparateQueues(declaration)
    return answer
  }

  async #applyOnce(declaration: Declaration): Promise<QueueDeclared> {
    const { name } = declaration
    const own = this.#deps.queues.get(name)
    if (own !== undefined) return this.#update(declaration, own)
    const entries = this.#reachable(name).filter((entry) => !this.#isInOwnDatabase(entry))
    const staying = entries.filter((entry) => targetOf(entry) === undefined)
    const owner = ownerAmong(staying) ?? entries[0]
    if (owner !== undefined) return this.#passOn(declaration, owner.node_id)
    // A stored queue keeps its name reserved while its node is unreachable. An in-memory queue does
    // not, because its node may never come back.
    const away = this.#access.joined?.absent.of(name).find(({ entry }) => isStored(entry))
    if (away !== undefined)
      return this.#deferred(
        `${away.entry.node_id} has the queue and is unreachable: ${away.problem}`,
      )
    if (this.#deps.claims === undefined) return this.#create(declaration)
    return this.#createSomewhere(declaration)
  }

  /** A node that keeps a stored queue of this name aside cannot create one, and is no candidate. */
  async #createSomewhere(declaration: Declaration): Promise<QueueDeclared> {
    const { call, creators, fabric, isPassedOn, name } = declaration
    const obstacle = this.#access.joined?.merging?.obstacleTo(name)
    if (obstacle !== undefined && isPassedOn)
      return { ...this.#deferred(obstacle), is_set_aside: true }
    const better =
      obstacle === undefined
        ? this.#nodesWithStorage(fabric)
        : queueNodes(fabric, this.#access.clusterId)
    for (const { id } of isPassedOn ? [] : better) {
      const answer = await this.#passOn(declaration, id)
      if (answer.is_set_aside !== true) return answer
    }
    if (obstacle !== undefined) return this.#deferred(obstacle)
    if (this.#deps.host.refusesQueues) return this.#withoutStorage(declaration)
    const creator = await creators.ask(fabric, name, call)
    return creator === fabric.nodeId
      ? this.#create(declaration)
      : this.#passOn(declaration, creator)
  }

  /**
   * A node whose seeds are all down cannot know whether one of them has a storage, so it waits.
   * @throws {NoStorageError} If it has no seeds, or has joined its cluster.
   */
  #withoutStorage({ name }: Declaration): QueueDeclared {
    const refusal = new NoStorageError(`queue '${name}'`)
    if (this.#access.joined?.awaitsSeeds !== true) throw refusal
    return this.#deferred(`no other node can be reached, and ${refusal.message}`)
  }

  async #create(declaration: Declaration): Promise<QueueDeclared> {
    const { given, name } = declaration
    const obstacle = this.#access.joined?.merging?.makeWayFor(name)
    if (obstacle !== undefined) return this.#deferred(obstacle)
    const made = await this.#creation.createHere(name, withDeclaredDefaults(given))
    const queue = this.#deps.queues.get(name)
    if (made.created && queue !== undefined) return this.#answer(queue, 'created', {})
    if (made.error_code === 'too_many_queues')
      throw new TooManyQueuesError(name, String(made.error_message))
    // Another node or another call has created the queue at the same moment.
    if (queue !== undefined) return this.#update(declaration, queue)
    if (made.node_id === declaration.fabric.nodeId) return this.#deferred('the queue is moving')
    return this.#passOn(declaration, made.node_id)
  }

  async #update(declaration: Declaration, queue: Queue): Promise<QueueDeclared> {
    const { claims, queues } = this.#deps
    const { given, name } = declaration
    const merging = this.#access.joined?.merging
    // A queue that was deleted while this node was unreachable waits for an operator's decision.
    if (claims?.of(name)?.deletedMs === undefined) await merging?.claim(name)
    const target = merging?.review(name)?.target ?? claims?.ownerOf(name)
    if (target !== undefined) return this.#passOn(declaration, target)
    const changes = await queues.update(name, (now) => withDeclaredDefaults(given, now))
    if (changes === undefined) return this.#deferred('the queue was deleted at the same moment')
    if (isUnchanged(changes)) return this.#answer(queue, 'unchanged', changes)
    return this.#access.onceKnown(this.#answer(queue, 'updated', changes))
  }

  async #passOn(declaration: Declaration, node: string): Promise<QueueDeclared> {
    const { call, fabric, given, isPassedOn, name } = declaration
    const access = this.#access
    if (isPassedOn) return this.#deferred(`the queue is moving to ${node}`)
    const problem = access.problemOf(node)
    if (problem !== undefined)
      return this.#deferred(`${node} has the queue and is unreachable: ${problem}`)
    const peer = declaringNodes(fabric, access.clusterId).find(({ id }) => id === node)
    if (peer === undefined)
      return this.#deferred(`${node} has the queue, and cannot change its options`)
    try {
      const kwargs = { queue_name: name, config: given, local_only: true }
      return await access.onceKnown(await askToDeclare(fabric, peer, kwargs, call, ANSWER_MS))
    } catch (error) {
      if (!isTransientError(error, true) && access.problemOf(node) === undefined) throw error
      return this.#deferred(`${node} has the queue and did not answer: ${errorLine(error)}`)
    }
  }

  /** Lets the separate queues of single nodes merge with the declared one. */
  async #gatherSeparateQueues(declaration: Declaration): Promise<void> {
    if (this.#deps.claims === undefined) return
    const separate = this.#reachable(declaration.name).filter(
      (entry) => claimOf(entry) === undefined && entry.metadata.shared_id === undefined,
    )
    // The doctor reports a queue that stays separate (queue_divided).
    await Promise.allSettled(separate.map(({ node_id }) => this.#passOn(declaration, node_id)))
  }

  /** Returns the queues of this name on the other reachable nodes of the cluster. */
  #reachable(name: string): QueueEntry[] {
    const access = this.#access
    return access
      .announced(name)
      .filter(
        ({ cluster_id, node_id }) =>
          cluster_id === access.clusterId &&
          node_id !== access.here().node_id &&
          access.problemOf(node_id) === undefined,
      )
  }

  #isInOwnDatabase({ metadata }: QueueEntry): boolean {
    return this.#deps.claims === undefined && metadata.shared_id !== undefined
  }

  /** A node without storage leaves a new queue to one that can store it. */
  #nodesWithStorage(fabric: FabricHost): DeclaringPeer[] {
    const storage = this.#deps.host.storage()
    if ((storage?.cluster ?? storage)?.isDurable === true) return []
    return queueNodes(fabric, this.#access.clusterId).filter(({ hasStorage }) => hasStorage)
  }

  #answer(
    queue: Queue,
    status: QueueDeclared['status'],
    changes: QueueDeclared['changes'],
  ): QueueDeclared {
    const id = this.#deps.claims?.idOf(queue.name)
    return {
      status,
      changes,
      ...this.#access.here(),
      ...(id !== undefined && { queue_id: id }),
      ...(queue.config.triggers && { has_triggers: true }),
    }
  }

  #deferred(reason: string): QueueDeclared {
    return { status: 'deferred', changes: {}, reason, ...this.#access.here() }
  }
}
