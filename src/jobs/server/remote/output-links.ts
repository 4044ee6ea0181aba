/**
 * Passes the chunks of a shared queue's jobs to the replicas that have readers for them. A lost
 * frame only delays those readers, because they get the same chunks from the database.
 */

import type { FabricHost } from '../../../cluster/contract/index.ts'
import type { Clock } from '../../../core/base/index.ts'
import { type OutputBatch, type OutputNews, outputNewsFrame } from '../../wire/index.ts'
import { WISH_INTERVAL_MS } from '../output/node-outputs.ts'
import type { OutputRelay } from '../registry/queue-access.ts'

const WISHES_PER_FRAME = 1_000
const WISHES_MAX = 100_000
/** A node that is this far behind gets no more chunks. */
const BUFFERED_BYTES_MAX = 1024 * 1024

export class OutputLinks implements OutputRelay {
  readonly #clock: Clock
  readonly #fabric: Pick<FabricHost, 'links' | 'siblings'>
  readonly #clusterId: string
  /** When each node last asked for each job, by the node's id, the oldest wish first. */
  readonly #wishes = new Map<string, Map<string, number>>()

  constructor(clock: Clock, fabric: Pick<FabricHost, 'links' | 'siblings'>, clusterId: string) {
    this.#clock = clock
    this.#fabric = fabric
    this.#clusterId = clusterId
  }

  get isEmpty(): boolean {
    return this.#wishes.size === 0
  }

  isSibling(nodeId: string): boolean {
    const { links } = this.#fabric
    return links.has(nodeId, 'output/1') && links.clusterOf(nodeId) === this.#clusterId
  }

  ask(keys: readonly string[]): void {
    for (let at = 0; at < keys.length; at += WISHES_PER_FRAME) {
      const wanted = keys.slice(at, at + WISHES_PER_FRAME)
      for (const nodeId of this.#fabric.siblings()) this.#send(nodeId, { wanted, batches: [] })
    }
  }

  noteWish(nodeId: string, key: string): void {
    const wishes = this.#wishes.get(nodeId) ?? new Map<string, number>()
    this.#wishes.set(nodeId, wishes)
    wishes.delete(key)
    if (wishes.size < WISHES_MAX) wishes.set(key, this.#clock.monotonic())
  }

  pass(all: readonly OutputBatch[]): void {
    for (const [nodeId, wishes] of this.#wishes) {
      const batches = all.filter(([key]) => wishes.has(key))
      if (batches.length > 0) this.#send(nodeId, { wanted: [], batches })
    }
  }

  expire(): void {
    const sinceMs = this.#clock.monotonic() - 3 * WISH_INTERVAL_MS
    for (const [nodeId, wishes] of this.#wishes) {
      for (const [key, askedMs] of wishes) {
        if (askedMs >= sinceMs) break
        wishes.delete(key)
      }
      if (wishes.size === 0) this.#wishes.delete(nodeId)
    }
  }

  #send(nodeId: string, news: OutputNews): void {
    const { links } = this.#fabric
    if (this.isSibling(nodeId) && (links.bufferedBytes(nodeId) ?? 0) <= BUFFERED_BYTES_MAX)
      links.send(nodeId, outputNewsFrame(news))
  }
}
