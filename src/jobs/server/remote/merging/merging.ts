/**
 * Merges queues that were created separately under one name because their nodes did not know about
 * each other. All nodes agree on which queue stays (see ownership.ts). The node of any other queue
 * moves everything there (see queue-transfer.ts), or first waits for an operator to ask for that
 * (see set-aside-queues.ts).
 *
 * merge-receiver.ts is the side of the queue that stays.
 */

import type { FabricHost } from '../../../../cluster/contract/index.ts'
import type { CatalogChange } from '../../../../cluster/fabric/index.ts'
import type { Cancel } from '../../../../core/base/index.ts'
import type { QueueEntry } from '../../../../core/wire/index.ts'
import { LIMITS_QUEUE } from '../../../wire/index.ts'
import type { DividedQueue, HeldQueue } from '../../diagnosis/division-doctor.ts'
import type { Queue } from '../../front/queue.ts'
import type { UnavailableQueues } from '../unavailable-queues.ts'
import { ClonedStorage } from './cloned-storage.ts'
import { MergeReceiver } from './merge-receiver.ts'
import { FORWARDED_MS, MergeSources, type MovingQuestion } from './merge-sources.ts'
import { MergeStops } from './merge-stops.ts'
import {
  claimOf,
  compareClaims,
  isReplacedBy,
  isStored,
  mergeOnRequest,
  ownerAmong,
} from './ownership.ts'
import { QueueCopies } from './queue-copies.ts'
import { QueueTransfer, type QueueTransferDeps } from './queue-transfer.ts'
import { SetAsideJobs } from './set-aside-jobs.ts'
import { SetAsideQueues } from './set-aside-queues.ts'
import type { TransferredMessages } from './transferred-messages.ts'

type MergingDeps = QueueTransferDeps & {
  readonly fabric: Pick<FabricHost, 'announcer' | 'catalog' | 'siblings' | 'synced'>
}

/**
 * The interval between reviews of all queues. Most duplicates are found earlier, when they are
 * announced.
 */
const REVIEW_MS = 10_000

export class QueueMerging {
  readonly aside: SetAsideQueues
  readonly asideJobs: SetAsideJobs
  readonly receiver: MergeReceiver
  readonly #deps: MergingDeps
  readonly #clusterId: string
  readonly #copies: QueueCopies
  readonly #clones: ClonedStorage
  readonly #sources: MergeSources
  readonly #absent: Pick<UnavailableQueues, 'isDeleted' | 'of'>
  readonly #stops: MergeStops
  readonly #stopping = new AbortController()
  readonly #moves = new Map<string, QueueTransfer>()
  /**
   * For each queue that has recently moved, the target node and the time of the move in monotonic
   * milliseconds.
   */
  readonly #moved = new Map<string, { readonly target: string; readonly atMs: number }>()
  readonly #stopObserving: () => void
  readonly #cancelReviews: Cancel

