/**
 * Merges queues that were created separately under one name because their nodes did not know about
 * each other. All nodes agree on which queue stays (see ownership.ts). The node of any other queue
 * moves everything there (see queue-transfer.ts), or first waits for an operator to ask for that
 * (see set-aside-queues.ts).
 *
 * The receiving node stores the number of each message in the same transaction as the message.
 * After a crash of either node, messages are therefore sent again but accepted only once.
 */

import type { FabricHost } from '../../../../cluster/contract/index.ts'
import type { CatalogChange } from '../../../../cluster/fabric/index.ts'
import type { Cancel, LogScope } from '../../../../core/base/index.ts'
import { encodeJson, errorLine, type QueueEntry, RawJson } from '../../../../core/wire/index.ts'
import { LIMITS_QUEUE } from '../../../wire/index.ts'
import type { DividedQueue, HeldQueue } from '../../diagnosis/division-doctor.ts'
import { JobMovingError } from '../../front/jobs/job-errors.ts'
import type { MessageTransfer } from '../../front/message-transfer.ts'
import type { Queue } from '../../front/queue.ts'
import type { UnavailableQueues } from '../unavailable-queues.ts'
import { MergeStops } from './merge-stops.ts'
import { EXCHANGE_FUNCTION } from './node-questions.ts'
import {
  type Announced,
  AWAY_MS_MAX,
  claimOf,
  compareClaims,
  isOfUnknownOrigin,
  isReplacedBy,
  isStored,
  mergeOnRequest,
  ownerAmong,
  targetOf,
} from './ownership.ts'
import {
  type MoveAnswer,
  type MovedMessage,
  type MoveRequest,
  QueueTransfer,
  type QueueTransferDeps,
} from './queue-transfer.ts'
import { SetAsideJobs } from './set-aside-jobs.ts'
import { SetAsideQueues } from './set-aside-queues.ts'
import type { TransferredMessages } from './transferred-messages.ts'

type MergingDeps = QueueTransferDeps & {
  readonly fabric: Pick<FabricHost, 'announcer' | 'catalog' | 'siblings' | 'synced'>
}

/** It has `name` and not `queue`, so that release 0.6.0 answers `no_queue` and changes nothing. */
export interface MovingQuestion {
  readonly kind: 'is_moving'
  readonly name: string
  readonly source: string
}

/**
 * The interval between reviews of all queues. Most duplicates are found earlier, when they are
 * announced.
 */
const REVIEW_MS = 10_000
/** How long other nodes may still believe that a queue is here after it has moved. */
const FORWARDED_MS = 30_000

