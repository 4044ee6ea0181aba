/**
 * Finds skewed clocks from what nodes report about their own clocks and those of their linked
 * peers.
 *
 * No single clock is authoritative. The median is taken as the true time, as in NTP's clock
 * selection, and a clock far from it is skewed. The clocks are read one after another, so the
 * result is accurate to seconds, not milliseconds.
 */
import type { NodeFacts } from './node-facts.ts'

export interface ClockOffset {
  readonly node_id: string
  /** The node's clock minus the median clock. */
  readonly seconds: number
  /**
   * The number of clocks that it was compared with. If there is only one, either of the two may be
   * wrong.
   */
  readonly compared: number
  /** The measurements behind the offset, as text. */
  readonly evidence: readonly string[]
}

/**
 * Returns the offset of every node whose clock is known.
 * @param observedAt The caller's time, in Unix seconds.
 */
export function clockOffsets(nodes: readonly NodeFacts[], observedAt?: number): ClockOffset[] {
  const [reference] = nodes
  if (reference === undefined) return []
  /** For each node, every reported offset of its clock from the reference clock. */
  const claims = new Map<string, { seconds: number; line: string }[]>()
  const claim = (nodeId: string, seconds: number, line: string): void => {
    const known = claims.get(nodeId)
    if (known === undefined) claims.set(nodeId, [{ seconds, line }])
    else known.push({ seconds, line })
  }
  for (const { node_id, wall_clock } of nodes) {
    claim(
      node_id,
      wall_clock - reference.wall_clock,
      `${node_id}: its own clock says ${new Date(wall_clock * 1000).toISOString()}`,
    )
  }
  const answered = new Set(nodes.map(({ node_id }) => node_id))
  for (const { node_id: by, peers, wall_clock } of nodes) {
    for (const { clock_offset_seconds: offset, node_id } of peers) {
      if (offset === null) continue
      const line = `${by}: measures ${signed(offset)} s`
      // If the node responded, its own reading is used, and measurements by peers only serve as
      // evidence.
      if (answered.has(node_id))
        claims.get(node_id)?.push({ seconds: wall_clock - reference.wall_clock + offset, line })
      else claim(node_id, wall_clock - reference.wall_clock + offset, line)
    }
  }
  const clocks = [...claims].map(([node_id, said]) => ({
    node_id,
    seconds: answered.has(node_id)
      ? (said[0]?.seconds ?? 0)
      : median(said.map(({ seconds }) => seconds)),
    lines: said.map(({ line }) => line),
  }))
  const opinions = clocks.map(({ seconds }) => seconds)
  if (observedAt !== undefined) opinions.push(observedAt - reference.wall_clock)
  const time = median(opinions)
  return clocks.map(({ lines, node_id, seconds }) => ({
    node_id,
    seconds: seconds - time,
    compared: opinions.length - 1,
    evidence: lines,
  }))
}

/**
 * Returns the median. For an even count it returns the lower middle value, so that the result is
 * the reading of an actual clock.
 */
function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b)
  return sorted[(sorted.length - 1) >> 1] ?? 0
}

function signed(seconds: number): string {
  return `${seconds >= 0 ? '+' : ''}${seconds.toFixed(1)}`
}
