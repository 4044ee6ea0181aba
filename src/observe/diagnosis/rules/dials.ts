/** Rules for nodes that should be linked but cannot establish a link. */

import type {
  Examination,
  NodeFacts,
  PeerDialFacts,
  PeerFacts,
  PeerSighting,
} from '../../../core/telemetry/index.ts'
import {
  addressStateOf,
  commands,
  DIAL_FAILURES,
  DIALED_AGAIN_SECONDS,
  faults,
  pair,
  rule,
  SETTLING_SECONDS,
  subjects,
  UNDER_WAY_SECONDS,
} from '../../../core/telemetry/index.ts'
import { DIAL_STATUS_TEXT } from '../../../core/wire/index.ts'
import { certificateProblemIn } from './certificates.ts'
import { isCredentialRefused } from './credentials.ts'
import { livedOn } from './lost-nodes.ts'
import { causesOfLinks, causesOfSolitude, effectsOfWay } from './reachability.ts'

/** The dial reasons of a candidate that is actively being retried. */
const DIALED: ReadonlySet<string> = new Set(['backing_off', 'dialing', 'awaiting_turn'])

interface FailedDials extends PeerSighting {
  readonly exam: Examination
  readonly dial: PeerDialFacts
}

/**
 * Returns the peers that a node repeatedly fails to dial. Another rule handles rejected
 * credentials.
 */
function failedDials(exam: Examination): FailedDials[] {
  return exam.nodes.flatMap((by) =>
    by.uptime_seconds < SETTLING_SECONDS
      ? []
      : by.peers.flatMap((peer) => {
          const { dial, linked, node_id: nodeId } = peer
          return linked ||
            dial === null ||
            dial.failures < DIAL_FAILURES ||
            !DIALED.has(dial.reason) ||
            isCredentialRefused(dial) ||
            exam.isDeparted(nodeId)
            ? []
            : [{ exam, by, peer, dial }]
        }),
  )
}

function isAlone({ peers }: NodeFacts): boolean {
  return !peers.some((peer) => peer.linked)
}

function lastError({ last_error }: PeerDialFacts): string {
  return last_error || 'no reason given'
}

/**
 * Returns whether the dial failed locally for lack of file descriptors, so that the network is not
 * to blame.
 */
function lacksDescriptors(dial: PeerDialFacts): boolean {
  return dial.failure?.code === 'no_descriptors'
}

function remedyOfFailure(by: NodeFacts, dial: PeerDialFacts): string | undefined {
  if (DIAL_STATUS_TEXT.read(dial.last_error) === 503)
    return `Something answers at ${dial.url}, but admits no connection. If it is the node, it is starting or stopping, cannot check the login, or has reached its connections_max. Run mpreg doctor with the http address of its monitoring service as --url. If it is a proxy, check the node behind it.`
  return lacksDescriptors(dial)
    ? `Node ${by.node_id} has no file descriptors left. Find out which program holds its connections (mpreg monitor clients), or raise the limit (ulimit -n).`
    : undefined
}

/** Reports a replica that has no credential for a configured peer, such as another cluster. */
export const seedNeedsCredential = rule({
  code: 'peer_refused',
  find: (exam: Examination) => unreachedSeeds(exam).filter(lacksCredential),
  severity: 'warning',
  node: ({ by }) => by.node_id,
  subject: ({ peer }) => peer.node_id,
  summary: ({ by, dial }) =>
    `Node ${by.node_id} has no credential for its configured peer ${dial.url}, which answers but is not a replica in its database.`,
  subjects: ({ by, dial, peer }) => [
    subjects.node(by.node_id),
    subjects.node(peer.node_id, dial.url),
  ],
  evidence: ({ by, dial }) => [
    `${by.node_id}: ${dial.failures} dials failed in a row, the last: ${lastError(dial)}`,
  ],
  remedy:
    'On the nodes of both sides, set peer_auth_token to one secret, and add that secret to peer_auth_tokens. Only the replicas of one cluster admit each other through their database.',
  command: ({ peer }) => commands.explainPeer(peer.node_id),
  // The node has never learned what that peer offers.
  causes: ({ by, peer }) => [
    ...causesOfSolitude(by),
    faults.catalogIncomplete(by.node_id),
    faults.nodeUnavailable(peer.node_id),
  ],
})

