/**
 * Floods records that all nodes share from neighbour to neighbour. When two nodes link, each sends
 * the other all records that it knows, and then every new record immediately. A node that learns a
 * new record forwards it. A record therefore crosses the fabric in as many hops as a message does,
 * and a node that was unreachable catches up with its first link.
 */
import type { Cancel, Env } from '../../core/base/index.ts'
import type { PeerSender } from '../fabric/index.ts'

export interface RecordExchangeDeps<T> {
  readonly timers: Env['timers']
  readonly links: Pick<PeerSender, 'connectedWith' | 'has' | 'send'>
  /** The protocol extension that nodes announce if they understand these records. */
  readonly extension: Parameters<PeerSender['connectedWith']>[0]
  /** Returns all records that this node knows. */
  known(): readonly T[]
  /** @returns The records that were new to this node. */
  learn(records: readonly T[]): readonly T[]
  /** Builds a frame with the records in the form that the neighbour is allowed to read. */
  frameFor(nodeId: string, records: readonly T[]): Frame
  /**
   * Groups neighbours. Those with the same audience share one frame, which is serialized once. By
   * default, each neighbour gets its own frame.
   */
  audienceOf?(nodeId: string): string
}

type Frame = Parameters<PeerSender['send']>[1]

/** If sending to a neighbour fails, all records are sent to it again after this delay. */
const RETRY_MS = 1_000

export class RecordExchange<T> {
  readonly #deps: RecordExchangeDeps<T>
  readonly #retries = new Map<string, Cancel>()

  constructor(deps: RecordExchangeDeps<T>) {
    this.#deps = deps
  }

  /**
   * Sends all records to a newly linked neighbour. An empty list is sent too, to say that there are
   * none.
   */
  linked(nodeId: string, isUp: boolean): void {
    const { extension, frameFor, known, links } = this.#deps
    this.#retries.get(nodeId)?.()
    this.#retries.delete(nodeId)
    if (isUp && links.has(nodeId, extension)) this.#send(nodeId, frameFor(nodeId, known()))
  }

  /** @param except A neighbour that already has the records. */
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
