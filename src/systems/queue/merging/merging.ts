/**
 * Makes one queue of those that arose apart under one name, because their nodes did not know of
 * each other. All nodes agree on which one stays (ownership.ts); the node of another one moves
 * everything there (queue-transfer.ts).
 *
 * The node that takes messages stores the number of each one in the transaction that stores the
 * message. So after a crash of either node, messages are sent again, and taken once.
 */
import type { Cancel, LogScope } from '../../../base/index.ts'
import type { CatalogChange } from '../../../fabric/index.ts'
import { encodeJson, type QueueEntry, RawJson } from '../../../wire/index.ts'
import type { FabricHost } from '../../contract/index.ts'
import type { MessageTransfer } from '../core/message-transfer.ts'
import type { Queue } from '../core/queue.ts'
import type { DividedQueue, HeldQueue } from '../observability/division-doctor.ts'
import type { UnavailableQueues } from '../remote/unavailable-queues.ts'
import { MergeHolds } from './merge-holds.ts'
import { EXCHANGE_FUNCTION } from './node-questions.ts'
import {
  claimOf,
  compareClaims,
  identityOf,
  isOfUnknownOrigin,
  isStored,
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
import type { TransferredMessages } from './transferred-messages.ts'

type MergingDeps = QueueTransferDeps & {
  readonly fabric: Pick<FabricHost, 'catalog' | 'siblings' | 'synced'>
}

/** Between two looks at all queues; most are found when they are announced. */
const REVIEW_MS = 10_000
/** How long other nodes may still believe that a queue is here after it has moved. */
const FORWARDED_MS = 30_000

export class QueueMerging {
  readonly #deps: MergingDeps
  readonly #clusterId: string
  readonly #taken: TransferredMessages
  readonly #absent: Pick<UnavailableQueues, 'isDeleted' | 'of'>
  readonly #log: LogScope
  readonly #holds: MergeHolds
  readonly #stopping = new AbortController()
  readonly #moves = new Map<string, QueueTransfer>()
  /** By queue of this node: nodes whose consumers still have messages of it, by their claims. */
  readonly #parts = new Map<string, Map<string, string>>()
  /** By claim of the other queue: what is being answered. */
  readonly #turns = new Map<string, Promise<unknown>>()
  /** By queue of this node: since when others have one of its name, monotonic ms. */
  readonly #dividedMs = new Map<string, number>()
  /** By name: the node to which a queue has moved lately, and when, in monotonic milliseconds. */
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
    this.#holds = new MergeHolds(deps)
    this.#stopObserving = deps.fabric.catalog.observe((change) => this.#changed(change))
    // A node that comes back may have been known all the time, with its queues.
    this.#cancelReviews = deps.env.timers.every(REVIEW_MS, () => this.reviewAll())
    for (const queue of deps.queues.list()) {
      const target = deps.claims.of(queue.name)?.to
      if (target !== undefined) this.#start(queue, target, true, true)
    }
    const claimed = deps.queues.list().filter(({ name }) => deps.claims.idOf(name) !== undefined)
    void this.#holds.restarted(claimed, () => this.reviewAll())
    this.#noteSiblings()
  }

  /** Some queue is being moved: acknowledgements may be for another node. */
  get isActive(): boolean {
    return this.#moves.size > 0 || this.#parts.size > 0
  }

  /** The node that has the queue instead of this one. */
  targetOf(queue: string): string | undefined {
    return this.#moves.get(queue)?.target
  }

  /** Returns the node that has taken over a queue which this node had until a moment ago. */
  successorOf(queue: string): string | undefined {
    return this.targetOf(queue) ?? this.#moved.get(queue)?.target
  }

  /** Nodes whose consumers may have messages of a queue of this node. */
  partsOf(queue: string): readonly string[] {
    return [...(this.#parts.get(queue)?.values() ?? [])]
  }

  /**
   * Moves the messages of a queue if another node has the queue of the cluster.
   * @returns that node, and when all is there
   */
  review(name: string): QueueTransfer | undefined {
    const { claims, fabric, queues } = this.#deps
    const running = this.#moves.get(name)
    const queue = queues.get(name)
    running?.followTarget(this.#reached(name))
    if (running !== undefined || queue === undefined || claims.idOf(name) === undefined)
      return running
    const away = claims.of(name)?.isForced
      ? []
      : this.#absent.of(name).flatMap(({ entry }) => (isStored(entry) ? entry : []))
    const own = {
      metadata: { ...claims.announced(name) },
      node_id: fabric.nodeId,
      cluster_id: this.#clusterId,
    }
    // An entry with this queue's own claim is from an earlier address of this node.
    const owner = ownerAmong(
      [...this.#reached(name), ...away].filter(
        (entry) =>
          targetOf(entry) === undefined &&
          !this.#absent.isDeleted(entry) &&
          claimOf(entry) !== claimOf(own),
      ),
    )
    if (owner === undefined || compareClaims(own, owner) < 0) {
      for (const source of this.#reached(name).map(claimOf))
        if (source !== undefined && source !== claimOf(own)) this.#holds.expect(queue, source)
      return undefined
    }
    const move = this.#start(queue, owner.node_id, isStored(owner), false)
    move.followTarget([owner])
    return move
  }

  /**
   * The queue of this node serves its consumers from now on, also while the node of an older one is
   * away.
   */
  async force(name: string): Promise<void> {
    const { announce, claims, queues } = this.#deps
    const replaced = this.#absent.of(name).map(({ entry }) => identityOf(entry))
    await claims.force(name, replaced)
    const queue = queues.get(name)
    if (queue !== undefined) announce(queue)
    const move = this.#moves.get(name)
    if (move === undefined) return
    const isAway =
      move.held !== undefined || this.#deps.fabric.nodeProblem(move.target) !== undefined
    if (!isAway) return
    move.force()
    await move.done
  }

  /** As {@link review}, for all queues of this node. */
  reviewAll(): void {
    const { env, queues } = this.#deps
    const names = new Set(queues.list().map(({ name }) => name))
    for (const [name, { atMs }] of this.#moved)
      if (env.clock.monotonic() - atMs > FORWARDED_MS) this.#moved.delete(name)
    for (const name of this.#dividedMs.keys()) if (!names.has(name)) this.#dividedMs.delete(name)
    this.#noteSiblings()
    this.#holds.retain(new Set([...names].flatMap((name) => this.#reached(name).map(claimOf))))
    for (const name of names) {
      this.review(name)
      if (this.#rivalsOf(name).length === 0) this.#dividedMs.delete(name)
      else if (!this.#dividedMs.has(name)) this.#dividedMs.set(name, env.clock.monotonic())
    }
  }

  /** Queues of this node that deliver nothing, because the node of an older one does not answer. */
  held(): HeldQueue[] {
    return [...this.#moves.values()].flatMap(({ held }) => held ?? [])
  }

  /** Queues of this node that exist a second time in the cluster by accident. */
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

  /** The queue of this node is to be one with those of other nodes, however it was made. */
  async claim(name: string): Promise<void> {
    const { announce, claims, queues } = this.#deps
    const queue = queues.get(name)
    if (queue === undefined || claims.idOf(name) !== undefined) return
    await claims.claim(name)
    announce(queue)
  }

  /** Other queues of a name, if one of all is meant for the cluster, and the others may be. */
  #rivalsOf(name: string): QueueEntry[] {
    const { claims } = this.#deps
    const own = { metadata: { ...claims.announced(name) } }
    const reached = this.#reached(name)
    // Without a queue for the whole cluster, separate queues of one name are intended. A deleted
    // one is reported as such.
    if (claimOf(own) === undefined && !isOfUnknownOrigin(own))
      return claims.of(name)?.deletedMs === undefined
        ? reached.filter((entry) => claimOf(entry) !== undefined)
        : []
    const others = reached.filter(
      (entry) => claimOf(entry) !== undefined || isOfUnknownOrigin(entry),
    )
    return [own, ...others].some((one) => claimOf(one) !== undefined) ? others : []
  }

  /** Queues of a name at other nodes of this cluster. */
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
   * Answers the node of another queue of the name. Requests of one queue are answered one after
   * another.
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
    const { claims, fabric, queues } = this.#deps
    const { queue: name, source } = request
    const queue = queues.get(name)
    if (request.kind === 'end') {
      if (queue !== undefined) this.#holds.release(queue, source)
      this.#endPart(name, source)
      await this.#taken.forget(source)
      return 'done'
    }
    if (request.kind === 'messages') {
      const known = await this.#taken.of(source)
      // Also if they have left this node again: they must not come twice.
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
      this.#holds.renew(queue, source)
      await moves.takeOverJobs([...staged, ...jobs])
      if (running !== undefined) this.#holds.outcomesArrived(queue, source, running)
      return 'done'
    }
    this.#holds.expect(queue, source)
    const parts = this.#parts.get(name) ?? new Map<string, string>()
    this.#parts.set(name, parts.set(source, request.node))
    queues.addSources(name, request.sources)
    // The other queue gives up its topics after the answer. Publishers have to know by then that
    // this one has them.
    await fabric.synced()
    if (request.is_paused) await queue.pause()
    this.#log.info(`queue merged name=${name} from=${request.node}`)
    return 'done'
  }

  /** A queue of this node has ended, or will once its last messages have left. */
  removed(queue: Queue): void {
    const target = this.#deps.queues.has(queue) ? this.targetOf(queue.name) : undefined
    if (target === undefined) this.#moved.delete(queue.name)
    else this.#moved.set(queue.name, { target, atMs: this.#deps.env.clock.monotonic() })
    this.#parts.delete(queue.name)
    if (!this.#deps.queues.has(queue)) this.#moves.delete(queue.name)
  }

  close(): void {
    this.#stopObserving()
    this.#cancelReviews()
    this.#holds.close()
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
        for (const [source, node] of parts) if (node === node_id) this.#endPart(name, source)
    }
  }

  #endPart(name: string, source: string): void {
    const parts = this.#parts.get(name)
    if (parts?.delete(source) === true && parts.size === 0) this.#parts.delete(name)
  }

  async #take(
    moves: MessageTransfer,
    source: string,
    messages: readonly MovedMessage[],
    payloads: readonly unknown[],
  ): Promise<void> {
    const taken = this.#taken
    const known = await taken.of(source)
    const arriving = messages.flatMap(({ letter, message, number }, index) => {
      if (known.has(number)) return []
      const payload = payloads[index]
      const json = payload instanceof RawJson ? payload : new RawJson(encodeJson(payload))
      return [{ letter, message: { ...message, payload: json }, number }]
    })
    const alive = arriving.filter(({ letter }) => letter === undefined)
    const numbers = alive.map(({ number }) => number)
    // In one turn, so that they share a transaction.
    const storing = moves.takeOver(alive.map(({ message }) => message))
    const noting = taken.note(source, numbers)
    try {
      await Promise.all([storing, noting])
    } catch (error) {
      // Those that are stored all the same are known by their ids.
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
    })
    return move
  }
}
