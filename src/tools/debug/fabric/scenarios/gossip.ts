/**
 * Measures the traffic of an idle fabric: the gossip messages, which exist for Python nodes, and
 * the record comparison messages, which this implementation uses. Also reports whether the nodes'
 * vector clocks agree.
 */
import { pairs } from '../../report.ts'
import { pause, startAll, withFabric } from '../lab.ts'
import type { Scenario } from './scenario.ts'

const WATCHED_SECONDS = 5

export const gossip: Scenario = ({ lab, say, signal }) =>
  withFabric(lab, async (fabric) => {
    await startAll(fabric)
    await fabric.agreement()
    const read = () => fabric.nodes.flatMap((node) => node.snapshot().fabric ?? [])
    const before = read()
    say(`${fabric.size} nodes agree; watching them for ${WATCHED_SECONDS}s`)
    await pause(WATCHED_SECONDS, signal)
    const after = read()
    const latest = new Map<string, number>()
    for (const { gossip: state } of after) {
      for (const [node, events] of Object.entries(state.convergence_status.vector_clock))
        latest.set(node, Math.max(events, latest.get(node) ?? 0))
    }
    const nodes = after.map(({ gossip: now, sync }, index) => {
      const then = before[index]
      const clock = now.convergence_status.vector_clock
      return {
        node: now.protocol_info.node_id,
        gossip_messages_sent:
          now.protocol_stats.total_messages_sent -
          (then?.gossip.protocol_stats.total_messages_sent ?? 0),
        comparisons_sent: total(sync.messages_sent) - total(then?.sync.messages_sent ?? {}),
        bytes_sent_estimate: sync.bytes_sent_estimate - (then?.sync.bytes_sent_estimate ?? 0),
        pending_messages: now.state_info.pending_messages,
        clock_entries: Object.keys(clock).length,
        /** The number of events on other nodes that this node has not seen yet. */
        clock_lag: [...latest].reduce(
          (sum, [node, events]) => sum + events - (clock[node] ?? 0),
          0,
        ),
      }
    })
    const sent = nodes.reduce(
      (sum, node) => sum + node.gossip_messages_sent + node.comparisons_sent,
      0,
    )
    return {
      exitCode: 0,
      report: { watched_seconds: WATCHED_SECONDS, nodes },
      lines: [
        ...nodes.map((node) => pairs(node)),
        `messages_per_node_and_second=${(sent / fabric.size / WATCHED_SECONDS).toFixed(2)}`,
      ],
    }
  })

function total(counts: Readonly<Record<string, number>>): number {
  return Object.values(counts).reduce((sum, count) => sum + count, 0)
}
