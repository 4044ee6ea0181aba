/**
 * Determines which nodes are alive. This is SWIM failure detection with Lifeguard's refinements,
 * written as a state machine on top of `Env`.
 *
 *     const membership = new Membership({ env, nodeId, instanceId, links: { send, targets } })
 *     membership.observe(({ event, state }) => ...)
 *     membership.start()
 *
 * The file is ordered like the protocol. In each interval, a node *probes* one of the nodes it is
 * linked to (probing.ts runs a probe from start to result). A node that does not answer becomes
 * *suspect*, which starts a timer that further accusers shorten (suspicion.ts). The suspect
 * *refutes* by raising its incarnation, and is then *alive* again. If it does not refute in time,
 * it is declared *failed*. Every change is broadcast (dissemination.ts), and changes reported by
 * other nodes go through the same states. members.ts defines the order of competing claims.
 *
 * Lifeguard (arXiv:1707.00788) adds three things: local health scales the interval and the timeout
 * (awareness.ts), a suspicion waits for confirmations, and a suspect is informed first. This
 * implementation adds a fourth: a timer that fires late shows that the process was paused, so a
 * missing answer proves nothing. `lifeguard: false` gives plain SWIM, plus the Python
 * implementation's rule that two accusers are enough to declare a failure (`consensus`).
 *
 * Sources: Das, Gupta, Motivala: SWIM (DSN 2002); Dadgar, Phillips, Currey: Lifeguard (DSN 2018).
 * When a new neighbour reports a member as failed, this node only suspects that member. That is
 * memberlist's rule for push/pull.
 */
import { BoundedQueue, type Clock, type LogScope, type Random } from '../../../core/base/index.ts'
import {
  encodeJson,
  type MembershipEvent,
  type MembershipEventType,
  RawJson,
  type SwimMessage,
} from '../../../core/wire/index.ts'
import { type Alarms, createAlarms } from './alarms.ts'
import { type Awareness, createAwareness } from './awareness.ts'
import { BroadcastQueue, retransmitLimit } from './broadcast-queue.ts'
import {
  CONSENSUS_LEVEL,
  EVENTS_KEPT,
  INCARNATION_MAX,
  LATE_PART,
  LOCAL_HEALTH_MAX,
  MEMBERS_MAX,
  PROBES_KEPT,
  SWEEP_INTERVAL_MS,
  UPDATE_TEXT_MAX,
  VERDICT_EXTENSIONS_MAX,
  VIEW_INTERVAL_MS,
} from './constants.ts'
import { Dissemination } from './dissemination.ts'
import {
  CLAIMED_STATE,
  isGone,
  type Member,
  type MemberState,
  Members,
  type StateReason,
  supersedes,
} from './members.ts'
import type {
  ChangeReason,
  LinkLossCause,
  MemberExplanation,
  MemberSummary,
  MembershipChange,
  MembershipDeps,
  MembershipOptions,
} from './membership-api.ts'
import { createSwimMessages, type SwimLinks, type SwimMessages } from './messages.ts'
import { createProbeOrder, type ProbeOrder } from './probe-order.ts'
import { type ProbeRecord, Probing } from './probing.ts'
import {
  confirmSuspicion,
  type Suspicion,
  suspicionBoundsMs,
  suspicionDeadlineMs,
  suspicionLevel,
} from './suspicion.ts'

const MEMBERSHIP_DEFAULTS: Required<Omit<MembershipOptions, 'consensus'>> = {
  probeIntervalMs: 1_000,
  probeTimeoutMs: 500,
  indirectProbes: 3,
  suspicionAlpha: 5,
  suspicionBeta: 6,
  suspicionConfirmations: 3,
  retransmitLambda: 4,
  gossipIntervalMs: 200,
  gossipFanout: 3,
  lifeguard: true,
}

/** The initial counts of updates received from other nodes, by outcome. */
const NO_UPDATES = {
  applied: 0,
  /** The update confirms an existing suspicion. */
  confirmed: 0,
  known: 0,
  /** The update is older than the known state. */
  stale: 0,
  unknown_node: 0,
  members_full: 0,
  out_of_bounds: 0,
  /** The update accused this node, which refuted it with a higher incarnation. */
  refuted: 0,
  /** The update accused a node on whose behalf this node refutes. */
  contradicted: 0,
}
type UpdateVerdict = keyof typeof NO_UPDATES

const NO_EVIDENCE = new RawJson('{}')

export class Membership {
  readonly #deps: MembershipDeps
  readonly #settings: Required<MembershipOptions>
  readonly #nodeId: string
  readonly #clock: Clock
  readonly #random: Random
  readonly #log: LogScope
  /** A timer that is later than this, in milliseconds, shows that the process was paused. */
  readonly #pauseMs: number

  /** This node's own state. Only the node itself raises its incarnation. */
  #phase: 'joining' | 'alive' | 'left' = 'joining'
  #incarnation = 0
  /** When this node started, in Unix seconds. */
  #startedAt: number

