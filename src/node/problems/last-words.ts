/**
 * What a node said of itself shortly before it ended without a goodbye: often that is why. Nodes
 * that asked it keep its last answer, and add it to the problem that it is gone.
 */
import { aged, duration, type Suspicion } from '../../telemetry/index.ts'

/** The latest answer of a node. */
export interface HeardAnswer {
  /** Unix seconds. */
  readonly at: number
  readonly suspicions: readonly Suspicion[]
}

/** What may end a process, or keep it from answering, the likeliest first. */
const WORDS: Readonly<Record<string, string>> = {
  memory_short: 'it had nearly used up its memory',
  storage_full: 'its disk was full',
  storage_damaged: 'its storage was damaged',
  event_loop_stalled: 'its event loop was blocked',
  cpu_starved: 'its machine gave it no processor',
}
/**
 * What it said longer before its end, s, was over by then: nodes in trouble are asked every few
 * seconds, and one may be too busy to answer.
 */
const SHORTLY_SECONDS = 60

/**
 * @param heardFrom the last answer of a node.
 * @param now Unix seconds
 */
export function withLastWords(
  suspicion: Suspicion,
  heardFrom: (nodeId: string) => HeardAnswer | undefined,
  now: number,
): Suspicion {
  const { code, node, since, summary } = suspicion
  const heard = code === 'peer_vanished' ? heardFrom(node) : undefined
  if (heard === undefined || since === undefined) return suspicion
  const before = Math.max(1, since - heard.at)
  const own = heard.suspicions.filter((one) => one.node === node && one.minor !== true)
  const said = Object.keys(WORDS).flatMap((word) => own.filter((one) => one.code === word))[0]
  if (said === undefined || before > SHORTLY_SECONDS) return suspicion
  return {
    ...suspicion,
    summary: `${summary} ${duration(before)} before, ${WORDS[said.code]}.`,
    evidence: [
      ...suspicion.evidence,
      ...said.evidence.map((line) => `before its end, ${aged(line, now - heard.at)}`),
    ],
  }
}
