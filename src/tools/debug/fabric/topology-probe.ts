/**
 * Checks that nodes in a given topology discover one another in time, and reports what they know at
 * the end.
 */
import { countOption, defineTool, numberOption, secondsOption } from '../tool.ts'
import { allMeasures, finalMetrics, meets, type Threshold } from './discovery-sample.ts'
import { watchDiscovery } from './discovery-watch.ts'
import { missingPeers } from './distribution.ts'
import { layout, shapes } from './layout.ts'

const MEASURES = allMeasures.slice(0, allMeasures.indexOf('recent_messages'))

export const topologyProbe = defineTool({
  options: {
    nodes: countOption('number of nodes', 20, 2),
    topology: {
      kind: 'choice',
      choices: shapes,
      default: 'STAR_HUB',
      help: 'topology of the initial connections',
    },
    durationSeconds: secondsOption('how long to watch', 120, 5),
    sampleIntervalSeconds: secondsOption('time between samples', 5, 0.2),
    gossipInterval: secondsOption('gossip interval of the nodes', 1, 0.1),
    logLevel: { kind: 'text', value: 'level', help: 'log level of the nodes', default: 'ERROR' },
    untilConverged: { kind: 'switch', help: 'stop as soon as the nodes converge' },
    concurrencyFactor: numberOption(
      'factor',
      'factor that extends the time limit on a busy machine',
      2,
      0.1,
    ),
    peerDialDiagnostics: { kind: 'switch', help: 'also log connection attempts to standard error' },
    noFail: { kind: 'switch', help: 'exit with code 0 even if the nodes do not converge' },
  },
  run(flags, run) {
    const { concurrencyFactor, durationSeconds, nodes, topology } = flags
    const threshold = thresholdOf(nodes, concurrencyFactor)
    let convergedAt: number | null = null
    return watchDiscovery(
      {
        nodes: layout(topology, nodes),
        clusterId: `debug-${topology}-${nodes}`,
        flags,
        threshold,
        measures: MEASURES,
      },
      run,
      (sample) => {
        const { elapsed_seconds: elapsed, nodes_meeting_function_threshold: meeting } = sample
        if (meets(sample, threshold)) convergedAt ??= elapsed
        run.say(
          `elapsed=${elapsed}s nodes_meeting_threshold=${meeting}/${threshold.min_nodes_meeting_threshold}`,
        )
        return flags.untilConverged && convergedAt !== null
      },
      ({ failed, last, pattern, snapshots, states }) => {
        const converged = convergedAt !== null && convergedAt <= threshold.discovery_timeout_seconds
        return {
          exitCode: converged || flags.noFail ? 0 : 1,
          report: {
            generated_at_unix: Date.now() / 1000,
            config: {
              nodes,
              topology,
              duration_seconds: durationSeconds,
              sample_interval_seconds: flags.sampleIntervalSeconds,
              gossip_interval_seconds: flags.gossipInterval,
              log_level: flags.logLevel,
              concurrency_factor: concurrencyFactor,
              peer_dial_diagnostics: flags.peerDialDiagnostics,
              start_pattern: pattern,
            },
            result: {
              converged,
              converged_at_seconds: convergedAt,
              threshold,
              final_snapshot: last,
              snapshot_count: snapshots.length,
              failed_nodes: failed,
              nodes: states.map((state) => ({
                ...finalMetrics(state),
                missing_function_catalog: missingPeers(state, states),
              })),
            },
            snapshots,
          },
          lines: [
            converged
              ? `CONVERGED in ${convergedAt}s`
              : `DID NOT CONVERGE within ${Math.min(threshold.discovery_timeout_seconds, durationSeconds)}s`,
          ],
        }
      },
    )
  },
})

/**
 * Returns the convergence threshold. It is less strict for large fabrics, in which some nodes may
 * lag behind.
 */
function thresholdOf(
  nodes: number,
  factor: number,
): Threshold & { readonly discovery_timeout_seconds: number } {
  const isLarge = nodes >= 30
  return {
    min_discovered_peers: isLarge ? Math.floor(0.8 * (nodes - 1)) : nodes - 1,
    min_nodes_meeting_threshold: isLarge ? Math.floor(0.8 * nodes) : nodes,
    discovery_timeout_seconds: discoverySeconds(nodes) * factor,
  }
}

function discoverySeconds(nodes: number): number {
  if (nodes >= 30) return Math.max(45, nodes)
  return nodes >= 10 ? Math.max(15, nodes) : Math.max(5, nodes / 2)
}