function unreachedSeeds(exam: Examination): FailedDials[] {
  return failedDials(exam).filter(
    ({ dial }) => dial.source === 'seed' && dial.successes_total === 0,
  )
}

function lacksCredential({ dial }: FailedDials): boolean {
  return dial.failure?.code === 'no_credential'
}

/** Reports a configured peer that has never been reached. */
export const seedUnreachable = rule({
  code: 'seed_unreachable',
  find: (exam: Examination) =>
    unreachedSeeds(exam)
      .filter((failed) => !lacksCredential(failed))
      .map((failed) => ({ ...failed, certificate: certificateProblemIn(failed.dial) })),
  severity: ({ by }) => (isAlone(by) ? 'critical' : 'warning'),
  node: ({ by }) => by.node_id,
  subject: ({ peer }) => peer.node_id,
  summary: ({ by, certificate, dial }) =>
    `Node ${by.node_id} has not reached its configured peer ${dial.url}${isAlone(by) ? ', and has no other link' : ''}${certificate === undefined ? '' : `: ${certificate.summary}`}.`,
  subjects: ({ by, dial, peer }) => [
    subjects.node(by.node_id),
    subjects.node(peer.node_id, dial.url),
  ],
  evidence: ({ by, dial }) => [
    `${by.node_id}: ${dial.failures} dials failed in a row, the last: ${lastError(dial)}`,
  ],
  remedy: ({ by, certificate, dial }) =>
    certificate?.remedy ??
    remedyOfFailure(by, dial) ??
    `Start the node at ${dial.url}, or correct the address in the setting peers (--peer) of ${by.node_id}.`,
  command: ({ peer }) => commands.explainPeer(peer.node_id),
  causes: ({ by }) => causesOfSolitude(by),
  effects: ({ by, certificate, dial, peer }) => [
    ...(lacksDescriptors(dial) ? [faults.limitReached(by.node_id)] : []),
    faults.nodeUnavailable(peer.node_id),
    ...(certificate === undefined ? [] : [faults.certificateInvalid(peer.node_id)]),
  ],
})

/** Reports two nodes that are both up but cannot establish a link. */
export const linkMissing = rule({
  code: 'link_missing',
  find: (exam: Examination) =>
    failedDials(exam)
      .filter((failed) => isPeerUp(failed) && wasDialedSince(failed))
      .map((failed) => ({ ...failed, certificate: certificateProblemIn(failed.dial) })),
  severity: 'warning',
  node: ({ by }) => by.node_id,
  subject: ({ by, peer }) => pair(by.node_id, peer.node_id),
  summary: ({ by, certificate, peer }) =>
    `Node ${by.node_id} cannot reach ${peer.node_id}, although that node is alive${certificate === undefined ? '' : `: ${certificate.summary}`}.`,
  subjects: ({ by, peer }) => [subjects.node(by.node_id), subjects.node(peer.node_id)],
  evidence: ({ by, dial }) => [
    `${by.node_id}: ${dial.failures} dials of ${dial.url} failed in a row, the last: ${lastError(dial)}`,
  ],
  remedy: ({ by, certificate, dial, peer }) =>
    certificate?.remedy ??
    remedyOfFailure(by, dial) ??
    `Make ${dial.url} reachable from ${by.node_id} (firewall, routing, name service), or let ${peer.node_id} advertise another address (advertised_urls).`,
  command: ({ peer }) => commands.explainPeer(peer.node_id),
  causes: ({ by, exam, peer }) => [
    faults.linkBroken(by.node_id, peer.node_id),
    ...causesOfLinks(exam, [by.node_id, peer.node_id]),
  ],
  effects: ({ by, certificate, exam, peer }) => [
    faults.nodeUnavailable(peer.node_id),
    faults.nodeUnavailable(by.node_id),
    ...effectsOfWay(exam, by.node_id, peer.node_id),
    ...(certificate === undefined ? [] : [faults.certificateInvalid(peer.node_id)]),
  ],
})

