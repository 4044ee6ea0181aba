/**
 * Runs each probe from start to result (SWIM §3.1). The target is asked directly first. If it does
 * not answer in time, k other nodes are asked to probe it. If they also get no answer within
 * another timeout, the probe has failed. A relay that gets no answer reports this with a `nack`
 * (Lifeguard), which distinguishes a dead target from a requester that receives nothing. The same
 * class relays the probes of other nodes.
 */
import type { Env } from '../../../core/base/index.ts'
import type { MembershipAck, MembershipIndirectProbe } from '../../../core/wire/index.ts'
import type { AlarmHandle, Alarms } from './alarms.ts'
import type { Awareness } from './awareness.ts'
import { NACK_PART, PROBES_ACTIVE_MAX, RELAY_TIMEOUTS_MAX, RELAYS_ACTIVE_MAX } from './constants.ts'
import type { Dissemination } from './dissemination.ts'
import type { Members } from './members.ts'
import type { SwimLinks, SwimMessages } from './messages.ts'

/**
 * The result of a probe. `timeout` means that the target did not answer and no relay could be
 * asked. `failure` means that the link was lost and no relay could be asked.
 */
export type ProbeResult =
  'success' | 'failure' | 'timeout' | 'indirect_success' | 'indirect_failure'

/**
 * Why a probe was started. `round` means that the target was next in the probe order, and
 * `link_lost` means that its link ended without a goodbye.
 */
export type ProbeCause = 'round' | 'link_lost'

/** A finished probe, as kept for the operator. */
export interface ProbeRecord {
  readonly probe_id: string
  readonly target_node: string
  readonly cause: ProbeCause
  readonly result: ProbeResult
  /** When the probe started, in Unix seconds. */
  readonly started_at: number
  readonly duration_ms: number
  readonly relays_asked: number
  readonly nacks: number
  /**
   * True if this process was paused when the timeout fired, so the probe waited for one more
   * timeout.
   */
  readonly extended: boolean
}

export interface ProbingDeps {
  readonly env: Env
  readonly members: Members
  readonly links: SwimLinks
  readonly messages: SwimMessages
  readonly alarms: Alarms
  readonly awareness: Awareness
  /** Supplies the broadcasts that are piggybacked on every message. */
  readonly dissemination: Pick<Dissemination, 'updatesFor'>
  onResult(record: ProbeRecord): void
}

export interface ProbingOptions {
  readonly probeTimeoutMs: number
  readonly indirectProbes: number
  readonly lifeguard: boolean
  /** If a timer is later than this, the process was paused, and a missing answer proves nothing. */
  readonly pauseMs: number
}

interface Probe {
  readonly id: string
  readonly target: string
  readonly cause: ProbeCause
  readonly startedMs: number
  readonly startedAt: number
  /** The relays that were asked, or undefined while only the target has been asked. */
  relays: Set<string> | undefined
  readonly nackedBy: Set<string>
  extended: boolean
  alarm: AlarmHandle | undefined
}

interface Relay {
  readonly asker: string
  readonly askerProbeId: string
  readonly target: string
  alarm: AlarmHandle | undefined
}

