/**
 * Finds out up to which time this node has received all that the linked nodes of its cluster had to
 * forward. While a subscriber wants to know, the node sends each of them a check every few seconds.
 * The answer travels behind the earlier messages, and says whether the link has refused any. So a
 * link that is cut or lags holds the time back, at no cost for each message.
 */
import type { Cancel, Env } from '../base/index.ts'
import { backlogFrame, type Gap, type LinkCheck, type OutboundFrame } from '../wire/index.ts'

const CHECK_MS = 4_000
/** A longer silence counts as a gap, so that replays stay short. */
const SILENCE_MAX_MS = 60_000

export interface LinkChecksDeps {
  readonly env: Pick<Env, 'clock' | 'timers'>
  /** Returns the linked nodes of this cluster that answer checks and read losses. */
  checkedNodes(): readonly string[]
  /** Returns false if the frame was not sent. */
  send(nodeId: string, frame: OutboundFrame): boolean
}

type Watcher = (reason: Gap['reason']) => void

export class LinkChecks {
  readonly #deps: LinkChecksDeps
  readonly #watchers = new Set<Watcher>()
  /** When the latest check that each node has answered was sent. */
  #confirmedMs = new Map<string, number>()
  /** Whether the next round reports a refusal. A burst of refusals is thus reported once. */
  #hasRefusal = false
  /** The nodes that have not been told yet that a message for them was refused. */
  #untold = new Set<string>()
  #stopChecking: Cancel | undefined

  constructor(deps: LinkChecksDeps) {
    this.#deps = deps
  }

  /** Each message from before this monotonic time has arrived, or the watchers have been told. */
  get completeUntilMs(): number {
    return Math.min(this.#deps.env.clock.monotonic(), ...this.#confirmedMs.values())
  }

  /** Calls the watcher whenever a connected subscriber may have missed messages of another node. */
  watch(watcher: Watcher): Cancel {
    if (this.#watchers.size === 0) {
      this.#confirmedMs.clear()
      this.#check()
      this.#stopChecking = this.#deps.env.timers.every(CHECK_MS, () => this.#check())
    }
    this.#watchers.add(watcher)
    return () => {
      this.#watchers.delete(watcher)
      if (this.#watchers.size === 0) this.#stopChecking?.()
    }
  }

  report(reason: Gap['reason']): void {
    for (const watcher of this.#watchers) watcher(reason)
  }

  /** Tells a node that its link has refused or lost a message: now, or with the next answer. */
  refused(nodeId: string): void {
    if (this.#untold.has(nodeId)) return
    const nodes = this.#deps.checkedNodes()
    this.#untold = new Set(nodes.filter((node) => node === nodeId || this.#untold.has(node)))
    if (this.#untold.has(nodeId)) this.#answer(nodeId, 0)
  }

  receive(from: string, { check, refused }: LinkCheck): void {
    const confirmedMs = this.#confirmedMs.get(from)
    if (refused === undefined) this.#answer(from, check)
    else if (refused) this.#hasRefusal = true
    else if (confirmedMs !== undefined && !this.#hasRefusal)
      this.#confirmedMs.set(from, Math.max(confirmedMs, check))
  }

  #answer(nodeId: string, check: number): void {
    const frame = backlogFrame({ check, refused: this.#untold.has(nodeId) })
    if (this.#deps.send(nodeId, frame)) this.#untold.delete(nodeId)
  }

  #check(): void {
    const { checkedNodes, env, send } = this.#deps
    const nowMs = env.clock.monotonic()
    if (this.#hasRefusal) this.report('dropped')
    this.#hasRefusal = false
    if (nowMs - this.completeUntilMs > SILENCE_MAX_MS) {
      this.report('unanswered')
      this.#confirmedMs.clear()
    }
    const nodes = checkedNodes()
    this.#confirmedMs = new Map(nodes.map((node) => [node, this.#confirmedMs.get(node) ?? nowMs]))
    const frame = backlogFrame({ check: nowMs })
    for (const node of nodes) send(node, frame)
  }
}
