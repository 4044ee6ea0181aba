/**
 * A synchronisation barrier with the linked nodes: they get everything that this node has
 * announced, and it gets everything that they have. A client that changed something here may use
 * any of them next, and one that changed something there may use this node.
 *
 * Otherwise changes spread at their own pace. Here the own ones are sent to every linked node, and
 * each is asked for its record from before its latest change, so that there is something to answer.
 * Links keep the order of their frames: with the answer it is certain that both have arrived.
 */
import type { Cancel, Env } from '../../base/index.ts'
import type { SyncState } from '../../wire/index.ts'
import { BARRIER_PAUSE_MS, BARRIER_TIMEOUT_MS } from './constants.ts'

export interface BarrierDeps {
  readonly env: Pick<Env, 'clock' | 'timers'>
  peers(): readonly string[]
  /**
   * Sends the own news to a node and asks for its record.
   * @returns the version after which the answer starts; undefined: not sent
   */
  ask(peer: string): number | undefined
}

/** Nodes that are asked, and the promise of their answers. */
interface Round {
  readonly waiting: Map<string, number>
  readonly done: Promise<void>
  readonly finish: () => void
}

export class Barrier {
  readonly #deps: BarrierDeps
  #current: Round | undefined
  /** Requested while the current one was running, whose result may be older. */
  #next: Round | undefined
  #startedMs = Number.NEGATIVE_INFINITY
  #cancel: Cancel | undefined

  constructor(deps: BarrierDeps) {
    this.#deps = deps
  }

  /**
   * Resolves when this node is level with those linked now, or some have not answered in time.
   * Undefined: no node is linked.
   */
  wait(): Promise<void> | undefined {
    if (this.#deps.peers().length === 0) return undefined
    if (this.#next !== undefined) return this.#next.done
    const round = createRound()
    const isPausing = this.#deps.env.clock.monotonic() < this.#startedMs + BARRIER_PAUSE_MS
    if (this.#current === undefined && !isPausing) this.#start(round)
    else {
      this.#next = round
      if (this.#current === undefined) this.#end()
    }
    return round.done
  }

  /** A record arrived from a node. */
  answered(
    peer: string,
    { node_id, since, version, whole }: Pick<SyncState, 'node_id' | 'since' | 'version' | 'whole'>,
  ): void {
    if (node_id !== peer || this.#current === undefined) return
    const isWhole = whole === undefined || version >= whole
    // A change that the peer sent by itself may cross this request: it starts later, from the state
    // of this node.
    if (isWhole && since <= (this.#current.waiting.get(peer) ?? -1)) this.lost(peer)
  }

  /** The peer need not be waited for any more. */
  lost(peer: string): void {
    const waiting = this.#current?.waiting
    if (waiting?.delete(peer) === true && waiting.size === 0) this.#end()
  }

  close(): void {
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
      if (since !== undefined) round.waiting.set(peer, since)
    }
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
    // A client that keeps asking for an unknown function must not keep all nodes busy.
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
  return { waiting: new Map(), done, finish }
}
