/**
 * Finds out whether this node runs on a stale clone of another node's disk.
 *
 * Two nodes are *twins* if one has a queue whose claim the other has too, or has dropped. A twin
 * may be only an earlier address of this node, so nothing is decided until it has answered with its
 * history. Both nodes then reach the same verdict, and the clone sets its queues aside. A dropped
 * claim stops counting once its queue has outlived the drop.
 */
import type { FabricHost } from '../../../../cluster/contract/index.ts'
import { pause } from '../../../../core/base/index.ts'
import type { QueueEntry } from '../../../../core/wire/index.ts'
import type { Queue } from '../../front/queue.ts'
import { type AskNode, EXCHANGE_FUNCTION } from './node-questions.ts'
import { claimOf, isSameQueue, mergeOnRequest, targetOf } from './ownership.ts'
import type { QueueCopies } from './queue-copies.ts'
import type { QueueTransferDeps } from './queue-transfer.ts'
import { compareHistories, hasOutlivedDrop, type StorageUse } from './storage-history.ts'

/** A node refuses questions until its link is up, so they are repeated for this long. */
const ASK_MS = 10_000
const ASK_PAUSE_MS = 250
/** A restart waits this long for a node whose storage is unknown, which is rarely a twin. */
const STRANGER_MS = 1_000
/** A clone has found its twin within this time of its start. */
const VERDICT_MS = 60_000

interface ClonedStorageDeps extends QueueTransferDeps {
  readonly fabric: QueueTransferDeps['fabric'] & Pick<FabricHost, 'catalog' | 'siblings'>
  readonly clusterId: string
  readonly copies: QueueCopies
  readonly stopping: AbortSignal
  setAside(queue: Queue, owner: string): void
}

interface HistoryAnswer {
  readonly uses?: readonly StorageUse[]
  readonly dropped?: readonly { readonly claim: string; readonly droppedMs: number }[]
}

export class ClonedStorage {
  readonly #deps: ClonedStorageDeps
  /** The comparisons that are running, by the other node. */
  readonly #comparing = new Map<string, Promise<void>>()
  /** Whether each node that {@link search} has asked has answered. */
  readonly #hasAnswered = new Map<string, boolean>()
  /** The node that has outlived this node's drop of a claim, by that claim. */
  readonly #outlivedBy = new Map<string | undefined, string>()
  #hasWarned = false

  constructor(deps: ClonedStorageDeps) {
    this.#deps = deps
  }

  /**
   * Compares this node with each twin that has a queue of this name.
   * @returns Whether such a comparison decides on the queue, so that no merge may begin.
   */
  review(name: string): boolean {
    const { copies } = this.#deps
    const own = copies.ownEntry(name)
    const ofTwins = this.#copiesOf(name).filter(({ node_id }) => this.#isTwin(node_id))
    for (const { node_id } of ofTwins) this.#beginComparison(node_id)
    return [...ofTwins, ...copies.reached(name).filter((one) => this.#awaitsVerdict(one))].some(
      (entry) => mergeOnRequest(own, entry) && claimOf(entry) !== claimOf(own),
    )
  }

  /** Asks the nodes that may have this storage, because no catalog shows what they have dropped. */
  search(): void {
    const { claims, clusterId, fabric } = this.#deps
    if (this.#restoredClaims().length === 0) return
    const storages = this.#storages()
    const nodes = fabric.catalog
      .functionsNamed(EXCHANGE_FUNCTION)
      .flatMap(({ cluster_id, node_id }) => (cluster_id === clusterId ? node_id : []))
      .filter((node) => node !== fabric.nodeId && fabric.nodeProblem(node) === undefined)
      .filter((node) => !storages.has(node) || storages.get(node) === claims.storageId)
    for (const node of this.#hasAnswered.keys())
      if (!nodes.includes(node)) this.#hasAnswered.delete(node)
    for (const node of nodes) {
      const hasAnswered = this.#hasAnswered.get(node)
      if (hasAnswered === undefined || (!hasAnswered && fabric.siblings().includes(node)))
        this.#beginComparison(node)
    }
  }

  /** Resolves when no running comparison is likely to set a queue aside any more. */
  async settled(): Promise<void> {
    const { env, stopping } = this.#deps
    const storages = this.#storages()
    const waits = Array.from(this.#comparing, ([node, done]) =>
      storages.has(node) ? done : Promise.race([done, pause(env.timers, STRANGER_MS, stopping)]),
    )
    await Promise.all(waits)
  }

  /** Returns the storage id of each reachable node that announces a queue. */
  #storages(): Map<string, unknown> {
    const { fabric } = this.#deps
    const all = fabric.catalog.list('queues')
    const storages = new Map(all.map(({ metadata, node_id }) => [node_id, metadata.storage_id]))
    return new Map([...storages].filter(([node]) => fabric.nodeProblem(node) === undefined))
  }

  /**
   * Whether a queue's node has just started on a storage that a third node has without this queue.
   * If the queue was deleted there, it must not win against one that has been created since.
   */
  #awaitsVerdict({ metadata, queue_name: name }: QueueEntry): boolean {
    const { clusterId, env, fabric } = this.#deps
    const isRecent = Math.abs(env.clock.wall() * 1000 - Number(metadata.opened_ms)) < VERDICT_MS
    if (!isRecent || metadata.storage_id === undefined) return false
    const holders = fabric.catalog.queues(name, clusterId).map(({ node_id }) => node_id)
    return [...this.#storages()].some(
      ([node, id]) => id === metadata.storage_id && !holders.includes(node),
    )
  }

  #restoredClaims(): string[] {
    const { claims, queues } = this.#deps
    return queues.open
      .list()
      .flatMap(({ name }) => (claims.isRestored(name) && claims.idOf(name)) || [])
  }

