/** What a node knows of sends to several clusters before it has loaded their code. */

export const VOTE_TOPICS = 'mpreg.queue.consensus.'

export const NO_DISPATCHES = {
  delivered: 0,
  no_target_clusters: 0,
  consensus_failed: 0,
  consensus_timeout: 0,
  byzantine_faults_detected: 0,
  delivery_failed: 0,
  dependency_failed: 0,
  dependency_timeout: 0,
  too_many_dispatches: 0,
  stopping: 0,
}
