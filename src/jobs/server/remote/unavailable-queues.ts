/**
 * Remembers the queues of this cluster whose nodes are unreachable. The catalog drops such a node
 * after a while. That alone must not free the name for a second queue, and a queue that was deleted
 * in the meantime must not come back unnoticed.
 *
 * A durable queue is remembered until its node is back, even across a restart of this node. An
 * in-memory queue may be behind a network partition, or lost with its node. It is remembered for
 * ten minutes, or not at all if its node shut down cleanly.
 */

import type { FabricHost } from '../../../cluster/contract/index.ts'
import type { Catalog, CatalogChange } from '../../../cluster/fabric/index.ts'
import type { Env } from '../../../core/base/index.ts'
import { intactEntries, type NodeStorage } from '../../../core/storage/index.ts'
import type { QueueEntry } from '../../../core/wire/index.ts'
import {
  AWAY_MS_MAX,
  claimOf,
  isReplacedBy,
  isSameQueue,
  isStored,
  targetOf,
} from './merging/ownership.ts'
import { ReplacedStorage } from './replaced-storage.ts'

export interface UnavailableQueuesDeps {
  readonly env: Env
  readonly clusterId: string
  readonly fabric: Pick<FabricHost, 'nodeId' | 'nodeProblem'> & {
    readonly catalog: Pick<Catalog, 'node' | 'observe' | 'queues'>
  }
  /** Returns undefined if this node has no durable storage. */
  storage(): NodeStorage | undefined
  /** Called with each queue that is remembered, which the catalog may never have listed. */
  remembered?(entry: QueueEntry): void
}

export interface UnavailableQueue {
  readonly entry: QueueEntry
  /** Why its node cannot be reached. */
  readonly problem: string
}

/** A durable queue that an operator should know about. The doctor explains the states. */
export interface MissedQueue {
  readonly entry: QueueEntry
  readonly state: 'unreachable' | 'stranded' | 'lost'
  /** When the queue went missing, in Unix seconds. */
  readonly since: number
}

/** A queue of another node. */
interface Remembered {
  readonly entry: QueueEntry
  /**
   * When the queue's node was last seen, in Unix milliseconds. It is undefined while the node is
   * present.
   */
  readonly goneMs: number | undefined
}

/** The report that a node gives to other nodes, which may have missed these events. */
export interface UnavailableReport {
  readonly absent: readonly { readonly entry: QueueEntry; readonly gone_ms: number }[]
  /**
   * The claims of queues that were deleted while their nodes were unreachable, with the time of
   * deletion in Unix milliseconds.
   */
  readonly deleted: readonly (readonly [claim: string, ms: number])[]
  /**
   * The id of the reporting node's storage, or null if it has none. It is absent if it is unknown.
   */
  readonly storage_id?: string | null | undefined
}

/** The storage namespace for the queues of other nodes, keyed by node and name. */
const ELSEWHERE = 'queue.elsewhere'
/**
 * The storage namespace for the claims of queues that were deleted while their nodes were
 * unreachable.
 */
const DELETED = 'queue.deleted'
const REMEMBERED_MAX = 10_000
export const IN_MEMORY_MS = 10 * 60_000
/** How long a deletion is remembered, in case the deleted queue comes back. */
const DELETED_MS = 365 * 86_400_000
/** How long the doctor reports stranded messages while another queue serves their name. */
const STRANDED_MS = 3_600_000
export const LEFT: readonly string[] = ['node_departed', 'node_left']

export class UnavailableQueues {
  readonly #deps: UnavailableQueuesDeps
  /** The remembered queues, by name and then by node. */
  readonly #queues = new Map<string, Map<string, Remembered>>()
  readonly #deleted = new Map<string, number>()
  /** Queues of this node that are being withdrawn because their messages moved to another node. */
  readonly #merged = new Set<string>()
  readonly #stopObserving: () => void
  readonly #replaced: ReplacedStorage
  /** When `missed` first found each failed node to have failed, in Unix milliseconds. */
  #failedMs = new Map<string, number>()
  #size = 0

  constructor(deps: UnavailableQueuesDeps) {
    this.#deps = deps
    this.#replaced = new ReplacedStorage(deps.env.clock)
    this.#stopObserving = deps.fabric.catalog.observe((change) => this.#changed(change))
  }

