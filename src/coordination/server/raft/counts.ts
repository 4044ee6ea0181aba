/** A member's counters since it started, under the names that the Python implementation uses. */
export class RaftCounts {
  elections_started = 0
  elections_won = 0
  elections_lost = 0
  /** The number of times that other members requested this member's vote. */
  votes_requested = 0
  votes_granted = 0
  /** The number of requests sent as leader that were answered. */
  append_entries_sent = 0
  append_entries_received = 0
  append_entries_success = 0
  append_entries_failure = 0
  /** The number of entries received from a leader. */
  log_entries_replicated = 0
  commands_applied = 0
  snapshots_created = 0
  snapshots_installed = 0
  /** Exponential moving averages, in which each new sample has a weight of one tenth. */
  average_election_duration_ms = 0
  average_log_replication_latency_ms = 0
  average_command_commit_latency_ms = 0

  sample(average: RaftAverage, ms: number): void {
    this[average] = 0.9 * this[average] + 0.1 * ms
  }
}

type RaftAverage = Extract<keyof RaftCounts, `average_${string}`>
