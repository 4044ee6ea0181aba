/**
 * What a member has done and seen since it started, under the names that the Python implementation
 * gives to it.
 */
export class RaftCounts {
  elections_started = 0
  elections_won = 0
  elections_lost = 0
  /** Times that others asked for its vote. */
  votes_requested = 0
  votes_granted = 0
  /** As the leader: those that were answered. */
  append_entries_sent = 0
  append_entries_received = 0
  append_entries_success = 0
  append_entries_failure = 0
  /** Entries that it took from a leader. */
  log_entries_replicated = 0
  commands_applied = 0
  snapshots_created = 0
  snapshots_installed = 0
  /** Averages: each new value counts for a tenth. */
  average_election_duration_ms = 0
  average_log_replication_latency_ms = 0
  average_command_commit_latency_ms = 0

  sample(average: RaftAverage, ms: number): void {
    this[average] = 0.9 * this[average] + 0.1 * ms
  }
}

type RaftAverage = Extract<keyof RaftCounts, `average_${string}`>
