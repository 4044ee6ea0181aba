/** Finds the queues of other nodes that have the same name as a queue of this node. */
import type { FabricHost } from '../../../../cluster/contract/index.ts'
import type { QueueEntry } from '../../../../core/wire/index.ts'
import type { DividedQueue } from '../../diagnosis/division-doctor.ts'
import type { UnavailableQueues } from '../unavailable-queues.ts'
import { EXCHANGE_FUNCTION } from './node-questions.ts'
import {
  type Announced,
  claimOf,
  isOfUnknownOrigin,
  isStored,
  ownerAmong,
  targetOf,
} from './ownership.ts'
import type { QueueTransferDeps } from './queue-transfer.ts'

type QueueCopiesDeps = QueueTransferDeps & { readonly fabric: Pick<FabricHost, 'catalog'> }

export class QueueCopies {
  readonly #deps: QueueCopiesDeps
  readonly #clusterId: string
  readonly #absent: Pick<UnavailableQueues, 'isDeleted' | 'of'>
  /**
   * For each queue of this node, since when other nodes have had a queue with its name, in
   * monotonic milliseconds.
   */
  readonly #dividedMs = new Map<string, number>()

  constructor(
    deps: QueueCopiesDeps,
    clusterId: string,
    absent: Pick<UnavailableQueues, 'isDeleted' | 'of'>,
  ) {
    this.#deps = deps
    this.#clusterId = clusterId
    this.#absent = absent
  }

  ownEntry(name: string): Announced {
    const { claims, fabric } = this.#deps
    const metadata = { ...claims.announced(name) }
    return { metadata, node_id: fabric.nodeId, cluster_id: this.#clusterId }
  }

  /** Returns the queues of other nodes that could be the cluster's queue. */
  candidates(name: string, { withAbsent }: { readonly withAbsent: boolean }): QueueEntry[] {
    const absent = withAbsent ? this.#absent.of(name).map(({ entry }) => entry) : []
    // An entry with this queue's own claim is from an earlier address of this node, or from a
    // clone of its disk (see cloned-storage.ts).
    return [...this.reached(name), ...absent.filter(isStored)].filter(
      (entry) =>
        targetOf(entry) === undefined &&
        !this.#absent.isDeleted(entry) &&
        claimOf(entry) !== this.#deps.claims.idOf(name),
    )
  }

  reachableOwner(name: string): QueueEntry | undefined {
    return ownerAmong(this.candidates(name, { withAbsent: false }))
  }

  /** @param names All queues of this node. */
  noteDivided(names: ReadonlySet<string>): void {
    for (const name of this.#dividedMs.keys()) if (!names.has(name)) this.#dividedMs.delete(name)
    for (const name of names) {
      if (this.#rivalsOf(name).length === 0) this.#dividedMs.delete(name)
      else if (!this.#dividedMs.has(name))
        this.#dividedMs.set(name, this.#deps.env.clock.monotonic())
    }
  }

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

  /**
   * Returns the other queues with this name that conflict with this node's. Queues conflict if one
   * of them is meant for the whole cluster and the others may be.
   */
  #rivalsOf(name: string): QueueEntry[] {
    const { claims } = this.#deps
    const own = { metadata: { ...claims.announced(name) } }
    const reached = this.reached(name)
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
  reached(name: string): QueueEntry[] {
    const { fabric } = this.#deps
    return fabric.catalog
      .queues(name, this.#clusterId)
      .filter(
        ({ node_id }) => node_id !== fabric.nodeId && fabric.nodeProblem(node_id) === undefined,
      )
  }

  #canMerge(node: string): boolean {
    return this.#deps.fabric.catalog
      .functionsNamed(EXCHANGE_FUNCTION)
      .some(({ node_id }) => node_id === node)
  }
}
