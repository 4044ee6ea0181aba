/**
 * Nodes that are gone without a goodbye, as those that miss them report it: the evidence of several
 * rules.
 */

import { plainError } from '../../reason-words.ts'
import { duration, type Examination, type Sighting } from '../examination.ts'
import { addressStateOf } from '../facts/address-state.ts'
import type {
  AddressState,
  LostFunctionFacts,
  PeerDialFacts,
  PeerFacts,
  UnreachableNode,
} from '../facts/node-facts.ts'
import { LINK_LOST_SECONDS, UNDER_WAY_SECONDS, VERDICT_SECONDS } from '../thresholds.ts'

export interface Loss {
  readonly node: string
  readonly cluster: string | undefined
  /** The nodes that miss it, each with what it knows of it. */
  readonly sightings: readonly Sighting[]
  /** How long it has been gone, s, and since when, Unix seconds. */
  readonly seconds: number
  readonly since: number
  /** How its address answers those who miss it; undefined: not known yet. */
  readonly address: AddressState | undefined
  readonly evidence: readonly string[]
  /** What only it had; undefined: those that miss it are of a release that does not report it. */
  readonly taken: Taken | undefined
}

export interface Taken {
  /** With the calls that all who report it have refused. */
  readonly functions: readonly LostFunctionFacts[]
  readonly queues: readonly { readonly name: string; readonly cluster_id: string }[]
  readonly services: readonly string[]
}

const found = new WeakMap<Examination, readonly Loss[]>()

/** A node that answered is alive, whatever others report. */
export function lossesIn(exam: Examination): readonly Loss[] {
  const known = found.get(exam)
  if (known !== undefined) return known
  const losses = [...exam.sightings].flatMap(([nodeId, sightings]): Loss[] => {
    if (exam.node(nodeId) !== undefined || exam.isDeparted(nodeId)) return []
    if (sightings.some(({ peer }) => peer.linked && peer.liveness === 'alive')) return []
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
  gone: readonly Sighting[],
  unanswered: UnreachableNode | undefined,
): Loss {
  return {
    node,
    cluster: exam.clusterOf(node),
    sightings: gone,
    seconds: Math.max(...gone.map(goneSeconds)),
    since: Math.min(...gone.map((sighting) => sighting.by.wall_clock - goneSeconds(sighting))),
    address: addressOf(gone),
    evidence: [
      ...gone.map(({ by, peer }) => `${by.node_id}: ${lossOf(peer, by.wall_clock).join(', ')}`),
      ...(unanswered === undefined ? [] : [`${unanswered.monitoring_url}: ${unanswered.error}`]),
    ],
    taken: takenBy(exam, gone),
  }
}

/**
 * A refusal and a silence are each the word of its machine; that nothing answers may be the fault
 * of the way there.
 */
function addressOf(gone: readonly Sighting[]): AddressState | undefined {
  const states = new Set(gone.map(({ peer }) => addressStateOf(peer)))
  return (['refused', 'silent', 'unanswered'] as const).find((state) => states.has(state))
}

function takenBy(exam: Examination, gone: readonly Sighting[]): Taken | undefined {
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

function isGone({ by, peer }: Sighting, unanswered: UnreachableNode | undefined): boolean {
  if (peer.liveness === 'failed') return !wasJustSeen(by.wall_clock, peer)
  // A verdict takes longer where many are silent at once. That nothing answers at its address is a
  // second sign.
  if (peer.liveness === 'suspect' && peer.linked && addressStateOf(peer) === 'unanswered')
    return by.wall_clock - (peer.suspected_since ?? by.wall_clock) >= LINK_LOST_SECONDS
  if (
    peer.linked ||
    peer.liveness === 'alive' ||
    peer.link?.last_disconnect_why !== 'closed' ||
    livedOn(peer)
  )
    return false
  // Nothing listens where it was: there is nothing to wait for.
  if (unanswered !== undefined && unanswered.reason !== 'bad_answer') return true
  return by.wall_clock - (peer.link.last_disconnect_at ?? by.wall_clock) >= LINK_LOST_SECONDS
}

/**
 * Nodes that were cut off spread what they missed meanwhile: that holds until the node that is said
 * to be dead contradicts it.
 */
function wasJustSeen(now: number, { announced_at, last_seen_at }: PeerFacts): boolean {
  return now - Math.max(announced_at ?? 0, last_seen_at ?? 0) < UNDER_WAY_SECONDS
}

/** Others had a sign of life of it after its link to this node broke. */
export function livedOn({ announced_at: at, link }: PeerFacts): boolean {
  return typeof at === 'number' && at - (link?.last_disconnect_at ?? at) > UNDER_WAY_SECONDS
}

/**
 * Since its link broke, or since it was found dead: where the network is silent, the link stays
 * open for longer.
 */
function goneSeconds({ by, peer }: Sighting): number {
  const missedAt = peer.liveness === 'failed' ? peer.liveness_since : peer.suspected_since
  return by.wall_clock - Math.min(linkBrokeAt(peer) ?? by.wall_clock, missedAt ?? by.wall_clock)
}

/**
 * When the link went with the node: not while one is open, not with a goodbye, and not long before
 * failure detection found it dead.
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
 * How one node came to miss another, a few words for each thing it noticed.
 * @param now of that node's clock, Unix seconds
 */
export function lossOf(peer: PeerFacts, now: number): string[] {
  const { dial, link, liveness, liveness_since, linked, suspected_since: suspectedAt } = peer
  const brokeAt = linkBrokeAt(peer)
  const address = linked ? ADDRESSES[addressStateOf(peer) ?? ''] : undefined
  const began = Math.min(brokeAt ?? now, suspectedAt ?? now, liveness_since ?? now)
  // Of an earlier loss of the node, if it has dialled this one since.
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