  /** Returns the serving queues of this name that other nodes have on a copy of this storage. */
  #copiesOf(name: string): QueueEntry[] {
    const { copies } = this.#deps
    const own = copies.ownEntry(name)
    if (claimOf(own) === undefined || targetOf(own) !== undefined) return []
    return copies
      .reached(name)
      .filter((entry) => claimOf(entry) !== undefined && targetOf(entry) === undefined)
      .filter((entry) => isSameQueue(own, entry))
  }

  #copyAt(node: string, { name }: Queue): QueueEntry | undefined {
    return this.#copiesOf(name).find(({ node_id }) => node_id === node)
  }

  #sharesClaim(node: string, queue: Queue): boolean {
    const { claims } = this.#deps
    const copy = this.#copyAt(node, queue)
    if (copy === undefined) return false
    const claim = claimOf(copy)
    if (claim === claims.idOf(queue.name)) return true
    return claims.dropped.droppedMs(claim) !== undefined && this.#outlivedBy.get(claim) !== node
  }

  /** The node will keep such queues, so the ordinary rules must decide on their names. */
  #noteOutlived(node: string, uses: readonly StorageUse[]): void {
    const { claims, queues } = this.#deps
    for (const queue of queues.open.list()) {
      const copy = this.#copyAt(node, queue)
      const claim = copy && claimOf(copy)
      const droppedMs = claims.dropped.droppedMs(claim)
      if (droppedMs !== undefined && hasOutlivedDrop(uses, claims.history.uses, droppedMs))
        this.#outlivedBy.set(claim, node)
    }
  }

  /** Whether the catalog shows that the node is a twin. */
  #isTwin(node: string): boolean {
    return this.#deps.queues.open.list().some((queue) => this.#sharesClaim(node, queue))
  }

  #beginComparison(node: string): void {
    if (this.#comparing.has(node)) return
    this.#hasAnswered.set(node, false)
    this.#comparing.set(
      node,
      this.#compare(node).finally(() => this.#comparing.delete(node)),
    )
  }

  async #compare(node: string): Promise<void> {
    const { claims, fabric, stopping } = this.#deps
    const answer = await this.#ask(node, {
      kind: 'storage_history',
      claims: this.#restoredClaims(),
    })
    if (answer === undefined || stopping.aborted) return
    this.#hasAnswered.set(node, true)
    // A node of 0.8.0 that merges by itself answers `no_queue`.
    const { dropped = [], uses } = Object(answer) as HistoryAnswer
    this.#noteOutlived(node, uses ?? [])
    const hasOutlivedAll = dropped.every(({ droppedMs }) =>
      hasOutlivedDrop(claims.history.uses, uses ?? [], droppedMs),
    )
    if (hasOutlivedAll && !this.#isTwin(node)) return
    if (uses === undefined) {
      if (!this.#hasWarned)
        this.#warn(
          `this node and ${node} run on copies of one disk, so messages that were already handled may be delivered again. Stop the clone. It cannot set its queues aside by itself until ${node} is upgraded`,
        )
      this.#hasWarned = true
      return
    }
    const order = compareHistories(claims.history.uses, uses)
    if (order > 0 || (order === 0 && fabric.nodeId > node))
      this.#yieldTo(node, new Set(dropped.map(({ claim }) => claim)))
  }

  /** Resolves with undefined if the node does not answer. */
  async #ask(node: string, request: Parameters<AskNode>[1]): Promise<unknown> {
    const { ask, env, fabric, stopping } = this.#deps
    const deadlineMs = env.clock.monotonic() + ASK_MS
    const isUp = () => fabric.catalog.node(node) && fabric.nodeProblem(node) === undefined
    while (!stopping.aborted && env.clock.monotonic() < deadlineMs && isUp()) {
      const answer = await ask(node, request)
      if (answer !== undefined) return answer
      await pause(env.timers, ASK_PAUSE_MS, stopping)
    }
    return undefined
  }

  /** @param dropped The claims of this node whose queues the original no longer has. */
  #yieldTo(original: string, dropped: ReadonlySet<string | undefined>): void {
    const { claims, copies, queues, setAside } = this.#deps
    this.#warn(
      `the disk of this node seems to be a stale clone of the disk of ${original}, so the queues that both have had are set aside here. They may contain messages that were already handled. Start a new machine with an empty data directory`,
    )
    const isDropped = ({ name }: Queue): boolean =>
      dropped.has(claims.idOf(name)) && targetOf(copies.ownEntry(name)) === undefined
    // The original may have created a queue again, which would lose against the older claim here.
    // Such queues go first, while the shared claims still show the original that this is its twin.
    const stale = queues.open
      .list()
      .filter((queue) => isDropped(queue) || this.#copyAt(original, queue) !== undefined)
      .sort(
        (a, b) => Number(this.#sharesClaim(original, a)) - Number(this.#sharesClaim(original, b)),
      )
    for (const queue of stale) {
      claims.noteCloned(queue.name, original)
      setAside(queue, original)
    }
  }

  #warn(text: string): void {
    this.#deps.env.log.scope('queue.manager').warn(text)
  }
}
