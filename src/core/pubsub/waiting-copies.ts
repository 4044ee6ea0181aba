/**
 * Copies that wait while a link to their node is made: the first message to such a node costs a
 * dial, the following ones find the link. There is one promise per node, not per message.
 *
 * If the dial takes long, or too many copies wait, they all take a detour through a neighbour, in
 * their order. Later copies follow them there until there is a pause, even if the link has come
 * meanwhile, because the shorter way would let them overtake.
 */
import type { Cancel, Env } from '../base/index.ts'

/** How many copies may wait for one node, and how many in total. */
const PER_NODE_MAX = 4_096
const TOTAL_MAX = 16_384
/** A dial that takes longer probably meets a firewall that drops its packets. */
const PATIENCE_MS = 2_000
/** After a pause this long, the copies on a detour are assumed to have arrived. */
const PAUSE_MS = 1_000

export interface WaitingCopiesDeps<C> {
  /** Opens a link to a node. Resolves with false if that is not possible now, and never rejects. */
  connect(nodeId: string): Promise<boolean>
  /** The linked neighbour through which a copy could go now, if there is one. */
  detourFor(nodeId: string, copy: C): string | undefined
  /**
   * Receives the copies in the order they came.
   * @param peer the node itself if it is linked, else the detour; undefined if there is neither
   */
  release(nodeId: string, copies: readonly C[], peer: string | undefined): void
}

interface Dial<C> {
  readonly copies: C[]
  readonly cancelPatience: Cancel
}

export class WaitingCopies<C> {
  readonly #env: Pick<Env, 'clock' | 'timers'>
  readonly #deps: WaitingCopiesDeps<C>
  readonly #waiting = new Map<string, Dial<C>>()
  /** By node: the neighbour that its copies go through, and when the latest one did. */
  readonly #detours = new Map<string, { readonly peer: string; usedMs: number }>()
  #size = 0

  constructor(env: Pick<Env, 'clock' | 'timers'>, deps: WaitingCopiesDeps<C>) {
    this.#env = env
    this.#deps = deps
  }

  get size(): number {
    return this.#size
  }

  /**
   * Returns whether copies are waiting for the node. If so, later copies must wait too, to preserve
   * the order.
   */
  has(nodeId: string): boolean {
    return this.#waiting.has(nodeId)
  }

  hasRoom(nodeId: string): boolean {
    return this.#size < TOTAL_MAX && (this.#waiting.get(nodeId)?.copies.length ?? 0) < PER_NODE_MAX
  }

  /**
   * The neighbour through which the next copy for a node has to follow earlier ones, if any. Copies
   * that wait are sent there first if the next one has no room among them.
   */
  detourTo(nodeId: string): string | undefined {
    if (this.#size > 0 && !this.hasRoom(nodeId)) this.#divert(nodeId)
    const detour = this.#detours.get(nodeId)
    if (detour === undefined) return undefined
    const nowMs = this.#env.clock.monotonic()
    if (nowMs - detour.usedMs > PAUSE_MS) {
      this.#detours.delete(nodeId)
      return undefined
    }
    detour.usedMs = nowMs
    return detour.peer
  }

  /** Queues a copy. Call this only if {@link hasRoom} returns true. */
  add(nodeId: string, copy: C): void {
    this.#size++
    const started = this.#waiting.get(nodeId)
    if (started !== undefined) {
      started.copies.push(copy)
      return
    }
    this.#detours.delete(nodeId)
    const cancelPatience = this.#env.timers.after(PATIENCE_MS, () => this.#divert(nodeId))
    const dial = { copies: [copy], cancelPatience }
    this.#waiting.set(nodeId, dial)
    void this.#deps.connect(nodeId).then((isLinked) => {
      if (this.#waiting.get(nodeId) !== dial) return
      this.#release(nodeId, dial, isLinked ? nodeId : this.#deps.detourFor(nodeId, copy))
    })
  }

  /** Sends the waiting copies through a neighbour. Without one, they go on waiting for the dial. */
  #divert(nodeId: string): void {
    const dial = this.#waiting.get(nodeId)
    const peer = dial && this.#deps.detourFor(nodeId, dial.copies[0] as C)
    if (dial === undefined || peer === undefined) return
    const usedMs = this.#env.clock.monotonic()
    for (const [node, detour] of this.#detours)
      if (usedMs - detour.usedMs > PAUSE_MS) this.#detours.delete(node)
    if (peer !== nodeId) this.#detours.set(nodeId, { peer, usedMs })
    this.#release(nodeId, dial, peer)
  }

  #release(nodeId: string, { cancelPatience, copies }: Dial<C>, peer: string | undefined): void {
    cancelPatience()
    this.#waiting.delete(nodeId)
    this.#size -= copies.length
    this.#deps.release(nodeId, copies, peer)
  }
}
