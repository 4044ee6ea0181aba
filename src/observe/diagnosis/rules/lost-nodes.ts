/**
 * Collects the reports about nodes that disappeared without a goodbye. Several rules use them as
 * evidence.
 */

import type {
  AddressState,
  LostFunctionFacts,
  PeerDialFacts,
  PeerFacts,
  UnreachableNode,
} from '../../../core/telemetry/index.ts'
import {
  addressStateOf,
  duration,
  type Examination,
  LINK_LOST_SECONDS,
  type PeerSighting,
  plainError,
  UNDER_WAY_SECONDS,
  VERDICT_SECONDS,
} from '../../../core/telemetry/index.ts'

export interface Loss {
  readonly node: string
  readonly cluster: string | undefined
  /** The nodes that lost it, each with what it knows about the lost node. */
  readonly sightings: readonly PeerSighting[]
  /** How long the node has been down and, below, since when (in Unix seconds). */
  readonly seconds: number
  readonly since: number
  /** How the node's address responds to the nodes that lost it, or undefined if not known yet. */
  readonly address: AddressState | undefined
  /** The address at which a node with the same name has appeared since. */
  readonly replacedBy: string | undefined
  readonly evidence: readonly string[]
  /** The resources that only this node had. Undefined until an observer suspects it. */
  readonly taken: Taken | undefined
}

export interface Taken {
  /** The lost functions, each with the total of refused calls across all reporting nodes. */
  readonly functions: readonly LostFunctionFacts[]
  readonly queues: readonly { readonly name: string; readonly cluster_id: string }[]
  readonly services: readonly string[]
}

const found = new WeakMap<Examination, readonly Loss[]>()

/** Returns the lost nodes. A node that responded is alive, whatever others report. */
export function lossesIn(exam: Examination): readonly Loss[] {
  const known = found.get(exam)
  if (known !== undefined) return known
  const losses = [...exam.sightings].flatMap(([nodeId, sightings]): Loss[] => {
    if (exam.node(nodeId) !== undefined || exam.isDeparted(nodeId)) return []
    if (sightings.some(({ peer }) => peer.linked && peer.liveness === 'alive')) return []
    if (sightings.some(({ peer }) => refusesLinks(peer))) return []
    const unanswered = exam.unreachable.find((node) => node.node_id === nodeId)
    const gone = sightings.filter((sighting) => isGone(sighting, unanswered))
    return gone.length === 0 ? [] : [lossOfNode(exam, nodeId, gone, unanswered)]
  })
  found.set(exam, losses)
  return losses
}

function lossOfNode(
  exam: Examination,
  node: string,
  gone: readonly PeerSighting[],
  unanswered: UnreachableNode | undefined,
): Loss {
  return {
    node,
    cluster: exam.clusterOf(node),
    sightings: gone,
    seconds: Math.max(...gone.map(goneSeconds)),
    since: Math.min(...gone.map((sighting) => sighting.by.wall_clock - goneSeconds(sighting))),
    address: addressOf(gone),
    replacedBy: gone.find(({ peer }) => peer.replaced)?.peer.replaced?.by,
    evidence: [
      ...gone.map(({ by, peer }) => `${by.node_id}: ${lossOf(peer, by.wall_clock).join(', ')}`),
      ...(unanswered === undefined ? [] : [`${unanswered.monitoring_url}: ${unanswered.error}`]),
    ],
    taken: resourcesLostWith(exam, gone),
  }
}

/**
 * Combines the observers' address states. A refused or accepted connection proves that the host is
 * up, so it takes precedence over no response, which may be a network fault.
 */
function addressOf(gone: readonly PeerSighting[]): AddressState | undefined {
  const states = new Set(gone.map(({ peer }) => addressStateOf(peer)))
  return (['refused', 'silent', 'unanswered'] as const).find((state) => states.has(state))
}

function resourcesLostWith(exam: Examination, gone: readonly PeerSighting[]): Taken | undefined {
  const reports = gone.flatMap(({ peer }) => peer.lost ?? [])
  if (reports.length === 0) return undefined
  const functions = new Map<string, number>()
  for (const { name, refused } of reports.flatMap((report) => report.functions))
    functions.set(name, (functions.get(name) ?? 0) + refused)
  const isOffered = (name: string): boolean =>
    exam.nodes.some((node) => node.functions.some((one) => one.name === name))
  const queues = new Map(
    reports.flatMap((report) =>
      report.queues.map((queue) => [`${queue.cluster_id}/${queue.name}`, queue] as const),
    ),
  )
  return {
    functions: [...functions]
      .filter(([name]) => !isOffered(name))
      .map(([name, refused]) => ({ name, refused })),
    queues: [...queues.values()],
    services: [...new Set(reports.flatMap((report) => report.services))],
  }
}

/**
 * Returns whether the peer itself closed its latest link because its settings forbid that link.
 * Failure detection then finds it dead, although it runs.
 */
