/**
 * Requested records: at most one request per record, so that each change arrives about once,
 * however many peers announce it.
 *
 * If a peer does not answer in time, the next one that announced the same or a newer state is
 * asked.
 */
import { type Clock, type DeadlineHandle, DeadlineQueue, type Env } from '../../base/index.ts'
import type { OwnerStamp } from '../catalog/owner-record.ts'
import { ALTERNATIVES_MAX, REQUEST_TIMEOUT_MS, REQUESTS_MAX } from './constants.ts'

export interface Request {
  readonly nodeId: string
  readonly peer: string
  /** The state that the peer announced. */
  readonly epoch: number
  readonly version: number
}

interface Open {
  request: Request
  handle: DeadlineHandle<string>
  /** In the order of their announcements; the newest announcement of each. */
  readonly others: Map<string, Request>
}

export class Requests {
  readonly #clock: Clock
  readonly #ask: (request: Request) => boolean
  readonly #open = new Map<string, Open>()
  readonly #deadlines: DeadlineQueue<string>
  timeouts = 0

  /** @param ask sends the request to its peer; false when that is not possible */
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
   * Notes that `peer` has the record as of `stamp`. True when it must be asked now, false when
   * another one is being asked.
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
   * A part of the record arrived: the request ends when the announced state is reached, otherwise
   * its timeout starts anew.
   */
  arrived(nodeId: string, peer: string, epoch: number, version: number): void {
    const known = this.#open.get(nodeId)
    if (known === undefined) return
    const { others, request } = known
    if (isReached(request, epoch, version)) {
      this.#end(nodeId)
      // A newer state was announced meanwhile.
      for (const other of others.values())
        if (!isReached(other, epoch, version) && this.#tryNext(other, others)) return
    } else if (peer === request.peer) {
      this.#deadlines.remove(known.handle)
      known.handle = this.#armTimeout(nodeId)
    }
  }

  /** The request ended without the requested state: the next peer is asked. */
  fail(nodeId: string): void {
    const others = this.#end(nodeId)?.others
    for (const request of others?.values() ?? []) {
      others?.delete(request.peer)
      if (others !== undefined && this.#tryNext(request, others)) return
    }
  }

  /** A peer is gone, and the requests to it are lost. */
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

  #end(nodeId: string): Open | undefined {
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
