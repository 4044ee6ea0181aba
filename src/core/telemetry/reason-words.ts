import { decisionWords } from './doctor/refusal-reasons.ts'

/**
 * The human-readable text for each stable reason code. Each text continues a sentence after a
 * colon.
 */
const WORDS: Readonly<Record<string, string>> = {
  // failure detection
  startup: 'it started',
  shutdown: 'it was shut down',
  probe_failure: 'it did not answer a probe',
  probe_success: 'it answers probes',
  suspicion_timeout: 'it gave no sign of life in time',
  suspicion_consensus: 'several nodes have no sign of life of it',
  refutation: 'it contradicted that it was dead',
  link_established: 'a link to it was made',
  link_lost: 'its link broke without a goodbye, and nobody reaches it',
  restart: 'a new process answers for it',
  goodbye: 'it said goodbye',
  neighbour_view: 'a new neighbour had found it dead',
  judged: 'its links and reports show it',
  vouched: 'this node had a sign of life of it',
  // why a link closed
  closed: 'it ended without a goodbye',
  restarted: 'its node started again',
  stopping: 'this node stopped',
  dropped: 'this node closed it',
  // the peer list
  departed: 'it said goodbye',
  membership_failed: 'failure detection found it dead',
  membership_left: 'it said goodbye',
  other_cluster: 'it belongs to another cluster',
  disconnected: 'it has had no link for too long',
  silent: 'it has reported nothing for too long',
  // dialling
  own_node: 'it is this node',
  foreign_cluster: 'it belongs to another cluster',
  linked_by_peer: 'linked by the other node',
  dialing: 'a dial is under way',
  backing_off: 'it is dialled again after a pause',
  refused: 'the link is refused',
  awaiting_turn: 'others are dialled before it',
  enough_links: 'this node has enough links',
  lost: 'it is gone, and dialled now and then',
  // routes to clusters
  fallback_neighbor: 'no way is known, and a neighbour is asked that may know one',
  no_target_cluster: 'no cluster was named',
  already_local: 'it is the cluster of this node',
  loop_detected: 'each way leads back through a cluster that the message has been to',
  hop_budget_exhausted: 'each way takes too many hops',
  no_fabric_path: 'no way is known',
  path_mismatch: 'the known way does not begin here',
  no_peer_for_next_hop: 'no link leads to the next cluster on the way',
}

/** Removes the class name prefix from an error line. */
export function plainError(line: string): string {
  return line.replace(/^\w*Error: /, '')
}

/**
 * Returns the text for a reason code. Unknown codes from other releases are shown with spaces
 * instead of underscores.
 */
export function reasonWords(code: string): string {
  if (Object.hasOwn(WORDS, code)) return WORDS[code] as string
  return decisionWords({ reason: code, node: '' })?.cause ?? code.replaceAll('_', ' ')
}
