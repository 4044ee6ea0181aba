/**
 * The timing of a group with Python members. It matches the Python implementation's, so that
 * neither implementation wins every election or abandons a leader that the other still follows.
 */
import type { Timing } from './timing.ts'

/** The timing options, with the names that the Python implementation uses. */
export interface RaftTimes {
  /**
   * The range of the election timeout, after which a follower that hears from no leader starts an
   * election. Defaults to 0.15 to 0.3. Larger groups wait longer.
   */
  readonly electionTimeoutMinSeconds: number
  readonly electionTimeoutMaxSeconds: number
  /** The interval between the heartbeats of an idle leader. Defaults to 0.025. */
  readonly heartbeatIntervalSeconds: number
  /**
   * How long a leader waits for an answer. Defaults to 0.1. It waits longer for a request with many
   * entries.
   */
  readonly rpcTimeoutSeconds: number
  /** The maximum number of entries in one message. Defaults to 100. */
  readonly maxLogEntriesPerRequest: number
}

export const RAFT_TIMES: RaftTimes = {
  electionTimeoutMinSeconds: 0.15,
  electionTimeoutMaxSeconds: 0.3,
  heartbeatIntervalSeconds: 0.025,
  rpcTimeoutSeconds: 0.1,
  maxLogEntriesPerRequest: 100,
}

/** The number of snapshot bytes sent in one message. */
const SNAPSHOT_PART = 8192

export function mixedTiming(members: number, id: string, times: RaftTimes): Timing {
  const max = 1000 * times.electionTimeoutMaxSeconds
  const min = 1000 * times.electionTimeoutMinSeconds
  const heartbeat = 1000 * times.heartbeatIntervalSeconds
  const rpc = 1000 * times.rpcTimeoutSeconds
  const entriesMax = times.maxLogEntriesPerRequest
  const window = electionWindow(members, min, max, heartbeat)
  const others = Math.max(members - 1, 1)
  const spread = Math.max(1, Math.sqrt(others))
  const patience = Math.max(
    min,
    rpc,
    heartbeat * Math.max(6, 3 * spread),
    rpc * Math.max(3, 1.75 * spread),
    max * Math.max(1.2, 0.75 * spread),
  )
  const resign = Math.min(4 * max, patience)
  const answer = Math.max(rpc, 2 * heartbeat)
  return {
    heartbeatMs: heartbeat,
    entriesMax,
    inflightMax: 1,
    snapshotPartMax: SNAPSHOT_PART,
    electionMinMs: window.min,
    electionMaxMs: window.max,
    biasMs: (0.5 * (window.max - window.min) * (codePointSum(id) % 1000)) / 1000,
    liveLeaderMs: 0,
    voteTimeoutMs: 2 * max,
    backOffMs: (failures) => min * backOff(failures),
    answerTimeoutMs(entries) {
      if (entries === 0) return answer
      const factor = Math.min(
        3,
        Math.max(1 + entries / Math.max(1, entriesMax / 4), Math.sqrt(members) / 2),
      )
      return Math.min(answer * factor, 2.5 * max)
    },
    quorumTimeoutMs: (ledMs) =>
      ledMs < Math.max(resign, max) ? Math.min(6 * max, 1.5 * resign) : resign,
  }
}

/**
 * Returns the back-off factor. It grows by 1.5 times with each of the first failures, and doubles
 * with later ones.
 */
function backOff(failures: number): number {
  if (failures === 0) return 0
  return failures < 5 ? Math.min(4, 1.5 ** failures) : Math.min(16, 4 * 2 ** (failures - 4))
}

/** Returns the range of the election timeout. All times are in milliseconds. */
function electionWindow(
  members: number,
  electionMin: number,
  electionMax: number,
  heartbeat: number,
): { min: number; max: number } {
  const min = Math.max(electionMin, 4 * heartbeat)
  const max = Math.max(electionMax, min + 10)
  if (members <= 3) return { min, max }
  const scale = Math.sqrt(members / 3)
  const low = min * scale
  const span = Math.max((max - min) * scale, (heartbeat * members) / 2)
  const high = Math.min(low + span, Math.max(4 * max, 2 * heartbeat * members))
  return { min: low, max: high > low ? high : low + 10 }
}

function codePointSum(text: string): number {
  let sum = 0
  for (const character of text) sum += character.codePointAt(0) ?? 0
  return sum
}
