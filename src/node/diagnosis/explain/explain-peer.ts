/**
 * Explains what this node knows about a peer: whether it is linked, dialled, alive and listed, why
 * or why not, and how that came about. The current state comes first, followed by past events from
 * oldest to newest.
 */

import type { ConnectionEvent, DialExplanation, LinkView } from '../../../cluster/fabric/index.ts'
import { isSameNodeUrl } from '../../../core/base/index.ts'
import {
  commands,
  duration,
  type Evidence,
  type ExplainedCandidate,
  type ExplainedReason,
  type Explanation,
  inOrderOfChoice,
  nearestName,
  plainError,
  reasonWords,
} from '../../../core/telemetry/index.ts'
import type { MembershipEventType } from '../../../core/wire/index.ts'
import type { PeerExplanation, RunningFabric } from '../../host/index.ts'
import { unfitCandidate } from '../../host/index.ts'
import { linkRefusalOf } from '../routes/link-refusal.ts'

/** The maximum number of events shown for one peer. The newest are kept. */
const EVENTS_SHOWN_MAX = 12

export function explainPeer(running: RunningFabric, nodeId: string): Explanation {
  const { fabric, host, nodeId: self } = running
  const known = fabric.explainPeer(nodeId)
  const isSelf = nodeId === self
  const isInCatalog = fabric.catalog.node(nodeId) !== undefined
  const { verdict, reason, since } =
    refusedVerdict(running, known) ?? peerVerdict(known, isSelf, isInCatalog)
  const isUnknown = verdict === 'unknown'
  const respelled = isUnknown
    ? knownIds(running).find((id) => id !== nodeId && isSameNodeUrl(id, nodeId))
    : undefined
  if (respelled !== undefined) return explainPeer(running, respelled)
  const next = verdict === 'linked' ? [] : ['mpreg doctor', commands.listPeers(self)]
  const refusals = [...host.refusals.of('peer', nodeId), ...host.refusals.of('dial', nodeId)]
  return {
    kind: 'peer',
    name: nodeId,
    verdict,
    reason,
    since,
    evidence: isSelf ? [] : [...present(running, known), ...past(running, known)],
    candidates: inOrderOfChoice([
      ...(known.link === undefined ? [] : linkCandidates(known.link)),
      ...(known.dialing === undefined ? [] : [dialCandidate(known.dialing)]),
      ...refusals.map(({ count, detail, first_at, kind, last_at, reason }) =>
        unfitCandidate(nodeId, reason, detail, { kind, count, first_at, last_at }),
      ),
      ...standing(known),
    ]),
    next,
    ...(isUnknown && unknownPeer(running, nodeId)),
  }
}

function linkCandidates(link: LinkView): ExplainedCandidate[] {
  const ways = [
    { direction: 'dialed', remote: link.dialed, text: 'this node opened it' },
    { direction: 'accepted', remote: link.accepted, text: 'the other node opened it' },
  ]
  return ways.flatMap(({ direction, remote, text }) => {
    if (remote === null) return []
    const facts = {
      round_trip_ms: link.round_trip_ms,
      frames_sent: link.frames_sent,
      sends_failed: link.sends_failed,
      breaker: link.breaker,
    }
    // Frames are sent over the dialed link if there is one.
    const chosen = direction === 'dialed' || link.dialed === null
    const reasons = [{ code: direction, text }]
    return { id: remote, cluster_id: link.cluster_id, qualifies: true, chosen, reasons, facts }
  })
}

function dialCandidate(dialing: DialExplanation): ExplainedCandidate {
  const { detail, reason } = dialing
  return {
    id: dialing.dial_url,
    cluster_id: dialing.cluster_id,
    qualifies: reason === 'linked' || reason === 'linked_by_peer',
    chosen: false,
    reasons: [{ code: reason, text: detail === '' ? reasonWords(reason) : detail }],
    facts: { ...dialing },
  }
}

/**
 * Returns what failure detection, the peer list and the link history say about the peer. The result
 * is empty if they have no information.
 */
function standing({
  hidden,
  membership,
  node_id: id,
  reconnects,
}: PeerExplanation): ExplainedCandidate[] {
  const reasons: ExplainedReason[] = []
  if (membership !== undefined) {
    reasons.push({
      code: membership.state,
      text: `failure detection: ${livenessText(membership)}`,
    })
  }
  if (hidden !== undefined) reasons.push({ code: hidden.reason, text: 'is not listed' })
  if (reconnects !== undefined) {
    const { established, lost } = reconnects
    reasons.push({
      code: 'reconnects',
      text: `linked ${established} times, lost ${lost} times`,
    })
  }
  if (reasons.length === 0) return []
  const qualifies = hidden === undefined
  return [{ id, cluster_id: null, qualifies, chosen: false, reasons, facts: { ...reconnects } }]
}

