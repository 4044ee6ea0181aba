/**
 * Short descriptions of a node's problems, for lists. Other kinds of problem are shown by their
 * code.
 */
const WORDS: Readonly<Record<string, string>> = {
  audit_unwritten: 'cannot write its audit log',
  clock_skewed: 'its clock is wrong',
  coordination_member_away: 'unreachable in its group',
  cpu_starved: 'starved of CPU time',
  event_loop_delayed: 'its event loop is blocked',
  event_loop_stalled: 'its event loop was blocked',
  function_failing: 'a function fails',
  ledger_unwritten: 'cannot write its ledger',
  link_flapping: 'its links keep breaking',
  link_missing: 'others cannot reach it',
  log_lost: 'its log is lost',
  memory_short: 'nearly out of memory',
  monitoring_unreachable: 'its monitoring does not answer',
  node_restarting: 'restarts again and again',
  peer_refused: 'others refuse it',
  peer_vanished: 'gone',
  process_failing: 'keeps failing',
  process_stuck: 'does not respond',
  reload_failed: 'its last reload stopped',
  replicas_apart: 'cannot reach other replicas',
  resource_growing: 'may have a leak',
  seed_unreachable: 'cannot reach its peers',
  slow_consumer: 'a reader does not keep up',
  storage_damaged: 'its storage is damaged',
  storage_full: 'its disk is full',
  storage_unavailable: 'cannot use its database',
  url_shared: 'another node uses its URL',
}

export function troubleWords(code: string): string {
  return WORDS[code] ?? code.replaceAll('_', ' ')
}