  /**
   * Loads what earlier runs of this node have stored. A node may turn its queues on late, so this
   * also stores what it has learned until then.
   */
  async restore(): Promise<void> {
    const { env } = this.#deps
    const keys = this.#keys
    if (keys === undefined) return
    for (const nodes of this.#queues.values())
      for (const { entry } of nodes.values()) this.#store(entry)
    const nowMs = env.clock.wall() * 1000
    const log = env.log.scope('queue.manager')
    for (const { value: entry } of await intactEntries<QueueEntry>(keys, ELSEWHERE, nowMs, log))
      if (this.#queues.get(entry.queue_name)?.has(entry.node_id) !== true)
        this.#remember({ entry, goneMs: nowMs }, true)
    for (const { key, value } of await intactEntries<number>(keys, DELETED, nowMs, log))
      this.#deleted.set(key, value)
  }

  /** Returns the unreachable queues with this name. */
  of(queue: string): readonly UnavailableQueue[] {
    const { clusterId, fabric } = this.#deps
    const announced = fabric.catalog
      .queues(queue, clusterId)
      .flatMap((entry): UnavailableQueue[] => {
        const problem =
          entry.node_id === fabric.nodeId ? undefined : fabric.nodeProblem(entry.node_id)
        return problem === undefined || this.isDeleted(entry) || this.#hasMoved(entry)
          ? []
          : [{ entry, problem: problem.text }]
      })
    const known = new Set(announced.map(({ entry }) => entry.node_id))
    return [...announced, ...this.#gone(queue).filter(({ entry }) => !known.has(entry.node_id))]
  }

  /**
   * Returns the queues with this name that the catalog does not list, and whose nodes disappeared
   * within the last ten minutes. Most of those come back.
   */
  lately(queue: string): readonly UnavailableQueue[] {
    const { clusterId, fabric } = this.#deps
    const listed = new Set(fabric.catalog.queues(queue, clusterId).map(({ node_id }) => node_id))
    const isLate = (node: string): boolean =>
      this.#nowMs() - (this.#queues.get(queue)?.get(node)?.goneMs ?? 0) <= IN_MEMORY_MS
    return this.#gone(queue).filter(
      ({ entry }) => !listed.has(entry.node_id) && isLate(entry.node_id) && !this.isGivenUp(entry),
    )
  }

  /** Whether the queue is unreachable, and an operator has forced another one in its place. */
  isGivenUp(entry: QueueEntry): boolean {
    const { clusterId, fabric } = this.#deps
    const { node_id: node, queue_name: name } = entry
    if (fabric.nodeProblem(node) === undefined && fabric.catalog.node(node) !== undefined)
      return false
    return fabric.catalog.queues(name, clusterId).some((other) => isReplacedBy(entry, other))
  }

  /**
   * Returns the durable queues whose node has failed, has been stopped for longer than a restart
   * takes, or is back without its storage.
   */
  missed(): MissedQueue[] {
    const { fabric } = this.#deps
    const nowMs = this.#nowMs()
    const failedBefore = this.#failedMs
    this.#failedMs = new Map()
    const missed: MissedQueue[] = []
    for (const nodes of [...this.#queues.values()]) {
      for (const [node, { entry, goneMs }] of [...nodes]) {
        if (!isStored(entry)) continue
        const hasFailed = fabric.nodeProblem(node)?.code === 'node_failed'
        if (hasFailed) this.#failedMs.set(node, failedBefore.get(node) ?? goneMs ?? nowMs)
        const sinceMs = this.#failedMs.get(node) ?? goneMs ?? nowMs
        const isOverdue = hasFailed || nowMs - sinceMs > AWAY_MS_MAX
        const state = isOverdue ? this.#stateOf(entry, nowMs - sinceMs) : undefined
        if (state !== undefined) missed.push({ entry, state, since: sinceMs / 1000 })
      }
    }
    for (const { at, entry } of this.#replaced.list())
      missed.push({ entry, state: 'lost', since: at })
    return missed
  }

  /** Returns undefined if the queue is back, or if its absence needs no more attention. */
  #stateOf(entry: QueueEntry, awayMs: number): MissedQueue['state'] | undefined {
    const { clusterId, fabric } = this.#deps
    const isAway = this.of(entry.queue_name).some((one) => one.entry.node_id === entry.node_id)
    if (!isAway || this.isGivenUp(entry)) return undefined
    const isServed = fabric.catalog
      .queues(entry.queue_name, clusterId)
      .some(({ node_id: id }) => id === fabric.nodeId || fabric.nodeProblem(id) === undefined)
    if (!isServed) return 'unreachable'
    return awayMs > STRANDED_MS ? undefined : 'stranded'
  }

  /** Returns the unreachable queues that the catalog no longer lists. */
  forgotten(): readonly UnavailableQueue[] {
    return [...this.#queues.keys()].flatMap((name) => this.#gone(name))
  }

  /** Returns when a queue was deleted while its node was unreachable, in Unix milliseconds. */
  deletedMs(claim: string): number | undefined {
    return this.#deleted.get(claim)
  }

  isDeleted(entry: QueueEntry): boolean {
    return this.#deleted.has(claimOf(entry) ?? '')
  }

  /**
   * Call this before a queue of this node is withdrawn. The withdrawal of a merged queue does not
   * mean that its name was deleted.
   */
  noteWithdrawal(queue: string, isMerged: boolean): void {
    if (isMerged) this.#merged.add(queue)
    else this.#merged.delete(queue)
  }

  report(): UnavailableReport {
    this.#refreshAll()
    const absent = [...this.#queues.values()].flatMap((nodes) =>
      [...nodes.values()].flatMap(({ entry, goneMs }) =>
        goneMs === undefined ? [] : [{ entry, gone_ms: goneMs }],
      ),
    )
    return { absent, deleted: [...this.#deleted] }
  }

  /** Merges the report of another node. It has no lists until that node's queues have joined. */
  learn(
    { absent = [], deleted = [], storage_id }: Partial<UnavailableReport>,
    from?: string,
  ): void {
    const { clusterId, fabric } = this.#deps
    if (from !== undefined && storage_id !== undefined) this.#replaced.seen(from, storage_id)
    for (const [claim, ms] of deleted) this.#noteDeleted(claim, ms)
    for (const { entry, gone_ms: goneMs } of absent) {
      const { cluster_id, node_id, queue_name } = entry
      const claim = claimOf(entry)
      const isNews =
        cluster_id === clusterId &&
        node_id !== fabric.nodeId &&
        fabric.catalog.node(node_id) === undefined &&
        this.#queues.get(queue_name)?.has(node_id) !== true &&
        (claim === undefined || !this.#deleted.has(claim))
      if (isNews) this.#remember({ entry, goneMs })
    }
  }

  close(): void {
    this.#stopObserving()
  }

  #refreshAll(): void {
    for (const name of [...this.#queues.keys()]) this.#refresh(name)
  }

  /**
   * Updates which nodes with a queue are down, and which have come back without it. The latter can
   * be detected because a node announces itself together with its queues. It also drops in-memory
   * queues that have been missing for too long.
   */
  #refresh(queue: string): void {
    const { clusterId, fabric } = this.#deps
    const nowMs = this.#nowMs()
    const live = new Set(fabric.catalog.queues(queue, clusterId).map(({ node_id }) => node_id))
    for (const [node, { entry, goneMs }] of [...(this.#queues.get(queue) ?? [])]) {
      if (live.has(node) && fabric.nodeProblem(node) === undefined) continue
      if (this.#hasMoved(entry)) {
        this.#forget(queue, node)
        continue
      }
      if (live.has(node)) continue
      const isBack =
        fabric.catalog.node(node) !== undefined && fabric.nodeProblem(node) === undefined
      const isLost = !isStored(entry) && nowMs - (goneMs ?? nowMs) > IN_MEMORY_MS
      if (isBack || isLost) this.#forget(queue, node)
      else if (goneMs === undefined) this.#queues.get(queue)?.set(node, { entry, goneMs: nowMs })
    }
  }

  /** Whether the storage with this queue is back at another address. */
  #hasMoved(entry: QueueEntry): boolean {
    const { clusterId, fabric } = this.#deps
    return fabric.catalog.queues(entry.queue_name, clusterId).some((other) => {
      const { node_id: node } = other
      const isReached = node === fabric.nodeId || fabric.nodeProblem(node) === undefined
      return node !== entry.node_id && isReached && isSameQueue(entry, other)
    })
  }

  #gone(queue: string): UnavailableQueue[] {
    this.#refresh(queue)
    return [...(this.#queues.get(queue)?.values() ?? [])].flatMap(({ entry, goneMs }) => {
      if (goneMs === undefined) return []
      const since = new Date(goneMs).toISOString().slice(0, 19)
      return [{ entry, problem: `its node has not been seen since ${since}Z` }]
    })
  }

  get #keys(): NodeStorage['keys'] | undefined {
    return this.#deps.storage()?.keys
  }

  #nowMs(): number {
    return this.#deps.env.clock.wall() * 1000
  }

  #changed({ delta, isNoticeable, source }: CatalogChange): void {
    if (!isNoticeable) return
    // When a node expires from the catalog, the change does not list the queues that it had.
    if (source.kind === 'expiry') this.#refreshAll()
    const { clusterId, fabric } = this.#deps
    const gone = new Set(delta.node_removals.map(({ node_id }) => node_id))
    for (const { cluster_id, node_id, queue_name } of delta.queue_removals) {
      if (cluster_id !== clusterId) continue
      if (gone.has(node_id)) this.#nodeGone(queue_name, node_id)
      else this.#ended(queue_name, node_id)
    }
    for (const entry of delta.queues) {
      const isElsewhere = entry.cluster_id === clusterId && entry.node_id !== fabric.nodeId
      if (isElsewhere && entry.metadata.shared_id === undefined)
        this.#remember({ entry, goneMs: undefined })
      const known = this.#queues.get(entry.queue_name)?.size ?? 0
      if (known > Number(isElsewhere)) this.#refresh(entry.queue_name)
      const { storage_id: storage } = entry.metadata
      if (storage !== undefined) this.#replaced.seen(entry.node_id, storage)
    }
  }

  #nodeGone(queue: string, node: string): void {
    const known = this.#queues.get(queue)?.get(node)
    if (known === undefined) return
    const hasStopped = LEFT.includes(this.#deps.fabric.nodeProblem(node)?.code ?? '')
    if (!isStored(known.entry) && hasStopped) this.#forget(queue, node)
    else this.#queues.get(queue)?.set(node, { entry: known.entry, goneMs: this.#nowMs() })
  }

  /**
   * Called when a node no longer has a queue. If that was the last reachable queue with the name,
   * the name was deleted, and so were the unreachable queues with it.
   */
  #ended(queue: string, node: string): void {
    const known = this.#queues.get(queue)?.get(node)
    this.#forget(queue, node)
    if (known !== undefined && targetOf(known.entry) !== undefined) return
    const { clusterId, fabric } = this.#deps
    if (node === fabric.nodeId && this.#merged.delete(queue)) return
    const isLeft = fabric.catalog
      .queues(queue, clusterId)
      .some(({ node_id: id }) => id === fabric.nodeId || fabric.nodeProblem(id) === undefined)
    if (isLeft) return
    for (const { entry } of [...(this.#queues.get(queue)?.values() ?? [])]) {
      const claim = claimOf(entry)
      if (claim !== undefined) this.#noteDeleted(claim, this.#nowMs())
      this.#forget(queue, entry.node_id)
    }
  }

  #remember(remembered: Remembered, isKept = false): void {
    const { entry } = remembered
    const { node_id: node, queue_name: name } = entry
    const nodes = this.#queues.get(name) ?? new Map<string, Remembered>()
    const before = nodes.get(node)
    if (before === undefined) {
      if (this.#size >= REMEMBERED_MAX) return
      this.#size++
    }
    this.#queues.set(name, nodes.set(node, remembered))
    this.#deps.remembered?.(entry)
    if (before !== undefined && !isSameQueue(before.entry, entry))
      this.#replaced.vanished(before.entry)
    const isNew = before === undefined || claimOf(before.entry) !== claimOf(entry)
    // Events and publications are matched with these while the queue's node is down.
    const isChanged = ['triggers', 'routes'].some(
      (member) => before?.entry.metadata[member] !== entry.metadata[member],
    )
    if ((isNew || isChanged) && !isKept) this.#store(entry)
  }

  #store(entry: QueueEntry): void {
    if (!isStored(entry)) return
    const { node_id: node, queue_name: name } = entry
    // A failed write is ignored, because it only makes this node forget the queue. The counts are
    // left out, because they would be outdated by the time they are read.
    const stored = { ...entry, metadata: { ...entry.metadata, counts: undefined } }
    this.#keys?.put(ELSEWHERE, keyOf(name, node), JSON.stringify(stored), null).catch(() => {})
  }

  #forget(queue: string, node: string): void {
    const nodes = this.#queues.get(queue)
    const known = nodes?.get(node)
    if (nodes === undefined || known === undefined) return
    nodes.delete(node)
    if (targetOf(known.entry) === undefined && !this.#hasMoved(known.entry))
      this.#replaced.vanished(known.entry)
    this.#size--
    if (nodes.size === 0) this.#queues.delete(queue)
    if (isStored(known.entry)) this.#keys?.remove(ELSEWHERE, keyOf(queue, node)).catch(() => {})
  }

  #noteDeleted(claim: string, ms: number): void {
    if (this.#deleted.has(claim) || this.#deleted.size >= REMEMBERED_MAX) return
    this.#deleted.set(claim, ms)
    this.#keys?.put(DELETED, claim, String(ms), ms + DELETED_MS).catch(() => {})
  }
}

function keyOf(queue: string, node: string): string {
  return JSON.stringify([node, queue])
}