  constructor(
    deps: MergingDeps,
    clusterId: string,
    taken: TransferredMessages,
    absent: Pick<UnavailableQueues, 'isDeleted' | 'of'>,
  ) {
    this.#deps = deps
    this.#clusterId = clusterId
    this.#absent = absent
    this.#copies = new QueueCopies(deps, clusterId, absent)
    this.#clones = new ClonedStorage({
      ...deps,
      clusterId,
      copies: this.#copies,
      stopping: this.#stopping.signal,
      setAside: (queue, owner) => this.#setAside(queue, owner),
    })
    this.#sources = new MergeSources(deps, this.#copies, absent)
    this.aside = new SetAsideQueues(deps)
    this.asideJobs = new SetAsideJobs(deps)
    this.#stops = new MergeStops(deps)
    this.receiver = new MergeReceiver({
      ...deps,
      asideJobs: this.asideJobs,
      sources: this.#sources,
      stops: this.#stops,
      taken,
    })
    this.#stopObserving = deps.fabric.catalog.observe((change) => this.#changed(change))
    // Also review periodically. A returning node may have stayed in the catalog with its queues,
    // and then causes no change.
    this.#cancelReviews = deps.env.timers.every(REVIEW_MS, () => this.reviewAll())
    for (const queue of deps.queues.open.list()) {
      const target = deps.claims.of(queue.name)?.to
      if (target !== undefined) this.#start(queue, target, true, true)
      else this.#keepAside(queue)
      this.#sources.restore(queue.name)
    }
    const claimed = deps.queues.open
      .list()
      .filter(({ name }) => deps.claims.idOf(name) !== undefined)
    void this.#stops.restarted(claimed, () => {
      this.reviewAll()
      return this.#clones.settled()
    })
    this.#noteSiblings()
  }

  /**
   * Whether any queue is being moved, in which case acknowledgements may belong to another node.
   */
  get isActive(): boolean {
    return this.#moves.size > 0 || !this.#sources.isEmpty
  }

  /** Returns the node to which a queue of this node is moving. */
  targetOf(queue: string): string | undefined {
    return this.#moves.get(queue)?.target
  }

  /** Answers the target of a merge. A transfer drops its claim just before it ends. */
  isMoving({ name, source }: MovingQuestion): boolean {
    // A transfer that a stop has interrupted goes on after the restart.
    if (this.#stopping.signal.aborted) return true
    return this.#moves.has(name) && (this.#deps.claims.idOf(name) ?? source) === source
  }

  /** Returns the node that has taken over a queue which this node had until a moment ago. */
  successorOf(queue: string): string | undefined {
    return this.targetOf(queue) ?? this.#moved.get(queue)?.target
  }

  /** Returns the other nodes whose consumers may hold messages of a queue on this node. */
  partsOf(queue: string): readonly string[] {
    return this.#sources.nodesOf(queue)
  }

  /**
   * Starts moving a queue's messages if another node has the cluster's queue of that name.
   * @returns The running transfer, which names the target node and has a promise for its
   *   completion.
   */
  review(name: string): QueueTransfer | undefined {
    const { claims, queues } = this.#deps
    const running = this.#moves.get(name)
    const queue = queues.get(name)
    running?.followTarget(this.#copies.reached(name))
    if (running !== undefined || queue === undefined || claims.idOf(name) === undefined)
      return running
    return this.#clones.review(name) ? undefined : this.#yieldToOwner(queue)
  }

  /** Moves a queue or sets it aside, unless it is the cluster's queue. */
  #yieldToOwner(queue: Queue): QueueTransfer | undefined {
    const { claims } = this.#deps
    const { name } = queue
    const own = this.#copies.ownEntry(name)
    const others = this.#copies.candidates(name, { withAbsent: !claims.of(name)?.isForced })
    const successor = others.find(
      (one) => mergeOnRequest(own, one) && isReplacedBy(own, one) && compareClaims(one, own) < 0,
    )
    // Nodes force the queue of limits by themselves, so no operator would expect to deal with it.
    if (successor !== undefined && name === LIMITS_QUEUE) return this.#moveTo(queue, successor)
    if (successor !== undefined) return void this.#setAside(queue, successor.node_id)
    const owner = ownerAmong(others)
    if (owner === undefined || compareClaims(own, owner) < 0) {
      for (const entry of this.#copies.reached(name)) {
        const source = claimOf(entry)
        if (source !== undefined && source !== claimOf(own) && !mergeOnRequest(own, entry))
          this.#stops.expect(queue, source)
      }
      return undefined
    }
    // Nodes that declare a queue as they start must end up with one queue, without an operator.
    if (!mergeOnRequest(own, owner) || claims.isNew(name) || isUnused(queue))
      return this.#moveTo(queue, owner)
    // While the owner is unreachable, this queue is the only one that can serve its side.
    if (this.#copies.reached(name).some(({ node_id }) => node_id === owner.node_id))
      this.#setAside(queue, owner.node_id)
    return undefined
  }

  #setAside(queue: Queue, owner: string): void {
    this.#remindOwner(queue.name)
    this.aside.add(queue, owner)
  }

  /** See set-aside-jobs.ts. The jobs of a replaced or cloned queue stay unknown. */
  #remindOwner(name: string): void {
    const { ask, claims, fabric } = this.#deps
    const owner = this.#copies.reachableOwner(name)
    if (owner === undefined) return
    const isStale = claims.of(name)?.isClone ?? isReplacedBy(this.#copies.ownEntry(name), owner)
    const kind = isStale ? 'replaced_copy' : 'set_aside'
    const source = claims.idOf(name)
    void ask(owner.node_id, { kind, name, source, node: fabric.nodeId })
  }

  /**
   * Like {@link review}, at the request of an operator. A queue that is set aside moves to the
   * owner, or serves its name again if the cluster has no other.
   */
  merge(name: string): QueueTransfer | undefined {
    const running = this.review(name)
    if (!this.aside.has(name)) return running
    const owner =
      this.#copies.reachableOwner(name) ??
      ownerAmong(this.#copies.candidates(name, { withAbsent: true }))
    if (owner === undefined) return void this.aside.reinstate(name)
    return this.#moveTo(this.aside.takeOut(name) as Queue, owner)
  }

  /**
   * Call it before this node creates a queue, because it cannot have two of one name. Queues in
   * memory are declared again whenever their node has gone, which must need no operator. One that
   * is set aside therefore takes the name back if it has no reachable owner.
   * @returns Why the queue cannot be created, if one stays aside.
   */
  makeWayFor(name: string, { isApart = false } = {}): string | undefined {
    const obstacle = this.obstacleTo(name, { isApart })
    if (obstacle === undefined && this.aside.has(name)) this.aside.reinstate(name)
    return obstacle
  }

  /** Returns what {@link makeWayFor} would, and changes nothing. */
  obstacleTo(name: string, { isApart = false } = {}): string | undefined {
    if (!this.aside.has(name)) return undefined
    const isFree = !isApart && this.#copies.reachableOwner(name) === undefined
    if (isFree && !isStored(this.#copies.ownEntry(name))) return undefined
    return `this node has set aside a queue of that name. ${this.aside.adviceFor(name)}`
  }

  /** Returns the names of this node's cloned queues that no owner can report. */
  ownerlessClones(): string[] {
    return [...this.aside.names()].filter(
      (name) => this.#deps.claims.of(name)?.isClone && !this.#copies.reachableOwner(name),
    )
  }

  /** Whether the node has restarted, and has yet to learn if its queues were replaced. */
  get mayBeReplaced(): boolean {
    return this.#stops.awaitsCluster
  }

  #moveTo(queue: Queue, owner: QueueEntry): QueueTransfer {
    const move = this.#start(queue, owner.node_id, isStored(owner), false)
    move.followTarget([owner])
    return move
  }

  /**
   * Makes this node's queue deliver from now on, even while the node of an older queue is
   * unreachable. A queue that is set aside serves again, unless its owner is reachable.
   */
  async force(name: string): Promise<void> {
    const { announce, claims, queues } = this.#deps
    const replaced = this.#absent.of(name).map(({ entry }) => entry)
    if (this.aside.has(name) && this.#copies.reachableOwner(name) !== undefined) return
    await claims.force(name, replaced)
    if (this.aside.has(name)) this.aside.reinstate(name)
    const queue = queues.get(name)
    if (queue !== undefined) announce(queue)
    const move = this.#moves.get(name)
    if (move === undefined) return
    const isAway =
      move.held !== undefined || this.#deps.fabric.nodeProblem(move.target) !== undefined
    if (!isAway) return
    claims.setOwner(name, undefined)
    move.force()
    await move.done
  }

  /** Runs {@link review} for all queues of this node. */
  reviewAll(): void {
    const { claims, env, queues } = this.#deps
    claims.history.noteRunning(env.clock)
    this.#clones.search()
    const names = new Set(queues.open.list().map(({ name }) => name))
    for (const [name, { atMs }] of this.#moved)
      if (env.clock.monotonic() - atMs > FORWARDED_MS) this.#moved.delete(name)
    this.#noteSiblings()
    for (const name of this.aside.names()) this.#remindOwner(name)
    this.asideJobs.forgetSilent(names)
    this.#sources.checkAll()
    this.#stops.retain(
      new Set([...names].flatMap((name) => this.#copies.reached(name).map(claimOf))),
    )
    for (const name of names) this.review(name)
    this.#copies.noteDivided(names)
  }

  /**
   * Returns the queues of this node that deliver nothing because the node of an older queue does
   * not answer.
   */
  held(): HeldQueue[] {
    return [...this.#moves.values()].flatMap(({ held }) => held ?? [])
  }

  /** Returns the queues of this node that unintentionally have a duplicate in the cluster. */
  divided(): DividedQueue[] {
    return this.#copies.divided()
  }

  /** Marks this node's queue for merging with those of other nodes, however it was created. */
  async claim(name: string): Promise<void> {
    const { announce, claims, queues } = this.#deps
    const queue = queues.get(name)
    if (queue === undefined || claims.idOf(name) !== undefined) return
    await claims.claim(name)
    announce(queue)
  }

  #noteSiblings(): void {
    const { claims, fabric } = this.#deps
    if (!claims.hadSiblings && fabric.siblings().length > 0) claims.noteSiblings(true)
  }

  /**
   * Called when a queue of this node has been deleted, or released until its last messages have
   * moved.
   */
  removed(queue: Queue): void {
    const successor = this.targetOf(queue.name) ?? this.#deps.claims.ownerOf(queue.name)
    const target = this.#deps.queues.has(queue) ? successor : undefined
    if (target === undefined) this.#moved.delete(queue.name)
    else this.#moved.set(queue.name, { target, atMs: this.#deps.env.clock.monotonic() })
    this.#sources.forget(queue.name)
    if (!this.#deps.queues.has(queue)) this.#moves.delete(queue.name)
  }

  close(): void {
    this.#stopObserving()
    this.#cancelReviews()
    this.#stops.close()
    this.#sources.close()
    this.#stopping.abort()
    this.#deps.claims.history.close(this.#deps.env.clock)
  }

  #changed({ delta, isNoticeable }: CatalogChange): void {
    if (!isNoticeable) return
    this.#noteSiblings()
    const { fabric, queues } = this.#deps
    for (const { cluster_id, node_id, queue_name } of delta.queues) {
      if (
        cluster_id === this.#clusterId &&
        node_id !== fabric.nodeId &&
        queues.get(queue_name) !== undefined
      )
        this.review(queue_name)
    }
    this.#sources.nodesRemoved(delta)
  }

  #start(queue: Queue, target: string, isLasting: boolean, isResumed: boolean): QueueTransfer {
    const { name } = queue
    const move = new QueueTransfer(
      this.#deps,
      queue,
      target,
      isLasting,
      isResumed,
      this.#stopping.signal,
    )
    this.#moves.set(name, move)
    void move.done.then(() => {
      if (this.#moves.get(name) === move) this.#moves.delete(name)
      if (this.#deps.queues.get(name) === queue) this.#keepAside(queue)
    })
    return move
  }

  /** Sets a queue aside again after a restart, or after an import that was given up. */
  #keepAside(queue: Queue): void {
    const { claims } = this.#deps
    const owner = claims.ownerOf(queue.name)
    // A node that has lost its flag forgets the owner, because its queue now serves or merges.
    if (owner === undefined) claims.setOwner(queue.name, undefined)
    else this.#setAside(queue, owner)
  }
}

function isUnused({ jobs, moves }: Queue): boolean {
  return moves?.isEmpty === true && !moves.hasOpenJob() && jobs.summary().outcomes_kept === 0
}
