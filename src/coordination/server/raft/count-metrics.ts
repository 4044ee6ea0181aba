/**
 * Exposes the counters of any Raft group's member as metrics, under the names that the Python
 * implementation uses.
 */
import { counter, gauge, type Metric, metricTable } from '../../../core/telemetry/index.ts'
import type { RaftCounts } from './counts.ts'

const COUNTERS = {
  elections_started: 'Elections that this member began.',
  elections_won: 'Elections that this member won.',
  elections_lost: 'Elections that this member began and did not win.',
  votes_requested: 'Vote requests that this member received.',
  votes_granted: 'Votes that this member granted.',
  append_entries_sent: 'Messages with entries, or heartbeats, that followers answered.',
  append_entries_received: 'Messages with entries, or heartbeats, from leaders.',
  append_entries_success: 'Received AppendEntries messages that matched the log.',
  append_entries_failure: 'Received AppendEntries messages that were rejected.',
  log_entries_replicated: 'Log entries received from leaders.',
  commands_applied: 'Entries with commands that this member has applied.',
  snapshots_created: 'Snapshots that this member has written.',
  snapshots_installed: 'Snapshots received from leaders.',
} as const satisfies Partial<Record<keyof RaftCounts, string>>

const AVERAGES = {
  average_election_duration_ms: 'Mean duration of the elections that this member won.',
  average_log_replication_latency_ms: 'Mean time until a follower had stored entries.',
  average_command_commit_latency_ms: 'Mean time until a majority had stored a command.',
} as const satisfies Partial<Record<keyof RaftCounts, string>>

/** @param prefix The prefix of the metric names. */
export function countMetrics<Source>(
  prefix: string,
  read: (source: Source) => Omit<RaftCounts, 'sample'> | undefined,
): readonly Metric<Source>[] {
  const rows = <Member extends string>(helps: Readonly<Record<Member, string>>) =>
    Object.fromEntries(
      Object.entries<string>(helps).map(([member, help]) => [
        prefix + member,
        [help, member as Member] as const,
      ]),
    )
  return [
    ...metricTable(counter, read, rows(COUNTERS)),
    ...metricTable(gauge, read, rows(AVERAGES)),
  ]
}
