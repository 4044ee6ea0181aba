/**
 * A synchronisation barrier with the linked nodes. After it, they have everything that this node
 * has announced, and this node has everything that they have announced. A client that made a change
 * on this node can then use any of them, and vice versa.
 *
 * Without a barrier, changes spread at their own pace. The barrier sends this node's changes to
 * every linked node, and asks each one for its record starting from before its latest change, so
 * that it always has something to reply with. Links preserve the order of frames, so the reply
 * proves that the changes have arrived in both directions.
 */
import type { Cancel, Env } from '../../../core/base/index.ts'
import type { SyncState } from '../../../core/wire/index.ts'
import { BARRIER_PAUSE_MS, BARRIER_TIMEOUT_MS } from './constants.ts'
import { type Debtors, OwedReplies } from './owed-replies.ts'

export interface BarrierDeps {
  readonly env: Pick<Env, 'clock' | 'timers'>
  peers(): readonly string[]
  /**
   * Sends this node's changes to a peer and requests the peer's record.
   * @returns The version after which the reply will start, or undefined if the request could not be
   *   sent.
   */
  ask(peer: string): number | undefined
}

/**
 * One run of the barrier: the peers that have yet to reply, and a promise that resolves when the
 * run ends.
 */
interface Round {
  readonly waiting: Map<string, number>
  /** Unlike `waiting`, this is kept up to date after the run has ended. */
  readonly debtors: Debtors
  readonly done: Promise<void>
  readonly finish: () => void
}

export class Barrier {
  readonly #deps: BarrierDeps
  readonly #owed: OwedReplies
  #current: Round | undefined
  /**
   * The round for callers that arrived while `#current` was running, because its result may be too
   * old for them.
   */
  #next: Round | undefined
  #startedMs = Number.NEGATIVE_INFINITY
  #cancel: Cancel | undefined

  constructor(deps: BarrierDeps) {
    this.#deps = deps
    this.#owed = new OwedReplies(deps.env)
  }

  /**
   * Returns a promise that resolves when this node is in sync with the currently linked nodes, or
   * when the wait for their replies times out. Returns undefined if no node is linked.
   * @param isAwaited Selects the peers that get much more time. It is asked repeatedly.
   */
  wait(isAwaited?: (peer: string) => boolean): Promise<void> | undefined {
    if (this.#deps.peers().length === 0) return undefined
    const { debtors, done } = this.#next ?? this.#newRound()
    return isAwaited === undefined ? done : done.then(() => this.#owed.wait(debtors, isAwaited))
  }

  #newRound(): Round {
    const round = createRound()
    const isPausing = this.#deps.env.clock.monotonic() < this.#startedMs + BARRIER_PAUSE_MS
    if (this.#current === undefined && !isPausing) this.#start(round)
    else {
      this.#next = round
      if (this.#current === undefined) this.#end()
    }
    return round
  }

  /**
   * Handles a record received from a peer, which may be the reply that the barrier is waiting for.
   */
  answered(
    peer: string,
    { node_id, since, version, whole }: Pick<SyncState, 'node_id' | 'since' | 'version' | 'whole'>,
  ): void {
    const isWhole = whole === undefined || version >= whole
    if (node_id !== peer || !isWhole) return
    this.#owed.answered(peer, since)
    // An update that the peer sent unprompted may cross the request. It is not mistaken for the
    // reply, because it starts at a later version: the one that this node already holds.
    if (since <= (this.#current?.waiting.get(peer) ?? -1)) this.#stopWaitingFor(peer)
  }

  /** Stops waiting for a peer. */
  lost(peer: string): void {
    this.#owed.lost(peer)
    this.#stopWaitingFor(peer)
  }

  #stopWaitingFor(peer: string): void {
    const waiting = this.#current?.waiting
    if (waiting?.delete(peer) === true && waiting.size === 0) this.#end()
  }

  close(): void {
    this.#owed.close()
    this.#cancel?.()
    this.#cancel = undefined
    this.#current?.finish()
    this.#next?.finish()
    this.#current = undefined
    this.#next = undefined
  }

  #start(round: Round): void {
    const { ask, env, peers } = this.#deps
    this.#current = round
    this.#startedMs = env.clock.monotonic()
    for (const peer of peers()) {
      const since = ask(peer)
      if (since === undefined) continue
      round.waiting.set(peer, since)
      round.debtors.set(peer, since)
    }
    this.#owed.add(round.debtors)
    this.#cancel = env.timers.after(BARRIER_TIMEOUT_MS, () => this.#end())
    if (round.waiting.size === 0) this.#end()
  }

  #end(): void {
    this.#cancel?.()
    this.#cancel = undefined
    this.#current?.finish()
    this.#current = undefined
    const round = this.#next
    if (round === undefined) return
    const { clock, timers } = this.#deps.env
    const begin = (): void => {
      this.#next = undefined
      this.#start(round)
    }
    // Pause between rounds, so that a client that keeps calling an unknown function cannot keep all
    // nodes busy.
    const pauseMs = this.#startedMs + BARRIER_PAUSE_MS - clock.monotonic()
    if (pauseMs <= 0) begin()
    else this.#cancel = timers.after(pauseMs, begin)
  }
}

function createRound(): Round {
  let finish = (): void => {}
  const done = new Promise<void>((resolve) => {
    finish = resolve
  })
  return { waiting: new Map(), debtors: new Map(), done, finish }
}