export class QueueMerging {
  readonly aside: SetAsideQueues
  readonly asideJobs: SetAsideJobs
  readonly #deps: MergingDeps
  readonly #clusterId: string
  readonly #taken: TransferredMessages
  readonly #absent: Pick<UnavailableQueues, 'isDeleted' | 'of'>
  readonly #log: LogScope
  readonly #stops: MergeStops
  readonly #stopping = new AbortController()
  readonly #moves = new Map<string, QueueTransfer>()
  /**
   * For each queue of this node, the nodes whose consumers still hold messages of it, keyed by
   * claim.
   */
  readonly #parts = new Map<string, Map<string, string>>()
  /** Each ends the wait for a source that may never send again, by its claim. */
  readonly #partTimers = new Map<string, Cancel>()
  /** The open question to each source, by its claim. A `begin` makes its answer stale. */
  readonly #questions = new Map<string, Promise<unknown>>()
  /** The request that is being handled for each source queue, keyed by its claim. */
  readonly #turns = new Map<string, Promise<unknown>>()
  /**
   * For each queue of this node, since when other nodes have had a queue with its name, in
   * monotonic milliseconds.
   */
  readonly #dividedMs = new Map<string, number>()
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
    this.#taken = taken
    this.#absent = absent
    this.#log = deps.env.log.scope('queue.manager')
    this.aside = new SetAsideQueues(deps)
    this.asideJobs = new SetAsideJobs(deps)
    this.#stops = new MergeStops(deps)
    this.#stopObserving = deps.fabric.catalog.observe((change) => this.#changed(change))
    // Also review periodically. A returning node may have stayed in the catalog with its queues,
    // and then causes no change.
    this.#cancelReviews = deps.env.timers.every(REVIEW_MS, () => this.reviewAll())
    for (const queue of deps.queues.open.list()) {
      const target = deps.claims.of(queue.name)?.to
      if (target !== undefined) this.#start(queue, target, true, true)
      else this.#keepAside(queue)
      this.#restoreParts(queue.name)
    }
    const claimed = deps.queues.open
      .list()
      .filter(({ name }) => deps.claims.idOf(name) !== undefined)
    void this.#stops.restarted(claimed, () => this.reviewAll())
    this.#noteSiblings()
  }

  /**
   * Whether any queue is being moved, in which case acknowledgements may belong to another node.
   */
  get isActive(): boolean {
    return this.#moves.size > 0 || this.#parts.size > 0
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
    return [...(this.#parts.get(queue)?.values() ?? [])]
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
    running?.followTarget(this.#reached(name))
    if (running !== undefined || queue === undefined || claims.idOf(name) === undefined)
      return running
    const own = this.#ownEntry(name)
    const others = this.#candidates(name, { withAbsent: !claims.of(name)?.isForced })
    const successor = others.find(
      (one) => mergeOnRequest(own, one) && isReplacedBy(own, one) && compareClaims(one, own) < 0,
    )
    // Nodes force the queue of limits by themselves, so no operator would expect to deal with it.
    if (successor !== undefined && name === LIMITS_QUEUE) return this.#moveTo(queue, successor)
    if (successor !== undefined) return void this.#setAside(queue, successor.node_id)
    const owner = ownerAmong(others)
    if (owner === undefined || compareClaims(own, owner) < 0) {
      for (const entry of this.#reached(name)) {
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
    if (this.#reached(name).some(({ node_id }) => node_id === owner.node_id))
      this.#setAside(queue, owner.node_id)
    return undefined
  }

  #setAside(queue: Queue, owner: string): void {
    this.#remindOwner(queue.name)
    this.aside.add(queue, owner)
  }

  /** See set-aside-jobs.ts. The jobs of a queue that an operator has replaced stay unknown. */
  #remindOwner(name: string): void {
    const { ask, claims, fabric } = this.#deps
    const owner = this.#reachableOwner(name)
    if (owner === undefined) return
    const kind = isReplacedBy(this.#ownEntry(name), owner) ? 'replaced_copy' : 'set_aside'
    const source = claims.idOf(name)
    void ask(owner.node_id, { kind, name, source, node: fabric.nodeId })
  }

  #reachableOwner(name: string): QueueEntry | undefined {
    return ownerAmong(this.#candidates(name, { withAbsent: false }))
  }

  /**
   * Like {@link review}, at the request of an operator. A queue that is set aside moves to the
   * owner, or serves its name again if the cluster has no other.
   */
  merge(name: string): QueueTransfer | undefined {
    const running = this.review(name)
    if (!this.aside.has(name)) return running
    const owner =
      this.#reachableOwner(name) ?? ownerAmong(this.#candidates(name, { withAbsent: true }))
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
    const isFree = !isApart && this.#reachableOwner(name) === undefined
    if (isFree && !isStored(this.#ownEntry(name))) return undefined
    return `this node has set aside a queue of that name. ${this.aside.adviceFor(name)}`
  }

  /** Whether the node has restarted, and has yet to learn if its queues were replaced. */
  get mayBeReplaced(): boolean {
    const { claims } = this.#deps
    return claims.mergesOnRequest && this.#stops.awaitsCluster
  }

  #ownEntry(name: string): Announced {
    const { claims, fabric } = this.#deps
    const metadata = { ...claims.announced(name) }
    return { metadata, node_id: fabric.nodeId, cluster_id: this.#clusterId }
  }

  /** Returns the queues of other nodes that could be the cluster's queue. */
  #candidates(name: string, { withAbsent }: { readonly withAbsent: boolean }): QueueEntry[] {
    const absent = withAbsent ? this.#absent.of(name).map(({ entry }) => entry) : []
    // An entry with this queue's own claim is from an earlier address of this node.
    return [...this.#reached(name), ...absent.filter(isStored)].filter(
      (entry) =>
        targetOf(entry) === undefined &&
        !this.#absent.isDeleted(entry) &&
        claimOf(entry) !== this.#deps.claims.idOf(name),
    )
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
    if (this.aside.has(name) && this.#reachableOwner(name) !== undefined) return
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
    const { env, queues } = this.#deps
    const names = new Set(queues.open.list().map(({ name }) => name))
    for (const [name, { atMs }] of this.#moved)
      if (env.clock.monotonic() - atMs > FORWARDED_MS) this.#moved.delete(name)
    for (const name of this.#dividedMs.keys()) if (!names.has(name)) this.#dividedMs.delete(name)
    this.#noteSiblings()
    for (const name of this.aside.names()) this.#remindOwner(name)
    this.asideJobs.forgetSilent(names)
    for (const [name, parts] of this.#parts)
      for (const [source, node] of parts) void this.#checkPart(name, source, node)
    this.#stops.retain(new Set([...names].flatMap((name) => this.#reached(name).map(claimOf))))
    for (const name of names) {
      this.review(name)
      if (this.#rivalsOf(name).length === 0) this.#dividedMs.delete(name)
      else if (!this.#dividedMs.has(name)) this.#dividedMs.set(name, env.clock.monotonic())
    }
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
    const { env, fabric } = this.#deps
    return [...this.#dividedMs].flatMap(([name, sinceMs]) => {
      const rivals = this.#rivalsOf(name)
      if (rivals.length === 0) return []
      return [
        {
          name,
          nodes: [fabric.nodeId, ...rivals.map(({ node_id }) => node_id)],
          foreign: rivals
            .filter(({ node_id }) => !this.#canMerge(node_id))
            .map((one) => one.node_id),
          seconds: (env.clock.monotonic() - sinceMs) / 1000,
        },
      ]
    })
  }

  /** Marks this node's queue for merging with those of other nodes, however it was created. */
  async claim(name: string): Promise<void> {
    const { announce, claims, queues } = this.#deps
    const queue = queues.get(name)
    if (queue === undefined || claims.idOf(name) !== undefined) return
    await claims.claim(name)
    announce(queue)
  }

  /**
   * Returns the other queues with this name that conflict with this node's. Queues conflict if one
   * of them is meant for the whole cluster and the others may be.
   */
  #rivalsOf(name: string): QueueEntry[] {
    const { claims } = this.#deps
    const own = { metadata: { ...claims.announced(name) } }
    const reached = this.#reached(name)
    // A separate queue conflicts only with queues that are meant for the whole cluster. A deleted
    // queue is reported as deleted instead.
    if (claimOf(own) === undefined && !isOfUnknownOrigin(own))
      return claims.of(name)?.deletedMs === undefined
        ? reached.filter((entry) => claimOf(entry) !== undefined)
        : []
    const others = reached.filter(
      (entry) => claimOf(entry) !== undefined || isOfUnknownOrigin(entry),
    )
    return [own, ...others].some((one) => claimOf(one) !== undefined) ? others : []
  }

  /** Returns the queues with this name on the other reachable nodes of this cluster. */
  #reached(name: string): QueueEntry[] {
    const { fabric } = this.#deps
    return fabric.catalog
      .queues(name, this.#clusterId)
      .filter(
        ({ node_id }) => node_id !== fabric.nodeId && fabric.nodeProblem(node_id) === undefined,
      )
  }

  #noteSiblings(): void {
    const { claims, fabric } = this.#deps
    if (!claims.hadSiblings && fabric.siblings().length > 0) claims.noteSiblings(true)
  }

  #canMerge(node: string): boolean {
    return this.#deps.fabric.catalog
      .functionsNamed(EXCHANGE_FUNCTION)
      .some(({ node_id }) => node_id === node)
  }

  /**
   * Handles a request from the node of another queue with the same name. Requests from one source
   * queue are handled one at a time.
   */
  serve(request: MoveRequest, payloads: readonly unknown[]): Promise<MoveAnswer> {
    const { source } = request
    const before = this.#turns.get(source) ?? Promise.resolve()
    const answer = before.then(() => this.#answer(request, payloads))
    const turn = Promise.allSettled([answer])
    this.#turns.set(source, turn)
    void turn.then(() => {
      if (this.#turns.get(source) === turn) this.#turns.delete(source)
    })
    return answer
  }

  async #answer(request: MoveRequest, payloads: readonly unknown[]): Promise<MoveAnswer> {
    const { claims, queues } = this.#deps
    const { queue: name, source } = request
    const queue = queues.get(name)
    if (request.kind === 'end') {
      if (queue !== undefined) this.#stops.release(queue, source)
      this.#endPart(name, source)
      this.asideJobs.forget(name, source)
      await this.#taken.forget(source)
      return 'done'
    }
    if (request.kind === 'messages') {
      const known = await this.#taken.of(source)
      // Confirm known messages even if they have since left this node, so that they are not
      // transferred twice.
      if (request.messages.every(({ number }) => known.has(number))) return 'done'
    }
    const moves = queues.get(name)?.moves
    if (queue === undefined || moves === undefined) return 'no_queue'
    if (moves.isLeaving || claims.idOf(name) === undefined) return 'not_here'
    if (request.kind === 'messages') {
      await this.#take(moves, source, request.messages, payloads)
      return 'done'
    }
    if (request.kind === 'keys') {
      await moves.takeOverKeys(request.keys)
      return 'done'
    }
    if (request.kind === 'jobs') {
      const { jobs, running, staged = [] } = request
      this.#stops.renew(queue, source)
      try {
        await moves.takeOverJobs([...staged, ...jobs], source)
      } catch (error) {
        if (!(error instanceof JobMovingError)) throw error
        this.#log.debug(`queue merge waits name=${name} ${errorLine(error)}`)
        return 'busy'
      }
      if (running !== undefined) this.#stops.outcomesArrived(queue, source, running)
      return 'done'
    }
    return this.#begin(queue, request)
  }

  async #begin(queue: Queue, request: MoveRequest & { readonly kind: 'begin' }): Promise<'done'> {
    const { fabric, queues } = this.#deps
    const { queue: name, source } = request
    this.#stops.expect(queue, source)
    this.#questions.delete(source)
    const parts = this.#parts.get(name) ?? new Map<string, string>()
    this.#parts.set(name, parts.set(source, request.node))
    this.#partTimers.get(source)?.()
    // A full disk must not hold up a merge that would otherwise succeed.
    await this.#deps.claims.setSources(name, parts).catch(() => {})
    if (request.is_update) {
      for (const { pattern } of request.sources.routes) queues.unroute(name, pattern)
      for (const schedule of request.sources.schedules) queues.unschedule(name, schedule.name)
    }
    queues.addSources(name, request.sources)
    // The other queue drops its topic routes after this reply, so publishers must know by then that
    // this queue has them.
    await fabric.synced()
    if (request.is_paused) await queue.pause()
    if (!request.is_update) this.#log.info(`queue merged name=${name} from=${request.node}`)
    return 'done'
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
    this.#parts.delete(queue.name)
    if (!this.#deps.queues.has(queue)) this.#moves.delete(queue.name)
  }

  close(): void {
    this.#stopObserving()
    this.#cancelReviews()
    this.#stops.close()
    for (const cancel of this.#partTimers.values()) cancel()
    this.#stopping.abort()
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
    for (const { node_id } of delta.node_removals) {
      for (const [name, parts] of this.#parts)
        for (const [source, node] of parts) {
          if (node !== node_id) continue
          const isIt = (entry: Pick<QueueEntry, 'node_id' | 'queue_name'>): boolean =>
            entry.node_id === node && entry.queue_name === name
          const absent = this.#absent.of(name).map(({ entry }) => entry)
          // A hidden queue is not remembered as absent, but it may still have jobs. So this node
          // waits for the other one to return.
          if ([...delta.queue_removals, ...absent].some(isIt)) this.#endPart(name, source)
          else this.#endPartAfter(AWAY_MS_MAX, name, source)
        }
    }
  }

  /**
   * A source sends `end` only once, and not at all if its queue stays. The numbers of its messages
   * are kept, because it may begin again.
   */
  async #checkPart(name: string, source: string, node: string): Promise<void> {
    if (this.#questions.has(source) || this.#deps.fabric.nodeProblem(node) !== undefined) return
    // A source that still announces its move need not be asked.
    if (this.#reached(name).some((one) => claimOf(one) === source && targetOf(one))) return
    const question = this.#deps.ask(node, {
      kind: 'is_moving',
      name,
      source,
    } satisfies MovingQuestion)
    this.#questions.set(source, question)
    const isMoving = await question
    if (this.#questions.get(source) !== question) return
    this.#questions.delete(source)
    if (isMoving === false) this.#endPart(name, source)
  }

  #endPartAfter(delayMs: number, name: string, source: string): void {
    this.#partTimers.get(source)?.()
    this.#partTimers.set(
      source,
      this.#deps.env.timers.after(delayMs, () => this.#endPart(name, source)),
    )
  }

  #endPart(name: string, source: string): void {
    const parts = this.#parts.get(name)
    this.#partTimers.get(source)?.()
    this.#partTimers.delete(source)
    if (parts?.delete(source) !== true) return
    if (parts.size === 0) this.#parts.delete(name)
    // If this write fails, the next start waits for that source in vain, for a limited time.
    this.#deps.claims.setSources(name, parts).catch(() => {})
  }

  /**
   * A source hides its queue before its last jobs leave. After a restart, only the stored
   * note says that a job which is unknown here may yet arrive.
   */
  #restoreParts(name: string): void {
    const { from } = this.#deps.claims.of(name) ?? {}
    if (from === undefined) return
    this.#parts.set(name, new Map(Object.entries(from)))
    // The source may have ended meanwhile, and does not say so twice.
    for (const source of Object.keys(from)) this.#endPartAfter(FORWARDED_MS, name, source)
  }

  async #take(
    moves: MessageTransfer,
    source: string,
    messages: readonly MovedMessage[],
    payloads: readonly unknown[],
  ): Promise<void> {
    const taken = this.#taken
    const known = await taken.of(source)
    const arriving = messages.flatMap(({ letter, message, number, was_tried: wasTried }, index) => {
      if (known.has(number)) return []
      const payload = payloads[index]
      const json = payload instanceof RawJson ? payload : new RawJson(encodeJson(payload))
      return [{ letter, message: { ...message, payload: json }, number, wasTried }]
    })
    const alive = arriving.filter(({ letter }) => letter === undefined)
    const numbers = alive.map(({ number }) => number)
    // Start both writes in the same tick, so that they share a transaction.
    const storing = moves.takeOver(
      alive.map(({ message }) => message),
      new Set(alive.flatMap(({ message, wasTried }) => (wasTried ? message.message_id : []))),
    )
    const noting = taken.note(source, numbers)
    try {
      await Promise.all([storing, noting])
    } catch (error) {
      // Messages stored despite the error are deduplicated by id on the retry.
      await Promise.allSettled([storing, noting])
      await taken.remove(source, numbers)
      throw error
    }
    for (const { letter, message, number } of arriving) {
      if (letter === undefined) continue
      const storing = moves.takeOverLetter({ ...letter, message })
      await taken.note(source, [number])
      await storing
    }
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
