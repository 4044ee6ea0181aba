/**
 * Tracks requested records. There is at most one outstanding request per record, so that each
 * change is transferred about once, however many peers announce it.
 *
 * If a peer does not reply in time, the next peer that announced the same or a newer state is
 * asked.
 */
import {
  type Clock,
  type DeadlineHandle,
  DeadlineQueue,
  type Env,
} from '../../../core/base/index.ts'
import type { OwnerStamp } from '../catalog/owner-record.ts'
import { ALTERNATIVES_MAX, REQUEST_TIMEOUT_MS, REQUESTS_MAX } from './constants.ts'

export interface Request {
  readonly nodeId: string
  readonly peer: string
  /** The epoch and version that the peer announced. */
  readonly epoch: number
  readonly version: number
}

interface OpenRequest {
  request: Request
  handle: DeadlineHandle<string>
  /**
   * The other peers that have the record, each with its latest announcement, in the order of those
   * announcements.
   */
  readonly others: Map<string, Request>
}

export class Requests {
  readonly #clock: Clock
  readonly #ask: (request: Request) => boolean
  readonly #open = new Map<string, OpenRequest>()
  readonly #deadlines: DeadlineQueue<string>
  timeouts = 0

  /** @param ask Sends a request to its peer. Returns false if the request could not be sent. */
  constructor({ clock, timers }: Env, ask: (request: Request) => boolean) {
    this.#clock = clock
    this.#ask = ask
    this.#deadlines = new DeadlineQueue<string>({
      clock,
      timers,
      onExpire: (nodeId) => {
        this.timeouts++
        this.fail(nodeId)
      },
    })
  }

  get size(): number {
    return this.#open.size
  }

  /**
   * Records that `peer` has the record in the state given by the stamp. Returns true if the caller
   * must request it now, and false if another peer is already being asked or too many requests are
   * outstanding.
   */
  add({ node_id: nodeId, epoch, version }: OwnerStamp, peer: string): boolean {
    const request = { nodeId, peer, epoch, version }
    const known = this.#open.get(nodeId)
    if (known === undefined) {
      if (this.#open.size >= REQUESTS_MAX) return false
      this.#start(request, new Map())
      return true
    }
    known.others.delete(peer)
    if (known.others.size < ALTERNATIVES_MAX) known.others.set(peer, request)
    return false
  }

  /**
   * Handles the arrival of a part of a record. The request ends if the announced state has been
   * reached, and otherwise its timeout restarts.
   */
  arrived(nodeId: string, peer: string, epoch: number, version: number): void {
    const known = this.#open.get(nodeId)
    if (known === undefined) return
    const { others, request } = known
    if (isReached(request, epoch, version)) {
      this.#end(nodeId)
      // If a newer state was announced in the meantime, request that next.
      for (const other of others.values())
        if (!isReached(other, epoch, version) && this.#tryNext(other, others)) return
    } else if (peer === request.peer) {
      this.#deadlines.remove(known.handle)
      known.handle = this.#armTimeout(nodeId)
    }
  }

  /** Ends a request that did not deliver the requested state, and asks the next peer. */
  fail(nodeId: string): void {
    const others = this.#end(nodeId)?.others
    for (const request of others?.values() ?? []) {
      others?.delete(request.peer)
      if (others !== undefined && this.#tryNext(request, others)) return
    }
  }

  /** Fails the requests to a peer whose link has ended, so that other peers are asked. */
  lost(peer: string): void {
    for (const [nodeId, { request, others }] of this.#open) {
      others.delete(peer)
      if (request.peer === peer) this.fail(nodeId)
    }
  }

  clear(): void {
    for (const nodeId of [...this.#open.keys()]) this.#end(nodeId)
  }

  #tryNext(request: Request, others: Map<string, Request>): boolean {
    if (!this.#ask(request)) return false
    this.#start(request, others)
    return true
  }

  #start(request: Request, others: Map<string, Request>): void {
    const { nodeId, peer } = request
    others.delete(peer)
    this.#open.set(nodeId, { request, others, handle: this.#armTimeout(nodeId) })
  }

  #armTimeout(nodeId: string): DeadlineHandle<string> {
    return this.#deadlines.add(nodeId, this.#clock.monotonic() + REQUEST_TIMEOUT_MS)
  }

  #end(nodeId: string): OpenRequest | undefined {
    const ended = this.#open.get(nodeId)
    if (ended === undefined) return undefined
    this.#deadlines.remove(ended.handle)
    this.#open.delete(nodeId)
    return ended
  }
}

function isReached(request: Request, epoch: number, version: number): boolean {
  return epoch > request.epoch || (epoch === request.epoch && version >= request.version)
}
