/** Starts nodes around three hubs and measures how long they take to discover one another. */
import { countOption, defineTool, secondsOption } from '../tool.ts'
import { meets } from './discovery-sample.ts'
import { watchDiscovery } from './discovery-watch.ts'
import { distributionOf } from './distribution.ts'
import { layout } from './layout.ts'

/**
 * The fabric has converged when this share of the nodes has discovered this share of the other
 * nodes.
 */
const SHARE = 0.8

export const multiHub = defineTool({
  options: {
    nodes: countOption('number of nodes', 50, 2),
    durationSeconds: secondsOption('maximum time to wait', 140, 10),
    sampleIntervalSeconds: secondsOption('time between samples', 5, 0.5),
    gossipInterval: secondsOption('gossip interval of the nodes', 1, 0.1),
    logLevel: { kind: 'text', value: 'level', help: 'log level of the nodes', default: 'ERROR' },
    peerDialDiagnostics: { kind: 'switch', help: 'also log connection attempts to standard error' },
  },
  run(flags, run) {
    const { durationSeconds, nodes } = flags
    const threshold = {
      min_discovered_peers: Math.floor(SHARE * (nodes - 1)),
      min_nodes_meeting_threshold: Math.floor(SHARE * nodes),
    }
    const clusterId = `debug-multihub-${nodes}`
    return watchDiscovery(
      { nodes: layout('MULTI_HUB', nodes), clusterId, flags, threshold },
      run,
      (sample) => {
        run.say(
          `elapsed=${sample.elapsed_seconds}s nodes_meeting_threshold=${sample.nodes_meeting_function_threshold}/${threshold.min_nodes_meeting_threshold} min_known=${sample.min_discovered_function_catalog}`,
        )
        return meets(sample, threshold)
      },
      ({ failed, last, pattern, snapshots, states }) => {
        const converged = meets(last, threshold)
        const elapsed = last.elapsed_seconds
        return {
          exitCode: converged ? 0 : 1,
          report: {
            generated_at_unix: Date.now() / 1000,
            config: {
              nodes,
              duration_seconds: durationSeconds,
              sample_interval_seconds: flags.sampleIntervalSeconds,
              gossip_interval: flags.gossipInterval,
              threshold,
              start_pattern: pattern,
            },
            result: {
              converged,
              converged_at_seconds: converged ? elapsed : null,
              sample_count: snapshots.length,
              failed_nodes: failed,
            },
            snapshots,
            distribution: distributionOf(states),
          },
          lines: [
            converged ? `CONVERGED in ${elapsed}s` : `DID NOT CONVERGE within ${durationSeconds}s`,
          ],
        }
      },
    )
  },
})