  readonly #members = new Members()
  readonly #links: SwimLinks
  readonly #messages: SwimMessages
  readonly #alarms: Alarms
  readonly #awareness: Awareness
  readonly #broadcasts: BroadcastQueue<MembershipEvent>
  readonly #dissemination: Dissemination
  readonly #probing: Probing
  readonly #probeOrder: ProbeOrder
  /**
   * True if a target that was still due in this pass has probed this node since the last round. Its
   * probe stands in for this round's probe.
   */
  #isRoundAnswered = false
  /**
   * The number of probe rounds still to skip. A node with poor local health skips rounds, which
   * lengthens its probe interval.
   */
  #roundsToSkip = 0

  readonly #observers = new Set<(change: MembershipChange) => void>()
  /** The most recent events and probes, kept for operators to inspect. */
  readonly #events = new BoundedQueue<MembershipEvent>(EVENTS_KEPT)
  readonly #probes = new BoundedQueue<ProbeRecord>(PROBES_KEPT)
  readonly #stats = {
    protocol_started: 0,
    protocol_stopped: 0,
    announcements_sent: 0,
    departures_sent: 0,
    nodes_joined: 0,
    nodes_suspected: 0,
    nodes_recovered: 0,
    nodes_failed: 0,
    refutations_sent: 0,
  }
  readonly #probeStats = { probe_cycles: 0, probe_successes: 0, probe_failures: 0 }
  readonly #traffic = { sent_total: 0, unsent_total: 0, received_total: 0, misaddressed_total: 0 }
  /** The number of corrections sent to neighbours whose information about a member was outdated. */
  #correctionsSent = 0
  readonly #updatesHeard = { ...NO_UPDATES }
  readonly #totals = {
    pauses_total: 0,
    pause_longest_ms: 0,
    suspicions_extended_total: 0,
    observer_failures: 0,
  }

  constructor(deps: MembershipDeps, options: MembershipOptions = {}) {
    const settings = { ...MEMBERSHIP_DEFAULTS, ...options }
    const { lifeguard, probeTimeoutMs } = settings
    const { env } = deps
    this.#deps = deps
    this.#settings = { ...settings, consensus: settings.consensus ?? !lifeguard }
    this.#nodeId = deps.nodeId
    this.#clock = env.clock
    this.#random = env.random
    this.#log = env.log.scope('fabric.membership')
    this.#startedAt = env.clock.wall()
    this.#pauseMs = LATE_PART * probeTimeoutMs
    this.#links = {
      targets: () => deps.links.targets(),
      send: (target, message) => this.#send(target, message),
    }
    this.#messages = createSwimMessages(deps.nodeId, env.clock)
    this.#awareness = createAwareness({ max: lifeguard ? LOCAL_HEALTH_MAX : 0, probeTimeoutMs })
    this.#alarms = createAlarms({
      clock: env.clock,
      timers: env.timers,
      pauseMs: this.#pauseMs,
      onPause: (latenessMs) => this.#onPause(latenessMs),
    })
    this.#broadcasts = new BroadcastQueue({
      capacity: MEMBERS_MAX,
      transmitLimit: () => retransmitLimit(settings.retransmitLambda, this.#population()),
    })
    const parts = {
      env,
      members: this.#members,
      links: this.#links,
      messages: this.#messages,
      alarms: this.#alarms,
    }
    this.#dissemination = new Dissemination({ ...parts, queue: this.#broadcasts }, settings)
    this.#probing = new Probing(
      {
        ...parts,
        awareness: this.#awareness,
        dissemination: this.#dissemination,
        onResult: (record) => this.#onProbeResult(record),
      },
      { ...settings, pauseMs: this.#pauseMs },
    )
    this.#probeOrder = createProbeOrder(env.random)
  }

  start(): void {
    if (this.#phase === 'alive') return
    if (this.#phase === 'left') this.#incarnation++
    this.#phase = 'alive'
    this.#startedAt = this.#clock.wall()
    this.#stats.protocol_started++
    this.#stats.announcements_sent++
    this.#dissemination.start()
    const event = this.#createEvent('node_joined', this.#own, 'startup')
    this.#events.push(event)
    this.#dissemination.broadcast(event)
    for (const member of this.#members.troubled())
      if (member.state === 'suspect') this.#startSuspicion(member, member.why.event)
    this.#repeat(this.#settings.probeIntervalMs, () => this.#probeRound())
    this.#repeat(VIEW_INTERVAL_MS, () => this.#dissemination.pushPull())
    this.#alarms.repeat(SWEEP_INTERVAL_MS, () => this.#members.sweep(this.#clock.monotonic()))
  }

  /** Stops failure detection and tells the neighbours that this node is leaving. */
  stop(): void {
    if (this.#phase !== 'alive') return
    this.#phase = 'left'
    this.#stats.protocol_stopped++
    this.#stats.departures_sent++
    const event = this.#createEvent('node_left', this.#own, 'shutdown', {
      started_at: this.#startedAt,
      instance_id: this.#deps.instanceId,
    })
    this.#events.push(event)
    for (const target of this.#links.targets()) this.#dissemination.send(target, 'news', [event])
    this.#probing.clear()
    for (const member of this.#members.all()) this.#endSuspicion(member)
    this.#dissemination.stop()
    this.#alarms.close()
  }

  /** Handles a SWIM message that arrived on the link to `from`. */
  receive(from: string, message: SwimMessage): void {
    if (this.#phase !== 'alive') return
    this.#traffic.received_total++
    this.#members.seen(from, this.#clock)
    const { payload } = message
    if (payload.updates !== undefined) {
      const isView =
        message.message_type === 'membership_probe' && message.payload.probe_type === 'view'
      this.#receiveUpdates(from, payload.updates, isView)
    }
    switch (message.message_type) {
      case 'membership_probe': {
        const { probe_type: kind, probe_id: id, target_node: target } = message.payload
        if (target !== this.#nodeId) this.#traffic.misaddressed_total++
        else if (kind !== 'news' && kind !== 'view') {
          this.#sendAck(from, id)
          if (kind === 'direct') this.#onProbedBy(from)
        }
        break
      }
      case 'membership_ack':
        if (message.payload.target_node === this.#nodeId) this.#probing.onAck(from, message.payload)
        else this.#traffic.misaddressed_total++
        break
      case 'membership_indirect_probe':
        if (message.payload.target_node === this.#nodeId)
          this.#sendAck(from, message.payload.probe_id)
        else this.#probing.relay(from, message.payload)
    }
  }

  /** Called when a link to a node with `swim/1` has been established. */
  onConnected(peer: string, instanceId: string): void {
    if (peer === this.#nodeId) return
    const restart = this.#link(peer, instanceId)
    if (this.#phase !== 'alive') return
    this.#probeOrder.insert(peer)
    this.#dissemination.pushView(peer, restart)
    this.#dissemination.resume()
  }

  onLost(peer: string, why: LinkLossCause): void {
    const member = this.#members.get(peer)
    if (member === undefined) return
    const { linked, proxied } = member
    member.linked = false
    member.proxied = false
    if (this.#phase !== 'alive' || why !== 'closed' || isGone(member)) {
      if (why !== 'restarted') this.#probing.abandon(peer)
    } else if (linked) this.#probing.linkLost(peer)
    // No relay can probe a node without `swim/1`, so suspect it directly. Other nodes that still
    // have a link to it will refute on its behalf.
    else if (proxied && member.state === 'alive') this.#suspect(member, 'link_lost', { link: why })
  }

  /** Called when a node's process has said goodbye. */
  onGoodbye(peer: string, instanceId: string): void {
    if (peer === this.#nodeId) return
    this.#probing.abandon(peer)
    const member = this.#members.get(peer)
    if (member?.state === 'left') return
    const about = member ?? { nodeId: peer, incarnation: 0 }
    const event = this.#createEvent('node_left', about, 'goodbye', {
      instance_id: instanceId,
    })
    if (member === undefined) this.#add(event, null)
    else this.#changeAndBroadcast(member, event, null)
  }

  /**
   * Corrects a neighbour that treats the node `gone` as present. If this node knows that `gone` has
   * failed or left, it sends the neighbour that event.
   */
  correct(peer: string, gone: string): void {
    const member = this.#members.get(gone)
    if (this.#phase === 'alive' && member !== undefined && isGone(member))
      this.#dissemination.send(peer, 'news', [member.why.event])
  }

  /**
   * Reports external evidence, such as an open socket or a status message, that a node is alive. If
   * that node does not take part in failure detection, this node refutes suspicions on its behalf
   * from now on. `detail` is shown to the operator.
   */
  reportAlive(nodeId: string, detail: string): void {
    if (nodeId === this.#nodeId) return
    const member = this.#members.get(nodeId)
    if (member === undefined) {
      const about = { nodeId, incarnation: 0 }
      const added = this.#add(this.#createEvent('node_joined', about, 'judged', { detail }), null)
      if (added !== undefined) added.proxied = true
      return
    }
    this.#members.seen(nodeId, this.#clock)
    if (member.linked) {
      // The node itself has reported that it is alive, which is as good as an answer to a probe.
      if (member.state === 'suspect') this.#recover(member, 'judged')
      return
    }
    if (member.state !== 'alive') this.#refuteFor(member, member.incarnation + 1)
    member.proxied = true
  }

  /**
   * A node has announced itself through nodes that take no part in failure detection. If it did so
   * after it had left, it runs again, and this node refutes the goodbye on its behalf: no link and
   * no message of the node itself may ever arrive to do that.
   * @param announcedAt Unix seconds
   */
  reportAnnounced(nodeId: string, announcedAt: number): void {
    const member = this.#members.get(nodeId)
    if (member?.state === 'left' && !member.linked && announcedAt > member.why.since)
      this.#refuteFor(member, member.incarnation + 1)
  }

  /**
   * Reports external evidence that a node has failed. The node is declared failed immediately,
   * unless it is able to refute, in which case it is only suspected.
   */
  reportFailed(nodeId: string, detail: string): void {
    if (nodeId === this.#nodeId) return
    const member = this.#members.get(nodeId)
    if (member === undefined) {
      const about = { nodeId, incarnation: 0 }
      this.#add(this.#createEvent('node_failed', about, 'judged', { detail }), null)
    } else if (member.linked) {
      if (member.state === 'alive') this.#suspect(member, 'judged', { detail })
    } else if (isGone(member)) member.proxied = false
    else this.#declareFailed(member, 'judged', { detail })
  }

  // Probing: one neighbour is probed in each interval (SWIM §3.1, §4.3).

  #probeRound(): void {
    if (this.#roundsToSkip > 0) {
      this.#roundsToSkip--
      return
    }
    this.#probeStats.probe_cycles++
    if (!this.#isRoundAnswered)
      this.#probeOrder.next(this.#links.targets, (target) => this.#probing.start(target))
    this.#isRoundAnswered = false
    this.#roundsToSkip = this.#awareness.score
  }

  /**
   * Treats an incoming probe as proof that its sender is alive, so that the sender need not be
   * probed in this pass. Each pair of neighbours then needs about one probe per pass instead of
   * two.
   */
  #onProbedBy(from: string): void {
    if (
      this.#awareness.score === 0 &&
      this.#members.get(from)?.state === 'alive' &&
      this.#probeOrder.spare(from)
    )
      this.#isRoundAnswered = true
  }

  #onProbeResult(record: ProbeRecord): void {
    const { target_node: target, relays_asked: asked, nacks, cause, result } = record
    this.#probes.push(record)
    this.#deps.onProbe?.(record)
    if (this.#log.debugOn) {
      this.#log.debug(
        `probe ${result} target=${target} cause=${cause} ms=${Math.round(record.duration_ms)} relays=${asked} nacks=${nacks}`,
      )
    }
    const member = this.#members.get(target)
    if (result === 'success' || result === 'indirect_success') this.#onProbeAnswered(record, member)
    else this.#onProbeFailed(record, member)
  }

  #onProbeAnswered(record: ProbeRecord, member: Member | undefined): void {
    this.#probeStats.probe_successes++
    this.#awareness.probeAnswered()
    // Ignore the round-trip time of an extended probe. While this process was paused, the answer
    // may have been waiting unread.
    if (record.result === 'success' && record.cause === 'round' && !record.extended)
      this.#deps.onRoundTrip?.(record.target_node, record.duration_ms)
    if (member === undefined) return
    member.probeFailures = 0
    // Only a suspect recovers here. A failed member comes back only through its own message,
    // because an old answer must not revive it.
    if (member.state === 'suspect') this.#recover(member, 'probe_success')
  }

  #onProbeFailed(record: ProbeRecord, member: Member | undefined): void {
    const { relays_asked: asked, nacks, cause } = record
    this.#probeStats.probe_failures++
    if (member === undefined || isGone(member)) return
    if (cause === 'round')
      this.#awareness.probeFailed(asked > 0 && this.#settings.lifeguard ? asked - nacks : undefined)
    member.probeFailures++
    const reason = cause === 'link_lost' ? 'link_lost' : 'probe_failure'
    const evidence = {
      probe_id: record.probe_id,
      result: record.result,
      waited_ms: Math.round(record.duration_ms),
      relays_asked: asked,
      nacks,
      local_health: this.#awareness.score,
    }
    if (member.state === 'alive') this.#suspect(member, reason, evidence)
    else this.#confirm(member, this.#createEvent('node_suspected', member, reason, evidence))
  }

  // Suspicion: a suspect has until the timeout to refute (SWIM §4.2, Lifeguard §IV-B).

  #suspect(member: Member, reason: ChangeReason, evidence: object, source = this.#nodeId): void {
    const event = this.#createEvent('node_suspected', member, reason, evidence, source)
    this.#changeAndBroadcast(member, event, source === this.#nodeId ? null : source)
    // Inform the suspect first, because only the suspect can refute.
    if (this.#settings.lifeguard && member.linked)
      this.#dissemination.send(member.nodeId, 'news', [event])
  }

  #startSuspicion(member: Member, event: MembershipEvent): void {
    const { lifeguard, probeIntervalMs, suspicionAlpha, suspicionBeta } = this.#settings
    const size = this.#population()
    const confirmations = this.#settings.suspicionConfirmations
    const suspicion: Suspicion = {
      startedMs: this.#clock.monotonic(),
      // Expect confirmations only if there are enough members besides this node and the suspect.
      expected: lifeguard && size - 2 >= confirmations ? confirmations : 0,
      ...suspicionBoundsMs(size, probeIntervalMs, suspicionAlpha, lifeguard ? suspicionBeta : 1),
      suspecters: new Map(),
      extensions: 0,
    }
    confirmSuspicion(suspicion, event.source_node, event.event_id, this.#clock.wall())
    member.suspicion = suspicion
    this.#armSuspicion(member, suspicion, suspicionDeadlineMs(suspicion) - suspicion.startedMs)
  }

  #armSuspicion(member: Member, suspicion: Suspicion, afterMs: number): void {
    this.#alarms.cancel(member.suspicionAlarm)
    member.suspicionAlarm = this.#alarms.set(afterMs, (latenessMs) => {
      const { lifeguard, probeTimeoutMs } = this.#settings
      if (
        lifeguard &&
        latenessMs > this.#pauseMs &&
        suspicion.extensions < VERDICT_EXTENSIONS_MAX
      ) {
        // This process was paused, so a refutation may have arrived that has not been read yet.
        suspicion.extensions++
        this.#totals.suspicions_extended_total++
        this.#armSuspicion(member, suspicion, this.#awareness.scaled(probeTimeoutMs))
      } else this.#declareFailed(member, 'suspicion_timeout')
    })
  }

  #endSuspicion(member: Member): void {
    this.#alarms.cancel(member.suspicionAlarm)
    member.suspicionAlarm = undefined
    member.suspicion = undefined
  }

  /** Records another accuser of a suspect, which shortens the suspicion timeout. */
  #confirm(member: Member, event: MembershipEvent): UpdateVerdict {
    const { suspicion } = member
    const { consensus, lifeguard } = this.#settings
    if (
      suspicion === undefined ||
      !confirmSuspicion(suspicion, event.source_node, event.event_id, this.#clock.wall())
    )
      return 'known'
    // Confirmations beyond the expected number have no effect, so they need not be forwarded.
    if (suspicion.suspecters.size <= suspicion.expected + 1 || consensus)
      this.#dissemination.broadcast(event)
    if (consensus && suspicionLevel(suspicion.suspecters.size) >= CONSENSUS_LEVEL)
      this.#declareFailed(member, 'suspicion_consensus')
    else if (lifeguard && suspicion.extensions === 0) {
      const leftMs = suspicionDeadlineMs(suspicion) - this.#clock.monotonic()
      this.#armSuspicion(member, suspicion, leftMs)
    }
    return 'confirmed'
  }

  // Recovery: a suspect answers or refutes.

  /**
   * Marks a suspect as alive because it has answered this node. The change is not broadcast, so
   * other nodes wait until the member refutes.
   */
  #recover(member: Member, reason: ChangeReason): void {
    const eventIds = new Set(member.disproved?.eventIds)
    for (const { eventId } of member.suspicion?.suspecters.values() ?? []) eventIds.add(eventId)
    this.#change(member, this.#createEvent('node_recovered', member, reason), null)
    member.disproved = { incarnation: member.incarnation, eventIds }
  }

  /**
   * Refutes an accusation against this node by raising its incarnation, which supersedes the
   * accusation on all nodes.
   */
  #refute(event: MembershipEvent): UpdateVerdict {
    if (event.incarnation < this.#incarnation) {
      // The sender has not received the refutation yet.
      if (!this.#broadcasts.has(this.#nodeId))
        this.#dissemination.broadcast(this.#createEvent('node_confirmed', this.#own, 'refutation'))
      return 'stale'
    }
    this.#incarnation = event.incarnation + 1
    const answer = this.#createEvent('node_confirmed', this.#own, 'refutation', {
      claim: event.event_type,
      claimed_by: event.source_node,
      reason: event.reason,
    })
    this.#events.push(answer)
    if (this.#log.debugOn)
      this.#log.debug(
        `refuted claim=${event.event_type} by=${event.source_node} reason=${event.reason} incarnation=${this.#incarnation}`,
      )
    this.#stats.refutations_sent++
    this.#awareness.refuted()
    this.#dissemination.broadcast(answer)
    return 'refuted'
  }

  /** Refutes on behalf of a member that does not take part in failure detection. */
  #refuteFor(member: Member, incarnation: number): void {
    const about = { nodeId: member.nodeId, incarnation }
    this.#changeAndBroadcast(member, this.#createEvent('node_confirmed', about, 'vouched'), null)
  }

  // Failure: the suspicion timed out, or there is external evidence.

  #declareFailed(member: Member, reason: ChangeReason, evidence?: object): void {
    const { suspicion } = member
    const event = this.#createEvent('node_failed', member, reason, {
      ...evidence,
      ...(suspicion && {
        suspected_by: [...suspicion.suspecters.keys()],
        suspected_for_ms: this.#clock.monotonic() - suspicion.startedMs,
      }),
    })
    this.#changeAndBroadcast(member, event, null)
  }

  // Claims received from other nodes, which go through the same states.

  /**
   * Applies the updates from a neighbour, and corrects the neighbour if its accusations are
   * outdated.
   * @param isView True if the updates are the sender's view (push/pull) rather than a broadcast.
   */
  #receiveUpdates(from: string, updates: readonly MembershipEvent[], isView: boolean): void {
    const corrections: MembershipEvent[] = []
    for (const event of updates) {
      const verdict =
        event.node_id === this.#nodeId
          ? this.#receiveAboutSelf(event)
          : this.#receiveUpdate(event, from, isView)
      this.#updatesHeard[verdict]++
      if (verdict !== 'stale' || CLAIMED_STATE[event.event_type] === 'alive') continue
      // A broadcast is sent a bounded number of times and may miss a node. A node that still sends
      // this accusation has not received the refutation, so send it the newer event.
      const answer = this.#members.get(event.node_id)?.why.event
      if (answer !== undefined) corrections.push(answer)
    }
    if (corrections.length === 0) return
    this.#correctionsSent++
    this.#dissemination.send(from, 'news', corrections)
  }

  #receiveAboutSelf(event: MembershipEvent): UpdateVerdict {
    if (!isWithinBounds(event)) return 'out_of_bounds'
    if (CLAIMED_STATE[event.event_type] !== 'alive') return this.#refute(event)
    // A higher incarnation stems from an earlier process of this node, so adopt it.
    if (event.incarnation <= this.#incarnation) return 'known'
    this.#incarnation = event.incarnation
    return 'applied'
  }

  #receiveUpdate(event: MembershipEvent, from: string, isView: boolean): UpdateVerdict {
    const claimed = CLAIMED_STATE[event.event_type]
    const member = this.#members.get(event.node_id)
    if (member !== undefined && !supersedes(claimed, event.incarnation, member)) {
      if (event.incarnation < member.incarnation) return 'stale'
      const isConfirmation = claimed === 'suspect' && member.state === 'suspect'
      return isConfirmation ? this.#confirm(member, event) : 'known'
    }
    if (!isWithinBounds(event)) return 'out_of_bounds'
    if (member === undefined) {
      const isKnown =
        event.event_type === 'node_joined' || this.#deps.directory?.has(event.node_id) === true
      if (!isKnown) return 'unknown_node'
      return this.#add(event, from) === undefined ? 'members_full' : 'applied'
    }
    if (claimed === 'suspect') return this.#receiveSuspect(member, event, from)
    if (claimed !== 'alive') return this.#receiveDead(member, event, from, isView)
    this.#changeAndBroadcast(member, event, from)
    return 'applied'
  }

  #receiveSuspect(member: Member, event: MembershipEvent, from: string): UpdateVerdict {
    const { disproved } = member
    if (event.incarnation === member.incarnation && disproved?.eventIds.has(event.event_id))
      return 'known'
    if (member.proxied) {
      this.#refuteFor(member, event.incarnation + 1)
      return 'contradicted'
    }
    // A probe in progress is left running, and its result will disprove or confirm the suspicion.
    this.#changeAndBroadcast(member, event, from)
    return 'applied'
  }

  /**
   * Applies a claim that a member has failed or left.
   * @param event The `node_failed` or `node_left` event.
   */
  #receiveDead(
    member: Member,
    event: MembershipEvent,
    from: string,
    isView: boolean,
  ): UpdateVerdict {
    if (member.proxied) {
      this.#refuteFor(member, event.incarnation + 1)
      return 'contradicted'
    }
    const isAliveHere = member.state === 'alive' && event.incarnation === member.incarnation
    if (isView && event.event_type === 'node_failed' && isAliveHere) {
      // This may be an old event from another part of the fabric. The member is alive in this
      // node's view, so it gets the chance to refute.
      const evidence = { failed_according_to: event.source_node, reason: event.reason }
      this.#suspect(member, 'neighbour_view', evidence, event.source_node)
      return 'applied'
    }
    this.#change(member, event, from)
    this.#probing.abandon(member.nodeId)
    this.#dissemination.broadcast(event)
    return 'applied'
  }

  // Changes to the member table, from any cause.

  /**
   * Records a new link to a member.
   * @returns A `node_failed` event if a different process was linked under this node id before. It
   *   is sent to the neighbour as a claim to refute.
   */
  #link(peer: string, instanceId: string): MembershipEvent | undefined {
    const member = this.#members.get(peer)
    if (member === undefined) {
      const about = { nodeId: peer, incarnation: 0 }
      const added = this.#add(this.#createEvent('node_joined', about, 'link_established'), null)
      if (added !== undefined) {
        added.instanceId = instanceId
        added.linked = true
      }
      return undefined
    }
    const previousInstance = member.instanceId
    member.instanceId = instanceId
    member.linked = true
    member.proxied = false
    this.#members.seen(peer, this.#clock)
    if (previousInstance === undefined || previousInstance === instanceId) {
      if (member.state === 'suspect') this.#recover(member, 'link_established')
      return undefined
    }
    // Claims about the previous process do not apply to the new one. The previous incarnation is
    // kept, however, because other nodes compare against it. By refuting the returned claim, the
    // new process raises its own incarnation above that one.
    this.#probing.abandon(peer)
    const joined = this.#createEvent('node_joined', member, 'restart', {
      previous_instance_id: previousInstance,
    })
    this.#change(member, joined, null)
    return this.#createEvent('node_failed', member, 'restart', {
      instance_id: previousInstance,
    })
  }

  /**
   * Adds a member in the state that the event claims, and broadcasts the event. Returns undefined
   * if the table is full.
   */
  #add(event: MembershipEvent, heardFrom: string | null): Member | undefined {
    const member = this.#members.create(
      event.node_id,
      CLAIMED_STATE[event.event_type],
      this.#reasonOf(event, heardFrom),
      this.#clock.monotonic(),
    )
    if (member === undefined) return undefined
    if (member.state === 'suspect') this.#startSuspicion(member, event)
    this.#notify(event, undefined, member)
    this.#dissemination.broadcast(event)
    return member
  }

  #changeAndBroadcast(member: Member, event: MembershipEvent, heardFrom: string | null): void {
    this.#change(member, event, heardFrom)
    this.#dissemination.broadcast(event)
  }

  /** Moves a member to the state that the event claims. */
  #change(member: Member, event: MembershipEvent, heardFrom: string | null): void {
    const previous = member.state
    const state = CLAIMED_STATE[event.event_type]
    this.#endSuspicion(member)
    if (event.incarnation > member.incarnation) member.disproved = undefined
    if (state === 'alive') member.probeFailures = 0
    this.#members.set(
      member,
      state,
      event.incarnation,
      this.#reasonOf(event, heardFrom),
      this.#clock.monotonic(),
    )
    if (state === 'suspect') this.#startSuspicion(member, event)
    if (isGone(member)) member.proxied = false
    this.#notify(event, previous, member)
    const wasGone = previous === 'failed' || previous === 'left'
    // The member missed the broadcasts while it was gone, so send it this node's view.
    if (state === 'alive' && wasGone && member.linked && this.#phase === 'alive')
      this.#dissemination.pushView(member.nodeId)
  }

  #notify(event: MembershipEvent, previous: MemberState | undefined, member: Member): void {
    const { state } = member
    this.#events.push(event)
    if (previous === undefined && state === 'alive') this.#stats.nodes_joined++
    else if (state === 'alive' && previous !== 'alive') this.#stats.nodes_recovered++
    else if (state === 'suspect') this.#stats.nodes_suspected++
    else if (state === 'failed') this.#stats.nodes_failed++
    if (this.#log.debugOn) {
      const { source_node: source, reason } = event
      this.#log.debug(
        `${member.nodeId} ${previous ?? 'unknown'} -> ${state} incarnation=${member.incarnation} reason=${reason} source=${source}`,
      )
    }
    const change = { event, previous, state, reason: member.why }
    for (const observer of this.#observers) {
      try {
        observer(change)
      } catch (error) {
        this.#totals.observer_failures++
        this.#log.error(
          `membership observer failed at ${event.event_type} of ${event.node_id}`,
          error,
        )
      }
    }
  }

  get #own(): Pick<Member, 'incarnation' | 'nodeId'> {
    return { nodeId: this.#nodeId, incarnation: this.#incarnation }
  }

  #createEvent(
    type: MembershipEventType,
    { incarnation, nodeId }: Pick<Member, 'incarnation' | 'nodeId'>,
    reason: ChangeReason,
    evidence?: object,
    source = this.#nodeId,
  ): MembershipEvent {
    return {
      event_id: this.#random.ulid(),
      event_type: type,
      node_id: nodeId,
      incarnation,
      timestamp: this.#clock.wall(),
      source_node: source,
      reason,
      metadata: evidence === undefined ? NO_EVIDENCE : new RawJson(encodeJson(evidence)),
    }
  }

  #reasonOf(event: MembershipEvent, heardFrom: string | null): StateReason {
    return {
      reason: event.reason,
      source_node: event.source_node,
      heard_from: heardFrom,
      since: this.#clock.wall(),
      event,
    }
  }

  // Sending and timers.

  #send(target: string, message: SwimMessage): boolean {
    const isSent = this.#deps.links.send(target, message)
    if (isSent) this.#traffic.sent_total++
    else this.#traffic.unsent_total++
    return isSent
  }

  #sendAck(to: string, probeId: string): void {
    const updates = this.#dissemination.updatesFor(to)
    this.#send(to, this.#messages.ack(probeId, to, this.#nodeId, updates))
  }

  /**
   * Calls `run` periodically, starting at a random offset so that nodes started together do not all
   * work at the same moment.
   */
  #repeat(periodMs: number, run: () => void): void {
    this.#alarms.set(this.#random.next() * periodMs, () => {
      run()
      this.#alarms.repeat(periodMs, run)
    })
  }

  #onPause(latenessMs: number): void {
    this.#totals.pauses_total++
    this.#totals.pause_longest_ms = Math.max(this.#totals.pause_longest_ms, latenessMs)
    this.#awareness.timerLate(latenessMs)
  }

  #population(): number {
    return Math.max(this.#members.living + 1, this.#deps.directory?.size() ?? 0)
  }

  // Queries

  /**
   * Returns a node's state, or undefined if the node is unknown. This node itself is alive from
   * `start` to `stop`.
   */
  stateOf(nodeId: string): MemberState | undefined {
    if (nodeId !== this.#nodeId) return this.#members.get(nodeId)?.state
    return this.#phase === 'joining' ? undefined : this.#phase
  }

  /**
   * Calls `observer` for every later change of another member's state, until the returned function
   * is called.
   */
  observe(observer: (change: MembershipChange) => void): () => void {
    this.#observers.add(observer)
    return () => this.#observers.delete(observer)
  }

  /** Returns all members, starting with this node. */
  members(): MemberSummary[] {
    const own: MemberSummary = {
      node_id: this.#nodeId,
      state: this.#phase,
      incarnation: this.#incarnation,
      region: this.#deps.directory?.regionOf(this.#nodeId) ?? '',
      last_seen: this.#clock.wall(),
      staleness_seconds: 0,
      probe_failures: 0,
      suspicion_level: 0,
      suspected_by_count: 0,
      is_available: this.#phase === 'alive',
    }
    return [own, ...Array.from(this.#members.all(), (member) => this.#summarize(member))]
  }

  #summarize(member: Member): MemberSummary {
    const suspecters = member.suspicion?.suspecters.size ?? 0
    return {
      node_id: member.nodeId,
      state: member.state,
      incarnation: member.incarnation,
      region: this.#deps.directory?.regionOf(member.nodeId) ?? '',
      last_seen: member.lastSeenAt,
      staleness_seconds: (this.#clock.monotonic() - member.lastSeenMs) / 1000,
      probe_failures: member.probeFailures,
      suspicion_level: suspicionLevel(suspecters),
      suspected_by_count: suspecters,
      is_available: !isGone(member),
    }
  }

  explain(nodeId: string): MemberExplanation | undefined {
    const member = this.#members.get(nodeId)
    if (member === undefined) return undefined
    const { suspicion, suspicionAlarm } = member
    const suspecters = [...(suspicion?.suspecters ?? [])]
    return {
      ...this.#summarize(member),
      reason: member.why,
      linked: member.linked,
      instance_id: member.instanceId ?? null,
      suspected_by: suspecters.map(([by, { at }]) => ({ node_id: by, since: at })),
      verdict_in_seconds:
        suspicionAlarm === undefined || suspicion === undefined
          ? null
          : Math.max(0, (suspicionAlarm.deadlineMs - this.#clock.monotonic()) / 1000),
      events: [...this.#events].filter((event) => event.node_id === nodeId),
      probes: [...this.#probes].filter((probe) => probe.target_node === nodeId),
    }
  }

  /** Returns the most recent probes, oldest first. */
  probes(): readonly ProbeRecord[] {
    return [...this.#probes]
  }

  snapshot() {
    const { lifeguard, probeIntervalMs, probeTimeoutMs, suspicionAlpha } = this.#settings
    const counts = this.#members.snapshot()
    const probing = this.#probing.snapshot()
    const self = this.#phase === 'alive' ? 1 : 0
    const timeout = suspicionBoundsMs(this.#population(), probeIntervalMs, suspicionAlpha, 1)
    return {
      /**
       * Intervals and timeouts are in seconds. `suspicion_timeout` is the minimum for the current
       * size of the group.
       */
      membership_info: {
        node_id: this.#nodeId,
        incarnation: this.#incarnation,
        probe_interval: probeIntervalMs / 1000,
        probe_timeout: probeTimeoutMs / 1000,
        suspicion_timeout: timeout.minMs / 1000,
      },
      /** The counts include this node while it is running. */
      membership_counts: {
        total_nodes: this.#members.size + self,
        alive_nodes: counts.alive + self,
        suspect_nodes: counts.suspect,
        failed_nodes: counts.failed,
      },
      membership_stats: { ...this.#stats },
      probe_stats: { ...this.#probeStats },
      active_probes: probing.active_probes,
      recent_events: this.#events.length,
      probe_history_size: this.#probes.length,
      lifeguard,
      awareness: this.#awareness.snapshot(),
      members: counts,
      probing,
      broadcasts: this.#broadcasts.snapshot(),
      updates_heard: { ...this.#updatesHeard },
      messages: {
        ...this.#traffic,
        ...this.#dissemination.sent,
        corrections_sent_total: this.#correctionsSent,
      },
      ...this.#totals,
    }
  }
}

function isWithinBounds(event: MembershipEvent): boolean {
  const { event_id: id, node_id: about, source_node: source, reason, metadata } = event
  if (event.incarnation > INCARNATION_MAX) return false
  return (
    id.length + about.length + source.length + reason.length + metadata.text.length <=
    UPDATE_TEXT_MAX
  )
}
