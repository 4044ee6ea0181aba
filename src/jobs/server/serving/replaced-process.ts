/**
 * Keeps calls to a queue from failing while a reload replaces the process that has it. Such calls
 * wait for the successor, in their order.
 */

import type { SystemHost } from '../../../cluster/contract/index.ts'
import type { QueueEntry } from '../../../core/wire/index.ts'

const POLL_MS = 20
/** How long a successor may take to announce the queue. A queue in memory may never return. */
const ANNOUNCE_MS = 2_000

type Host = Pick<SystemHost, 'env' | 'nodeId' | 'replacedNode'>

/** What this node knows of the queues of other nodes. */
interface OtherQueues {
  readonly clusterId: string
  announced(queue: string): readonly QueueEntry[]
  absent(queue: string): readonly QueueEntry[]
  problemOf(nodeId: string): string | undefined
}

export class ReplacedProcess {
  readonly #host: Host
  readonly #access: OtherQueues
  /** The current wait for each queue name. It resolves when the queue's calls may continue. */
  readonly #waits = new Map<string, Promise<void>>()

  constructor(host: Host, access: OtherQueues) {
    this.#host = host
    this.#access = access
  }

  /** Returns undefined if a call can run at once. The calls of one queue share the promise. */
  waitFor(queue: string): Promise<void> | undefined {
    return this.#waits.get(queue) ?? this.#beginWait(queue)
  }

  /** Returns undefined unless the queue is served only by the process that is being replaced. */
  #beginWait(queue: string): Promise<void> | undefined {
    const node = this.#host.replacedNode?.()
    if (node === undefined || node === this.#host.nodeId()) return undefined
    const serving = this.#servingNodes(queue)
    const away = this.#access.absent(queue).map(({ node_id }) => node_id)
    if (serving.some((other) => other !== node) || ![...serving, ...away].includes(node))
      return undefined
    const wait = this.#untilBack(queue, node)
    this.#waits.set(queue, wait)
    return wait
  }

  async #untilBack(queue: string, node: string): Promise<void> {
    const { clock, timers } = this.#host.env
    const poll = () => new Promise<void>((resolve) => timers.after(POLL_MS, resolve))
    do await poll()
    while (this.#host.replacedNode?.() === node)
    const deadlineMs = clock.monotonic() + ANNOUNCE_MS
    while (this.#servingNodes(queue).length === 0 && clock.monotonic() < deadlineMs) await poll()
    this.#waits.delete(queue)
  }

  #servingNodes(queue: string): string[] {
    return this.#access
      .announced(queue)
      .filter(({ cluster_id }) => cluster_id === this.#access.clusterId)
      .map(({ node_id }) => node_id)
      .filter((node) => this.#access.problemOf(node) === undefined)
  }
}