function knownIds({ fabric, nodeId: self }: RunningFabric): readonly string[] {
  const { catalog, membership, peers } = fabric
  const known = [
    self,
    ...catalog.nodes().map(({ node_id: id }) => id),
    ...membership.members().map(({ node_id: id }) => id),
  ]
  return [...new Set([...known, ...peers.views.listedIds()])].sort()
}

/** The maximum number of known nodes listed when the requested node is unknown. */
const NODES_NAMED_MAX = 20

/**
 * Explains an unknown id. Most likely the user misspelt the id or gave a node's name, which only
 * that node itself knows.
 */
function unknownPeer(running: RunningFabric, given: string): Pick<Explanation, 'reason' | 'next'> {
  const { host, nodeId: self } = running
  if (given === host.settings.name)
    return {
      reason: `it is the name of this node, whose id is ${self}`,
      next: [commands.explainPeer(self)],
    }
  const ids = knownIds(running)
  const nearest = ids.find((id) => id.endsWith(`//${given}`)) ?? nearestName(given, ids)
  const guess = nearest === undefined ? '. Name a node by its URL.' : `; did you mean '${nearest}'?`
  const more = ids.length > NODES_NAMED_MAX ? ` and ${ids.length - NODES_NAMED_MAX} more` : ''
  return {
    reason: `no node of this id is known here${guess} Known nodes: ${ids.slice(0, NODES_NAMED_MAX).join(', ')}${more}`,
    next: [nearest === undefined ? commands.listPeers(self) : commands.explainPeer(nearest)],
  }
}

/** A refusal shows that the peer has run since its goodbye or its crash. */
function refusedVerdict({ host }: RunningFabric, known: PeerExplanation) {
  const refusal = linkRefusalOf(host, known)
  if (refusal === undefined) return undefined
  const since = known.reconnects?.last_lost_at ?? null
  return { verdict: 'not_linked', reason: `it runs, but the link is refused: ${refusal}`, since }
}

function peerVerdict(
  { dialing, hidden, link, membership, reconnects }: PeerExplanation,
  isSelf: boolean,
  isInCatalog: boolean,
): Pick<Explanation, 'verdict' | 'reason' | 'since'> {
  const lost = reconnects?.last_lost_at ?? null
  const is = (verdict: string, reason: string, since: number | null = lost) => ({
    verdict,
    reason,
    since,
  })
  if (isSelf) return is('self', 'it is this node', null)
  const { state } = membership ?? {}
  const { reason: heard = '', since } = membership?.reason ?? {}
  if (hidden?.reason === 'departed' || state === 'left')
    return is('departed', 'it said goodbye', state === 'left' ? since : lost)
  if (state === 'failed')
    return is('vanished', `failure detection found it dead: ${reasonWords(heard)}`, since)
  if (membership?.state === 'suspect') return is('suspected', suspicionText(membership), since)
  if (link !== undefined) {
    const pause = link.breaker === 'closed' ? '' : ', and not used for a while after failures'
    return is('linked', `a link is open${pause}`, reconnects?.last_established_at ?? null)
  }
  if (hidden !== undefined) return is('hidden', `it is not listed: ${reasonWords(hidden.reason)}`)
  if (dialing !== undefined) {
    const detail = dialing.detail === '' ? '' : `; ${dialing.detail}`
    const why = reasonWords(dialing.reason)
    return is('not_linked', `it is not linked: ${why}${detail}`, dialing.since)
  }
  return isInCatalog
    ? is('not_linked', 'it is known, and a link is made when one is needed')
    : is('unknown', 'no node of this id is known here')
}

function suspicionText({
  reason: { reason },
  verdict_in_seconds: left,
}: NonNullable<PeerExplanation['membership']>): string {
  const end = left === null ? '' : `; found dead in ${left.toFixed(0)} s unless it objects`
  return `it is suspected to be dead: ${reasonWords(reason)}${end}`
}

/** Returns the peer's current state according to each component of the node. */
function present({ fabric, host }: RunningFabric, known: PeerExplanation): Evidence[] {
  const { dialing, hidden, membership, node_id: id } = known
  const isListed = fabric.peers.views.listedIds().includes(id)
  const listed = isListed ? 'listed' : undefined
  const texts: Readonly<Record<string, string | undefined>> = {
    link: linkText(known),
    dialling: dialing && dialText(dialing, host.env.clock.wall()),
    'failure detection': membership && livenessText(membership),
    'list of peers': hidden === undefined ? listed : `not listed: ${reasonWords(hidden.reason)}`,
  }
  return Object.entries(texts).flatMap(([what, text]) =>
    text === undefined ? [] : { what, at: null, text },
  )
}