export class Probing {
  readonly #deps: ProbingDeps
  readonly #options: ProbingOptions
  /** Distinguishes the probes of this process from those of an earlier one. */
  readonly #idPrefix: string
  #sequence = 0
  readonly #probes = new Map<string, Probe>()
  /** The same probes as in `#probes`, by target. Each target has at most one. */
  readonly #probeOf = new Map<string, Probe>()
  /** The probes relayed for other nodes, by the id under which this node sent them. */
  readonly #relays = new Map<string, Relay>()
  readonly #counts = {
    skipped_total: 0,
    extended_total: 0,
    relayed_total: 0,
    relays_refused_total: 0,
    nacks_sent_total: 0,
    nacks_received_total: 0,
    acks_unexpected_total: 0,
  }

  constructor(deps: ProbingDeps, options: ProbingOptions) {
    this.#deps = deps
    this.#options = options
    this.#idPrefix = deps.env.random.int(36 ** 6).toString(36)
  }

  /**
   * Starts a probe. Returns false if there is no link to the target, the target is already being
   * probed, or too many probes are running.
   */
  start(target: string): boolean {
    if (this.#probes.size >= PROBES_ACTIVE_MAX || this.#probeOf.has(target)) {
      this.#counts.skipped_total++
      return false
    }
    const probe = this.#open(target, 'round')
    if (!this.#sendProbe('direct', probe.id, target)) {
      this.#close(probe)
      return false
    }
    this.#wait(probe)
    return true
  }

  /**
   * Probes a target through relays after its link has ended, because only other nodes can still
   * reach it.
   */
  linkLost(target: string): void {
    const probe = this.#probeOf.get(target)
    if (probe === undefined) {
      if (this.#probes.size < PROBES_ACTIVE_MAX)
        this.#probeIndirectly(this.#open(target, 'link_lost'))
      else this.#counts.skipped_total++
    } else if (probe.relays === undefined) {
      this.#deps.alarms.cancel(probe.alarm)
      this.#probeIndirectly(probe)
    }
  }

  /** Cancels the probe of a target whose state has been learned by other means. */
  abandon(target: string): void {
    const probe = this.#probeOf.get(target)
    if (probe !== undefined) this.#close(probe)
  }

  /** Handles the answer to one of this node's own probes, or to a probe that it relayed. */
  onAck(from: string, ack: MembershipAck): void {
    const probe = this.#probes.get(ack.probe_id)
    const relay = this.#relays.get(ack.probe_id)
    if (probe !== undefined) this.#onProbeAck(probe, from, ack)
    else if (relay === undefined || from !== relay.target || ack.nack === true)
      this.#counts.acks_unexpected_total++
    else {
      this.#endRelay(ack.probe_id, relay)
      this.#deps.members.seen(relay.target, this.#deps.env.clock)
      this.#sendAck(relay)
    }
  }

  /** Probes a node on behalf of `from`, which got no answer from that node. */
  relay(from: string, ask: MembershipIndirectProbe): void {
    const target = ask.target_node
    const id = this.#nextId()
    const isFull = this.#relays.size >= RELAYS_ACTIVE_MAX
    // A node without `swim/1` must not be sent a probe.
    const isLinked = this.#deps.members.get(target)?.linked === true
    const relay: Relay = { asker: from, askerProbeId: ask.probe_id, target, alarm: undefined }
    if (isFull || !isLinked || !this.#sendProbe('relayed', id, target)) {
      if (isFull) this.#counts.relays_refused_total++
      this.#sendNack(relay)
      return
    }
    this.#counts.relayed_total++
    this.#armNack(id, relay, false)
    this.#relays.set(id, relay)
  }

  /** Drops all running probes. */
  clear(): void {
    for (const probe of this.#probes.values()) this.#close(probe)
    for (const [id, relay] of this.#relays) this.#endRelay(id, relay)
  }

  snapshot() {
    return {
      active_probes: this.#probes.size,
      active_relays: this.#relays.size,
      ...this.#counts,
    }
  }

  // This node's own probes

  #open(target: string, cause: ProbeCause): Probe {
    const { clock } = this.#deps.env
    const probe: Probe = {
      id: this.#nextId(),
      target,
      cause,
      startedMs: clock.monotonic(),
      startedAt: clock.wall(),
      relays: undefined,
      nackedBy: new Set(),
      extended: false,
      alarm: undefined,
    }
    this.#probes.set(probe.id, probe)
    this.#probeOf.set(target, probe)
    return probe
  }

  #close(probe: Probe): void {
    this.#deps.alarms.cancel(probe.alarm)
    this.#probes.delete(probe.id)
    this.#probeOf.delete(probe.target)
  }

  #wait(probe: Probe): void {
    const { alarms, awareness } = this.#deps
    probe.alarm = alarms.set(awareness.scaled(this.#options.probeTimeoutMs), (latenessMs) =>
      this.#onTimeout(probe, latenessMs),
    )
  }

  #onTimeout(probe: Probe, latenessMs: number): void {
    if (this.#wasPaused(latenessMs) && !probe.extended) {
      // This process was paused, so the answer may have arrived without being read yet.
      probe.extended = true
      this.#counts.extended_total++
      this.#wait(probe)
    } else if (probe.relays === undefined) this.#probeIndirectly(probe)
    else this.#finish(probe, 'indirect_failure')
  }

  #probeIndirectly(probe: Probe): void {
    const { dissemination, links, messages } = this.#deps
    const asked = new Set<string>()
    for (const relay of this.#relaysFor(probe.target)) {
      const updates = dissemination.updatesFor(relay)
      if (links.send(relay, messages.indirectProbe(probe.id, relay, probe.target, updates)))
        asked.add(relay)
    }
    if (asked.size === 0) {
      this.#finish(probe, probe.cause === 'link_lost' ? 'failure' : 'timeout')
      return
    }
    probe.relays = asked
    this.#wait(probe)
  }

  /** Returns live neighbours that could probe `target`. */
  #relaysFor(target: string): string[] {
    const { env, links, members } = this.#deps
    const count = this.#options.indirectProbes
    // Sample more than needed, because some of them may be suspects themselves.
    return env.random
      .sample(links.targets(), 2 * count + 2)
      .filter((id) => id !== target && (members.get(id)?.state ?? 'alive') === 'alive')
      .slice(0, count)
  }

  #onProbeAck(probe: Probe, from: string, ack: MembershipAck): void {
    const isRelay = probe.relays?.has(from) === true
    const isTarget = from === probe.target
    if (ack.nack === true && isRelay) {
      this.#counts.nacks_received_total++
      probe.nackedBy.add(from)
    } else if (ack.nack !== true && ack.source_node === probe.target && (isTarget || isRelay)) {
      this.#deps.members.seen(probe.target, this.#deps.env.clock)
      this.#finish(probe, isTarget ? 'success' : 'indirect_success')
    } else this.#counts.acks_unexpected_total++
  }

  #finish(probe: Probe, result: ProbeResult): void {
    this.#close(probe)
    this.#deps.onResult({
      probe_id: probe.id,
      target_node: probe.target,
      cause: probe.cause,
      result,
      started_at: probe.startedAt,
      duration_ms: this.#deps.env.clock.monotonic() - probe.startedMs,
      relays_asked: probe.relays?.size ?? 0,
      nacks: probe.nackedBy.size,
      extended: probe.extended,
    })
  }

  // Probes relayed for other nodes

  #endRelay(id: string, relay: Relay): void {
    this.#deps.alarms.cancel(relay.alarm)
    this.#relays.delete(id)
  }

  /**
   * Schedules a nack for the case that the target does not answer. An answer that arrives after the
   * nack is still forwarded.
   */
  #armNack(id: string, relay: Relay, isExtended: boolean): void {
    const { alarms } = this.#deps
    const { probeTimeoutMs } = this.#options
    relay.alarm = alarms.set(NACK_PART * probeTimeoutMs, (latenessMs) => {
      if (this.#wasPaused(latenessMs) && !isExtended) {
        this.#armNack(id, relay, true)
        return
      }
      this.#sendNack(relay)
      relay.alarm = alarms.set((RELAY_TIMEOUTS_MAX - NACK_PART) * probeTimeoutMs, () =>
        this.#relays.delete(id),
      )
    })
  }

  #sendNack({ asker, askerProbeId }: Relay): void {
    if (!this.#options.lifeguard) return
    const { dissemination, links, messages } = this.#deps
    this.#counts.nacks_sent_total++
    links.send(asker, messages.nack(askerProbeId, asker, dissemination.updatesFor(asker)))
  }

  #sendAck({ asker, askerProbeId, target }: Relay): void {
    const { dissemination, links, messages } = this.#deps
    links.send(asker, messages.ack(askerProbeId, asker, target, dissemination.updatesFor(asker)))
  }

  #sendProbe(kind: 'direct' | 'relayed', id: string, target: string): boolean {
    const { dissemination, links, messages } = this.#deps
    return links.send(target, messages.probe(kind, id, target, dissemination.updatesFor(target)))
  }

  #wasPaused(latenessMs: number): boolean {
    return this.#options.lifeguard && latenessMs > this.#options.pauseMs
  }

  #nextId(): string {
    return `${this.#idPrefix}-${(this.#sequence++).toString(36)}`
  }
}
