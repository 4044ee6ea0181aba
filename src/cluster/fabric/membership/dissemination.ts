/**
 * Spreads membership events to the other nodes (SWIM §4.1). A broadcast is piggybacked on messages
 * that are sent anyway, and is also sent in dedicated messages at a limited rate, a bounded number
 * of times. Push/pull with individual neighbours repairs what broadcasts missed: the neighbour is
 * sent the suspicions and failures that this node holds, and replies if it has newer information.
 */
import type { Env } from '../../../core/base/index.ts'
import type { MembershipEvent } from '../../../core/wire/index.ts'
import type { AlarmHandle, Alarms } from './alarms.ts'
import type { BroadcastQueue } from './broadcast-queue.ts'
import {
  ARRIVAL_SENDS_MAX,
  UPDATES_PER_MESSAGE_MAX,
  VIEW_RECENT_MS,
  VIEW_UPDATES_PER_MESSAGE,
} from './constants.ts'
import { isGone, type Member, type Members } from './members.ts'
import type { SwimLinks, SwimMessages } from './messages.ts'

export interface DisseminationDeps {
  readonly env: Env
  readonly members: Members
  readonly queue: BroadcastQueue<MembershipEvent>
  readonly alarms: Alarms
  readonly messages: SwimMessages
  readonly links: SwimLinks
}

export interface DisseminationOptions {
  readonly gossipIntervalMs: number
  readonly gossipFanout: number
  readonly lifeguard: boolean
}

export class Dissemination {
  readonly #deps: DisseminationDeps
  readonly #options: DisseminationOptions
  #isRunning = false
  /** Set while broadcasts wait for the next gossip interval. */
  #alarm: AlarmHandle | undefined
  #gossipedMs = Number.NEGATIVE_INFINITY
  #sequence = 0
  /** The number of messages sent so far, by kind. */
  readonly sent = { news_sent_total: 0, views_sent_total: 0 }

  constructor(deps: DisseminationDeps, options: DisseminationOptions) {
    this.#deps = deps
    this.#options = options
  }

  start(): void {
    this.#isRunning = true
  }

  stop(): void {
    this.#isRunning = false
    this.#deps.queue.clear()
    this.#deps.alarms.cancel(this.#alarm)
    this.#alarm = undefined
  }

  /** Broadcasts an event to all nodes by sending it to a few neighbours, which forward it. */
  broadcast(event: MembershipEvent): void {
    const isArrival = event.event_type === 'node_joined'
    this.#deps.queue.add(event.node_id, event, isArrival ? ARRIVAL_SENDS_MAX : undefined)
    this.resume()
  }

  /**
   * Schedules the queued broadcasts. They are sent immediately after an idle period, and otherwise
   * at the next gossip interval. It is also called when this node regains neighbours.
   */
  resume(): void {
    const { alarms, env, queue } = this.#deps
    if (this.#alarm !== undefined || !this.#isRunning || queue.size === 0) return
    const dueMs = this.#gossipedMs + this.#options.gossipIntervalMs
    this.#alarm = alarms.set(dueMs - env.clock.monotonic(), () => this.#gossip())
  }

  #gossip(): void {
    const { env, links, queue } = this.#deps
    this.#alarm = undefined
    this.#gossipedMs = env.clock.monotonic()
    const neighbours = links.targets()
    // Without neighbours the broadcasts wait for `resume`.
    if (neighbours.length === 0) return
    for (const target of env.random.sample(neighbours, this.#options.gossipFanout)) {
      if (queue.size === 0) break
      this.send(target, 'news', this.updatesFor(target))
    }
    this.resume()
  }

  /**
   * Returns the broadcasts to piggyback on a message to `target`. An accusation against the target
   * itself comes first (Lifeguard's buddy system).
   */
  updatesFor(target: string): readonly MembershipEvent[] {
    const { members, queue } = this.#deps
    const member = members.get(target)
    if (member === undefined || member.state === 'alive') return queue.take(UPDATES_PER_MESSAGE_MAX)
    const { event } = member.why
    // A dead node would not forward the events, so this copy does not count as a send. They are
    // still included, because the node may be alive after all.
    const updates = isGone(member)
      ? queue.peek(UPDATES_PER_MESSAGE_MAX)
      : queue.take(UPDATES_PER_MESSAGE_MAX)
    return !this.#options.lifeguard || updates.includes(event) ? updates : [event, ...updates]
  }

  /**
   * Sends events in a dedicated message. The receiver of a `view` message only suspects the members
   * that this node considers failed.
   */
  send(target: string, kind: 'news' | 'view', updates: readonly MembershipEvent[]): void {
    const { links, messages } = this.#deps
    const id = `${kind}-${(this.#sequence++).toString(36)}`
    if (!links.send(target, messages.probe(kind, id, target, updates))) return
    if (kind === 'news') this.sent.news_sent_total++
    else this.sent.views_sent_total++
  }

  /**
   * Sends a peer the suspect, failed and departed members that `isWanted` accepts, preceded by the
   * event `first` if it is given.
   */
  pushView(
    peer: string,
    first?: MembershipEvent,
    isWanted: (member: Member) => boolean = () => true,
  ): void {
    let part: MembershipEvent[] = first === undefined ? [] : [first]
    for (const member of this.#deps.members.troubled()) {
      if (!isWanted(member)) continue
      part.push(member.why.event)
      if (part.length < VIEW_UPDATES_PER_MESSAGE) continue
      this.send(peer, 'view', part)
      part = []
    }
    if (part.length > 0) this.send(peer, 'view', part)
  }

  /**
   * Compares views with one random neighbour. Only suspicions and recent failures are sent, because
   * the catalog already tracks the live nodes.
   */
  pushPull(): void {
    const { env, links } = this.#deps
    const [neighbour] = env.random.sample(links.targets(), 1)
    const recentMs = env.clock.monotonic() - VIEW_RECENT_MS
    if (neighbour === undefined) return
    this.pushView(
      neighbour,
      undefined,
      ({ state, stateSinceMs }) => state === 'suspect' || stateSinceMs > recentMs,
    )
  }
}