function linkText({ link, reconnects }: PeerExplanation): string | undefined {
  const lost = reconnects?.lost === 0 ? 'never lost' : `lost ${times(reconnects?.lost ?? 0)}`
  const history = reconnects === undefined ? '' : `; made ${times(reconnects.established)}, ${lost}`
  if (link === undefined) return reconnects === undefined ? undefined : `none${history}`
  const roundTrip =
    link.round_trip_ms === null ? '' : `, round trip ${link.round_trip_ms.toFixed(1)} ms`
  const frames = `${link.frames_sent} frames sent, ${link.sends_failed} sends failed`
  const pause = link.breaker === 'closed' ? '' : ', not used for a while after failures'
  return `open, dialled by ${link.dialed === null ? 'that' : 'this'} node; ${frames}${roundTrip}${pause}${history}`
}

const STATES: Readonly<Record<string, string>> = { failed: 'dead', suspect: 'suspected' }

function livenessText({
  reason: { reason, source_node: source },
  state,
}: NonNullable<PeerExplanation['membership']>): string {
  return `${STATES[state] ?? state}: ${reasonWords(reason)}, first said by ${source}`
}

function dialText(
  { consecutive_failures: failures, detail, next_attempt_at: next, reason }: DialExplanation,
  now: number,
): string {
  const nextTry = next === null || next < now ? '' : `, the next try in ${duration(next - now)}`
  const inVain =
    failures === 0
      ? ''
      : `: ${failures} ${failures === 1 ? 'failure' : 'failures in a row'}${nextTry}`
  return `${reasonWords(reason)}${inVain}${detail === '' ? '' : `; ${detail}`}`
}

const MEMBER_EVENTS: Readonly<Record<MembershipEventType, string>> = {
  node_joined: 'joined',
  node_left: 'left',
  node_failed: 'found dead',
  node_recovered: 'recovered',
  node_suspected: 'suspected',
  node_confirmed: 'said that it lives',
}

const ALIVE: ReadonlySet<MembershipEventType> = new Set([
  'node_joined',
  'node_recovered',
  'node_confirmed',
])

/**
 * Returns past events, oldest first. For a suspected or failed node, the list starts when the node
 * was last healthy, because earlier events belong to an earlier fault.
 */
function past(running: RunningFabric, known: PeerExplanation): Evidence[] {
  const events = happened(running, known).sort((a, b) => (a.at ?? 0) - (b.at ?? 0))
  const isMissed = known.membership?.state === 'failed' || known.membership?.state === 'suspect'
  const wellAt = isMissed ? events.findLastIndex(({ isWell }) => isWell === true) : 0
  return events
    .slice(Math.max(0, wellAt))
    .slice(-EVENTS_SHOWN_MAX)
    .map(({ at, text, what }) => ({ what, at, text }))
}

interface Happened extends Evidence {
  /** True if the event shows that the node was alive. */
  readonly isWell?: boolean
}

/**
 * Collects link, membership and refusal events. Repeated refusals appear once, at the time of the
 * last one.
 */
function happened(
  { fabric, host: { refusals } }: RunningFabric,
  { dialing, membership, node_id: id }: PeerExplanation,
): Happened[] {
  const links = fabric.peers.events.recent().filter(({ node_url }) => node_url === id)
  const refused = [...refusals.of('peer', id), ...refusals.of('dial', id)]
  return [
    ...links.map(
      (event): Happened => ({
        what: 'link',
        at: event.timestamp,
        text: linkEventText(event),
        isWell: event.type === 'connection_established',
      }),
    ),
    ...(membership?.events ?? []).map(
      (event): Happened => ({
        what: 'failure detection',
        // An event that another node originated is timestamped by that node's clock, so the local
        // time is used where it is known.
        at:
          event.event_id === membership?.reason.event.event_id
            ? membership.reason.since
            : event.timestamp,
        text: `${MEMBER_EVENTS[event.event_type]}: ${reasonWords(event.reason)}`,
        isWell: ALIVE.has(event.event_type),
      }),
    ),
    ...refused.map(
      ({ count, detail, kind, last_at }): Happened =>
        kind === 'dial'
          ? // If there is a dial state, it already reports how the dial failed.
            {
              what: 'dialling',
              at: last_at,
              text: `a dial failed${dialing === undefined ? `: ${detail}` : ''}`,
            }
          : {
              what: 'link',
              at: last_at,
              text: `was not let in, ${times(count)} in all: ${detail}`,
            },
    ),
  ]
}

function linkEventText(event: ConnectionEvent): string {
  if (event.type === 'connection_established')
    return `linked, ${event.link === 'dialed' ? 'dialled by this node' : 'dialled by that node'}`
  if (event.type === 'instance_restarted') return 'another process answers for it'
  const { reason, why } = event
  const details = reason === '' || why === 'goodbye' ? '' : ` (${plainError(reason)})`
  return `link lost: ${reasonWords(why)}${details}`
}

function times(count: number): string {
  return count === 1 ? 'once' : `${count} times`
}
