/**
 * Measures how much memory nodes with many functions use, and how quickly they accept connections.
 */
import { connect } from '../../../../client-node.ts'
import { createDurations } from '../../logs/durations.ts'
import { rounded } from '../../report.ts'
import { statesOf } from '../discovery-sample.ts'
import { startAll, withFabric } from '../lab.ts'
import type { Scenario } from './scenario.ts'

const FUNCTIONS = 200
const CONNECTIONS = 10

export const memory: Scenario = ({ lab, say }) => {
  const rssBefore = process.memoryUsage().rss
  const prepare: typeof lab.prepare = (node, index) => {
    for (let number = 0; number < FUNCTIONS; number++)
      node.register(`lab.n${index}.f${number}`, () => number)
  }
  return withFabric({ ...lab, prepare }, async (fabric) => {
    await startAll(fabric)
    await fabric.agreement()
    say(`${fabric.size} nodes know all ${FUNCTIONS * fabric.size} functions`)
    const connects = createDurations()
    for (const index of fabric.live) {
      for (let number = 0; number < CONNECTIONS; number++) {
        const startMs = performance.now()
        const client = await connect(fabric.url(index))
        connects.add((performance.now() - startMs) / 1000)
        await client.close()
      }
    }
    const nodes = statesOf(fabric).map((state) => ({
      node: state.name,
      task_done: true,
      listener_ready: true,
      discovered_peers: state.discovered_function_catalog.length,
      connected_peers: state.active_connections.length,
      registered_functions: state.local_function_count,
      pending_catalog_updates: state.gossip.pending_catalog_updates,
    }))
    const perNode = rounded((process.memoryUsage().rss - rssBefore) / 2 ** 20 / fabric.size)
    const times = connects.summary()
    return {
      exitCode: 0,
      report: {
        functions_per_node: FUNCTIONS,
        memory_mb_per_node: perNode,
        connect_seconds: times,
        nodes,
      },
      lines: [
        `connect_seconds_p50=${times?.p50} max=${times?.max}`,
        `memory_mb_per_node=${perNode}`,
      ],
    }
  })
}
