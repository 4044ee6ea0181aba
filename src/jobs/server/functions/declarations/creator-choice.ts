/**
 * Chooses one creator when several nodes declare a new queue at the same moment. They all ask the
 * reachable node with the lowest id, and it names the first one that asked.
 *
 * This is not consensus. Nodes that see different members may choose different creators, and their
 * queues then merge. The choice only makes that rare.
 */

import type { FabricHost } from '../../../../cluster/contract/index.ts'
import type { Clock } from '../../../../core/base/index.ts'
import type { Call } from '../../../../core/rpc/index.ts'
import { askToDeclare, declaringNodes } from './queue-nodes.ts'

/** How long a choice holds. By then, every node has heard of the new queue. */
const CHOICE_MS = 10_000
const CHOICES_MAX = 5_000
const ANSWER_MS = 2_000

export class CreatorChoice {
  readonly #clock: Clock
  readonly #clusterId: string
  /** The chosen nodes by queue name, oldest first. */
  readonly #chosen = new Map<string, { readonly node: string; readonly atMs: number }>()

  constructor(clock: Clock, clusterId: string) {
    this.#clock = clock
    this.#clusterId = clusterId
  }

  /** Resolves with the node that is to create the queue. If no answer comes, it is this node. */
  async ask(fabric: FabricHost, queue: string, call: Call): Promise<string> {
    const { nodeId } = fabric
    const [arbiter] = declaringNodes(fabric, this.#clusterId)
    if (arbiter === undefined || nodeId < arbiter.id) return this.decide(fabric, queue, nodeId)
    const kwargs = { queue_name: queue, local_only: true, candidate: nodeId }
    return askToDeclare(fabric, arbiter, kwargs, call, ANSWER_MS).then(
      ({ node_id }) => node_id,
      () => nodeId,
    )
  }

  /** Returns the node that was chosen before, if it is still reachable, or else the candidate. */
  decide(fabric: FabricHost, queue: string, candidate: string): string {
    const nowMs = this.#clock.monotonic()
    for (const [name, { atMs }] of this.#chosen) {
      if (nowMs - atMs < CHOICE_MS && this.#chosen.size < CHOICES_MAX) break
      this.#chosen.delete(name)
    }
    const node = this.#chosen.get(queue)?.node
    if (node === fabric.nodeId || (node !== undefined && fabric.nodeProblem(node) === undefined))
      return node
    this.#chosen.delete(queue)
    this.#chosen.set(queue, { node: candidate, atMs: nowMs })
    return candidate
  }
}