function isPeerUp(failed: FailedDials): boolean {
  const { exam, peer } = failed
  // No process listens at the address. A node that still considers the peer alive may not have
  // noticed its exit yet.
  if (addressStateOf(peer) === 'refused' && !hasLivedOn(failed)) return false
  return (
    exam.node(peer.node_id) !== undefined ||
    peer.liveness === 'alive' ||
    (peer.liveness !== 'failed' && livedOn(peer))
  )
}

/**
 * Returns whether the peer showed a sign of life after its link to this node broke, either to other
 * nodes or through its own report.
 */
function hasLivedOn({ by, exam, peer }: FailedDials): boolean {
  const brokeAt = peer.link?.last_disconnect_at
  if (brokeAt == null) return true
  const reportedAt = exam.node(peer.node_id)?.wall_clock ?? 0
  const seenAt = Math.max(peer.announced_at ?? 0, peer.last_seen_at ?? 0, reportedAt)
  return Math.min(seenAt, by.wall_clock) - brokeAt > UNDER_WAY_SECONDS
}

/**
 * Returns whether the peer was dialled after it came back up. If not, the failures date from its
 * downtime.
 */
function wasDialedSince({ by, dial, exam, peer }: FailedDials): boolean {
  const { last_at: dialedAt, reason } = dial
  const known = exam.node(peer.node_id)
  const upSince = Math.max(
    known === undefined ? 0 : by.wall_clock - known.uptime_seconds,
    peer.liveness === 'alive' ? (peer.liveness_since ?? 0) : 0,
  )
  // A dial in progress has not failed yet, so wait long enough that earlier dials must have failed.
  const pause = reason === 'dialing' ? DIALED_AGAIN_SECONDS : UNDER_WAY_SECONDS
  return dialedAt !== null && dialedAt > upSince + pause
}

/**
 * Reports a link that is silent although other nodes reach the peer. A network path that is cut in
 * only one direction looks the same.
 */
export const linkSilent = rule({
  code: 'link_missing',
  find: (exam: Examination) =>
    exam.nodes.flatMap((by) =>
      by.peers.flatMap((peer) =>
        peer.liveness === 'alive' &&
        peer.address === 'unanswered' &&
        (peer.linked || hasJustEnded(by, peer))
          ? [{ exam, by, peer }]
          : [],
      ),
    ),
  severity: 'warning',
  node: ({ by }) => by.node_id,
  subject: ({ by, peer }) => pair(by.node_id, peer.node_id),
  summary: ({ by, peer }) =>
    `Node ${by.node_id} cannot reach ${peer.node_id}, although that node is alive.`,
  subjects: ({ by, peer }) => [subjects.node(by.node_id), subjects.node(peer.node_id)],
  evidence: ({ by, peer }) => [
    `${by.node_id}: ${peer.node_id} answers other nodes only; its link ${peer.linked ? 'is open and silent' : 'was silent, and has ended'}, and nothing answers at its address`,
  ],
  remedy: ({ by, peer }) =>
    `Check the network between the machines of ${by.node_id} and ${peer.node_id}, in both directions: a cable, a switch, or a rule of a firewall.`,
  command: ({ peer }) => commands.explainPeer(peer.node_id),
  causes: ({ by, peer }) => [
    faults.linkBroken(by.node_id, peer.node_id),
    faults.waitingForPeers(by.node_id),
    faults.waitingForPeers(peer.node_id),
  ],
  effects: ({ by, exam, peer }) => [
    faults.nodeUnavailable(peer.node_id),
    faults.nodeUnavailable(by.node_id),
    ...effectsOfWay(exam, by.node_id, peer.node_id),
  ],
})

/** Returns whether the link closed so recently that new dials have not had time to fail. */
function hasJustEnded({ wall_clock: now }: NodeFacts, { link }: PeerFacts): boolean {
  return (
    link?.last_disconnect_why === 'closed' &&
    now - (link.last_disconnect_at ?? 0) < DIALED_AGAIN_SECONDS
  )
}
