/**
 * What a node reported about itself shortly before it vanished often explains why it did. Nodes
 * that had queried it keep its last answer, and add that to the problem which reports its loss.
 */
import { aged, duration, type Finding } from '../../../core/telemetry/index.ts'

/** The latest answer of a node. */
export interface HeardAnswer {
  /** When the answer was received, in Unix seconds. */
  readonly at: number
  readonly findings: readonly Finding[]
}

/** The conditions that can end a process or make it unresponsive, most likely first. */
const WORDS: Readonly<Record<string, string>> = {
  memory_short: 'it had nearly used up its memory',
  storage_full: 'its disk was full',
  storage_damaged: 'its storage was damaged',
  event_loop_stalled: 'its event loop was blocked',
  cpu_starved: 'it was starved of CPU time',
}
/**
 * An answer older than this at the time of the node's loss is considered out of date. Nodes in
 * trouble are queried every few seconds, but one may be too busy to answer.
 */
const SHORTLY_SECONDS = 60

/**
 * @param heardFrom Returns the last answer of a node.
 * @param now The current time in Unix seconds.
 */
export function withLastWords(
  finding: Finding,
  heardFrom: (nodeId: string) => HeardAnswer | undefined,
  now: number,
): Finding {
  const { code, node, since, summary } = finding
  const heard = code === 'peer_vanished' ? heardFrom(node) : undefined
  if (heard === undefined || since === undefined) return finding
  const before = Math.max(1, since - heard.at)
  const own = heard.findings.filter((one) => one.node === node && one.minor !== true)
  const said = Object.keys(WORDS).flatMap((word) => own.filter((one) => one.code === word))[0]
  if (said === undefined || before > SHORTLY_SECONDS) return finding
  return {
    ...finding,
    summary: `${summary} ${duration(before)} before, ${WORDS[said.code]}.`,
    evidence: [
      ...finding.evidence,
      ...said.evidence.map((line) => `before it went down, ${aged(line, now - heard.at)}`),
    ],
  }
}