export function refusesLinks({ link, linked }: PeerFacts): boolean {
  return !linked && link?.last_disconnect_reason === 'refused_by_federation'
}

/** A node that refuses its links was never a member, although failure detection has heard of it. */
export function canBeMissed(peer: PeerFacts): boolean {
  return peer.link === null ? peer.lost?.is_unannounced !== true : !refusesLinks(peer)
}

function isGone({ by, peer }: PeerSighting, unanswered: UnreachableNode | undefined): boolean {
  if (!canBeMissed(peer)) return false
  if (peer.liveness === 'failed') return !wasJustSeen(by.wall_clock, peer)
  // Failure detection takes longer when many nodes go silent at once. An unresponsive address is a
  // second sign of failure.
  if (peer.liveness === 'suspect' && peer.linked && addressStateOf(peer) === 'unanswered')
    return by.wall_clock - (peer.suspected_since ?? by.wall_clock) >= LINK_LOST_SECONDS
  if (
    peer.linked ||
    peer.liveness === 'alive' ||
    peer.link?.last_disconnect_why !== 'closed' ||
    livedOn(peer)
  )
    return false
  // The node's monitoring service does not respond either, so there is no need to wait longer.
  if (unanswered !== undefined && unanswered.reason !== 'bad_answer') return true
  return by.wall_clock - (peer.link.last_disconnect_at ?? by.wall_clock) >= LINK_LOST_SECONDS
}

/**
 * Returns whether the peer was heard from moments ago. Nodes that were cut off spread outdated
 * failure reports, which stand until the supposedly dead node refutes them.
 */
function wasJustSeen(now: number, { announced_at, last_seen_at }: PeerFacts): boolean {
  return now - Math.max(announced_at ?? 0, last_seen_at ?? 0) < UNDER_WAY_SECONDS
}

/** Returns whether the peer announced itself to other nodes after its link to this node broke. */
export function livedOn({ announced_at: at, link }: PeerFacts): boolean {
  return typeof at === 'number' && at - (link?.last_disconnect_at ?? at) > UNDER_WAY_SECONDS
}

/**
 * Returns the time since the link broke or failure detection missed the peer, whichever came first.
 * On a silent network the link stays open longer.
 */
function goneSeconds({ by, peer }: PeerSighting): number {
  const missedAt = peer.liveness === 'failed' ? peer.liveness_since : peer.suspected_since
  return by.wall_clock - Math.min(linkBrokeAt(peer) ?? by.wall_clock, missedAt ?? by.wall_clock)
}

/**
 * Returns when the link broke because of the node's loss. Returns null if a link is open, if it
 * closed with a goodbye, or if it broke long before failure detection declared the node dead.
 */
function linkBrokeAt({
  link,
  linked,
  liveness,
  liveness_since: foundDeadAt,
}: PeerFacts): number | null {
  const brokeAt = link?.last_disconnect_at ?? null
  if (linked || brokeAt === null || link?.last_disconnect_why !== 'closed') return null
  return liveness === 'failed' && foundDeadAt !== null && foundDeadAt - brokeAt > VERDICT_SECONDS
    ? null
    : brokeAt
}

/**
 * Describes how one node lost a peer, with a short phrase for each observation.
 * @param now The time on the observing node, in Unix seconds.
 */
export function lossOf(peer: PeerFacts, now: number): string[] {
  const { dial, link, liveness, liveness_since, linked, suspected_since: suspectedAt } = peer
  const brokeAt = linkBrokeAt(peer)
  const address = linked ? ADDRESSES[addressStateOf(peer) ?? ''] : undefined
  const began = Math.min(brokeAt ?? now, suspectedAt ?? now, liveness_since ?? now)
  // The dial failures may date from an earlier loss, if the peer has dialled this node since then.
  const isOfNow = dial !== null && (dial.last_at ?? now) >= began
  const parts: string[] = []
  if (liveness === 'failed')
    parts.push(`failure detection found it dead ${duration(now - (liveness_since ?? now))} ago`)
  else if (liveness === 'suspect' && linked && suspectedAt !== null)
    parts.push(`it has not answered for ${duration(now - suspectedAt)}`)
  if (brokeAt !== null) {
    const reason = link?.last_disconnect_reason
    const why = reason ? ` (${plainError(reason)})` : ''
    parts.push(`its link broke ${duration(now - brokeAt)} ago${why}`)
  }
  if (isOfNow && dial.failures > 0) parts.push(failedDials(dial))
  if (address !== undefined) parts.push(`its link is open and silent, and ${address}`)
  return parts
}

function failedDials({ failures, last_error: error }: PeerDialFacts): string {
  const dials = failures === 1 ? '1 dial' : `${failures} dials`
  return `${dials} failed since${error === '' ? '' : `: ${error}`}`
}

const ADDRESSES: Readonly<Record<string, string>> = {
  refused: 'nothing listens at its address',
  silent: 'a further connection was accepted and not answered',
  unanswered: 'nothing answers at its address',
}
