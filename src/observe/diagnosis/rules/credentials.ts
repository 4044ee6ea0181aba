/**
 * Rules for nodes that a peer refuses to admit. Both nodes are up, and restarting either does not
 * help.
 */

import type { PeerDialFacts } from '../../../core/telemetry/index.ts'
import {
  ASKED_TIMES,
  commands,
  type Examination,
  faults,
  refusalLine,
  rule,
  subjects,
} from '../../../core/telemetry/index.ts'
import { causesOfRefusal } from './reachability.ts'

/** Reports a rejected credential from the viewpoint of the rejected node. */
export const credentialRefused = rule({
  code: 'peer_refused',
  find: ({ nodes }: Examination) =>
    nodes.flatMap((by) =>
      by.peers.flatMap(({ dial, linked, node_id: peer }) =>
        linked || dial === null || !isCredentialRefused(dial)
          ? []
          : [{ by, dial, peer, isAlone: !by.peers.some((other) => other.linked) }],
      ),
    ),
  severity: ({ isAlone }) => (isAlone ? 'critical' : 'warning'),
  node: ({ by }) => by.node_id,
  summary: ({ by, isAlone, peer }) =>
    `Node ${peer} rejects the credential of node ${by.node_id}${isAlone ? ', which has no other link' : ''}.`,
  subjects: ({ by, peer }) => [subjects.node(peer), subjects.node(by.node_id)],
  evidence: ({ by, dial }) => [
    `${by.node_id}: ${dial.failures} dials of ${dial.url} failed in a row, the last: ${dial.last_error}`,
  ],
  remedy: ({ by, peer }) => remedyFor(by.node_id, peer),
  command: ({ peer }) => commands.explainPeer(peer),
  causes: ({ by, peer }) => causesOfRefusal(by, peer),
  effects: ({ by, peer }) =>
    causesOfRefusal(by, peer).some(({ fault }) => fault === 'kept-out')
      ? []
      : [faults.nodeUnavailable(peer)],
})

function remedyFor(node: string, peer: string): string {
  return `Set peer_auth_token or peer_api_key of ${node} to one that ${peer} has in peer_auth_tokens or peer_api_keys (without any of these: in auth_tokens or api_keys).`
}

export function isCredentialRefused(dial: PeerDialFacts): boolean {
  return dial.failure?.code === 'credential'
}

/**
 * Reports a rejected credential from the viewpoint of the rejecting node. Clients with a wrong
 * token do not match, because only nodes identify themselves.
 */
export const nodeRefused = rule({
  code: 'peer_refused',
  find: (exam: Examination) =>
    exam.refusals('connection').flatMap((refused) => {
      const { name, node } = refused.refusal.particulars ?? {}
      if (node === undefined || refused.refusal.count < ASKED_TIMES) return []
      const isIn = exam.sightings.get(node)?.some(({ peer }) => peer.linked) === true
      return isIn ? [] : [{ ...refused, node, called: name === undefined ? '' : ` ('${name}')` }]
    }),
  severity: 'warning',
  summary: ({ by, called, node, refusal }) =>
    `Node ${by.node_id} rejects the credential of node ${node}${called}, which connects from ${refusal.subject}.`,
  subjects: ({ by, node }) => [subjects.node(by.node_id), subjects.node(node)],
  evidence: (refused) => [refusalLine(refused)],
  remedy: ({ by, node }) =>
    `${remedyFor(node, by.node_id)} If that node is not yours, find out who runs it.`,
  command: ({ node }) => commands.explainPeer(node),
  since: ({ refusal }) => refusal.first_at,
  // The node is running, but nothing that it offers is reachable.
  causes: ({ by, node }) => [faults.nodeUnavailable(node), ...causesOfRefusal(by, node)],
})

/**
 * A Python node can be dialled, but it sends its calls over its own link, for which it has no
 * credential. It does not identify itself either, so the rule matches by address.
 */
export const pythonNodeRefused = rule({
  code: 'peer_refused',
  find: (exam: Examination) =>
    exam.refusals('connection').flatMap((refused) => {
      const { count, reason, subject: address } = refused.refusal
      const isNamed = refused.refusal.particulars?.node !== undefined
      if (reason !== 'credential_missing' || count < ASKED_TIMES || isNamed) return []
      return refused.by.peers
        .filter(({ link }) => link?.is_python === true && link.direction === 'dialed')
        .filter(({ node_id }) => mayBeAt(node_id, address))
        .map(({ node_id: node }) => ({ ...refused, node }))
    }),
  severity: 'warning',
  summary: ({ by, node }) =>
    `Node ${by.node_id} demands a credential that the Python node ${node} cannot show, so calls from that node time out.`,
  subjects: ({ by, node }) => [subjects.node(by.node_id), subjects.node(node)],
  evidence: (refused) => [refusalLine(refused)],
  remedy: ({ by }) =>
    `Connect the Python programs that make calls to ${by.node_id} directly, with auth_token, or add "nodes" to its anonymous_access on a trusted network. The functions of the Python node can still be called.`,
  command: ({ node }) => commands.explainPeer(node),
  since: ({ refusal }) => refusal.first_at,
})

/** Returns whether a node may be at this address. A host name could resolve to any address. */
function mayBeAt(nodeId: string, address: string): boolean {
  const host = URL.parse(nodeId)?.hostname.replace(/^\[|\]$/g, '') ?? ''
  const isAddress = /^[\d.]+$|:/.test(host)
  return !isAddress || address === host || address === `::ffff:${host}`
}
