/**
 * Records that all nodes share, on their way from neighbour to neighbour. A node sends a neighbour
 * all that it knows when they link, and each further one at once; whoever learns of one passes it
 * on. So a record crosses the fabric in as many hops as a message, and a node that was away gets it
 * with its first link.
 */
import type { Cancel, Env } from '../../base/index.ts'
import type { PeerSender } from '../../fabric/index.ts'

export interface RecordExchangeDeps<T> {
  readonly timers: Env['timers']
  readonly links: Pick<PeerSender, 'connectedWith' | 'has' | 'send'>
  /** Announced by nodes that understand the records. */
  readonly extension: Parameters<PeerSender['connectedWith']>[0]
  /** All that are known here. */
  known(): readonly T[]
  /** @returns those that are new here */
  learn(records: readonly T[]): readonly T[]
  /** As a neighbour may read them. */
  frameFor(nodeId: string, records: readonly T[]): Frame
  /**
   * Neighbours for whom it is the same get one frame, which is printed once. Default: each has one
   * of its own.
   */
  audienceOf?(nodeId: string): string
}

type Frame = Parameters<PeerSender['send']>[1]

/** A neighbour that could not be sent something gets all again after this time. */
const RETRY_MS = 1_000

export class RecordExchange<T> {
  readonly #deps: RecordExchangeDeps<T>
  readonly #retries = new Map<string, Cancel>()

  constructor(deps: RecordExchangeDeps<T>) {
    this.#deps = deps
  }

  /** An empty list says that there are none. */
  linked(nodeId: string, isUp: boolean): void {
    const { extension, frameFor, known, links } = this.#deps
    this.#retries.get(nodeId)?.()
    this.#retries.delete(nodeId)
    if (isUp && links.has(nodeId, extension)) this.#send(nodeId, frameFor(nodeId, known()))
  }

  /** @param except who knows already */
  spread(records: readonly T[], except?: string): void {
    const { audienceOf, extension, frameFor, links } = this.#deps
    if (records.length === 0) return
    const frames = new Map<string, Frame>()
    for (const nodeId of links.connectedWith(extension)) {
      if (nodeId === except) continue
      const audience = audienceOf?.(nodeId) ?? nodeId
      const frame = frames.get(audience) ?? frameFor(nodeId, records)
      frames.set(audience, frame)
      this.#send(nodeId, frame)
    }
  }

  receive(from: string, records: readonly T[]): void {
    this.spread(this.#deps.learn(records), from)
  }

  stop(): void {
    for (const cancel of this.#retries.values()) cancel()
    this.#retries.clear()
  }

  #send(nodeId: string, frame: Frame): void {
    const { links, timers } = this.#deps
    if (links.send(nodeId, frame)) return
    this.#retries.get(nodeId)?.()
    const again = () => this.linked(nodeId, true)
    this.#retries.set(nodeId, timers.after(RETRY_MS, again))
  }
}
