/**
 * Finds out whether this node runs on a stale clone of another node's disk.
 *
 * A *twin* is a node that announces a queue with one of this node's claims. It may be only an
 * earlier address of this node, so nothing is decided until it has answered with its history. Both
 * nodes then reach the same verdict, and the clone sets its queues aside.
 */
import type { QueueEntry } from '../../../../core/wire/index.ts'
import type { Queue } from '../../front/queue.ts'
import { claimOf, isSameQueue, mergeOnRequest, targetOf } from './ownership.ts'
import type { QueueCopies } from './queue-copies.ts'
import type { QueueTransferDeps } from './queue-transfer.ts'
import { compareHistories, type StorageUse } from './storage-history.ts'

/** A node refuses questions until its link is up, so they are repeated for this long. */
const ASK_MS = 10_000
const ASK_PAUSE_MS = 250

interface ClonedStorageDeps extends QueueTransferDeps {
  readonly copies: QueueCopies
  readonly stopping: AbortSignal
  setAside(queue: Queue, owner: string): void
}

export class ClonedStorage {
  readonly #deps: ClonedStorageDeps
  /** The comparisons that are running, by twin. */
  readonly #comparing = new Map<string, Promise<void>>()
  #hasWarned = false

  constructor(deps: ClonedStorageDeps) {
    this.#deps = deps
  }

  /**
   * Compares this node with each twin that has a queue of this name.
   * @returns Whether such a comparison decides on the queue, so that no merge may begin.
   */
  review(name: string): boolean {
    const own = this.#deps.copies.ownEntry(name)
    const ofTwins = this.#copiesOf(name).filter(({ node_id }) => this.#isTwin(node_id))
    for (const entry of ofTwins) {
      const twin = entry.node_id
      if (this.#comparing.has(twin)) continue
      const comparing = this.#compare(entry).finally(() => this.#comparing.delete(twin))
      this.#comparing.set(twin, comparing)
    }
    return ofTwins.some((entry) => mergeOnRequest(own, entry) && claimOf(entry) !== claimOf(own))
  }

  /** Resolves when no running comparison can set a queue aside any more. */
  async settled(): Promise<void> {
    if (this.#deps.claims.mergesOnRequest) await Promise.all(this.#comparing.values())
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

  #claimAt(node: string, name: string): string | undefined {
    const entry = this.#copiesOf(name).find(({ node_id }) => node_id === node)
    return entry && claimOf(entry)
  }

  #sharesClaim(node: string, { name }: Queue): boolean {
    const claim = this.#claimAt(node, name)
    return claim !== undefined && claim === this.#deps.claims.idOf(name)
  }

  #isTwin(node: string): boolean {
    return this.#deps.queues.open.list().some((queue) => this.#sharesClaim(node, queue))
  }

  async #compare(entry: QueueEntry): Promise<void> {
    const { claims, copies, fabric, stopping } = this.#deps
    const twin = entry.node_id
    const answer = await this.#askForHistory(twin)
    if (answer === undefined || stopping.aborted || !this.#isTwin(twin)) return
    if (!Array.isArray(answer) || !mergeOnRequest(copies.ownEntry(entry.queue_name), entry)) {
      if (!this.#hasWarned)
        this.#warn(
          `this node and ${twin} run on copies of one disk, so messages that were already handled may be delivered again. Stop the clone. It sets its queues aside by itself only if both nodes run MPREG 0.8 or later with defaults: '0.7' or later`,
        )
      this.#hasWarned = true
      return
    }
    const order = compareHistories(claims.history.uses, answer as StorageUse[])
    if (order > 0 || (order === 0 && fabric.nodeId > twin)) this.#yieldTo(twin)
  }

  /** Resolves with undefined if the twin does not answer. Older releases answer `no_queue`. */
  async #askForHistory(twin: string): Promise<unknown> {
    const { ask, env, stopping } = this.#deps
    const deadlineMs = env.clock.monotonic() + ASK_MS
    while (!stopping.aborted && env.clock.monotonic() < deadlineMs && this.#isTwin(twin)) {
      const answer = await ask(twin, { kind: 'storage_history' })
      if (answer !== undefined || stopping.aborted) return answer
      await new Promise<void>((resolve) => env.timers.after(ASK_PAUSE_MS, resolve))
    }
    return undefined
  }

  #yieldTo(original: string): void {
    const { claims, queues, setAside } = this.#deps
    this.#warn(
      `the disk of this node is a stale clone of the disk of ${original}, so the queues that both have are set aside here. They may contain messages that were already handled. Start a new machine with an empty data directory`,
    )
    // The original may have created a queue again, which would lose against the older claim here.
    // Such queues go first, while the shared claims still show the original that this is its twin.
    const stale = queues.open
      .list()
      .filter(({ name }) => this.#claimAt(original, name) !== undefined)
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
