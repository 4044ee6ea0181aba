/**
 * Code shared by the two discovery probes. It starts the nodes, then samples what they have
 * discovered until that is enough or the time is up.
 */
import type { SocketFabric, Topology } from '../../testing/index.ts'
import { CannotJudgeError, type Finding, type ToolRun } from '../tool.ts'
import {
  type DiscoverySample,
  discoverySample,
  type Measure,
  type NodeState,
  statesOf,
  type Threshold,
} from './discovery-sample.ts'
import { labSettings, pause, secondsSince, withFabric } from './lab.ts'

interface WatchOptions {
  readonly nodes: Topology
  readonly clusterId: string
  readonly flags: {
    readonly durationSeconds: number
    readonly gossipInterval: number
    readonly logLevel: string
    readonly peerDialDiagnostics: boolean
    readonly sampleIntervalSeconds: number
  }
  readonly threshold: Threshold
  /** The measures to sample. Defaults to all of them. */
  readonly measures?: readonly Measure[]
}

interface Watched {
  readonly failed: Started['failed']
  readonly pattern: Started['pattern']
  readonly snapshots: readonly DiscoverySample[]
  readonly last: DiscoverySample
  /** The final state of every running node. */
  readonly states: readonly NodeState[]
}

/**
 * Starts a fabric and samples its discovery state at regular intervals.
 *
 * @param isEnough Called with each sample. Returning true ends the sampling early.
 */
export function watchDiscovery(
  { clusterId, flags, measures, nodes, threshold }: WatchOptions,
  { say, signal }: ToolRun,
  isEnough: (sample: DiscoverySample) => boolean,
  findingOf: (watched: Watched) => Finding,
): Promise<Finding> {
  const { durationSeconds, gossipInterval, peerDialDiagnostics, sampleIntervalSeconds } = flags
  const logLevel = flags.logLevel as 'ERROR'
  const settings = (index: number) =>
    labSettings({ name: `AutoDiscover-Node-${index}`, clusterId, gossipInterval, logLevel })
  const lab = { nodes, settings, dialDiagnostics: peerDialDiagnostics, signal }
  return withFabric(lab, async (fabric) => {
    const { failed, firstReadyMs, pattern } = await startNodes(fabric, signal)
    for (const { error, node } of failed) say(`${node} did not start: ${error}`)
    const snapshots: DiscoverySample[] = []
    for (;;) {
      const elapsed = secondsSince(firstReadyMs)
      const last = discoverySample(statesOf(fabric), threshold, elapsed, measures)
      snapshots.push(last)
      if (isEnough(last) || elapsed >= durationSeconds)
        return findingOf({ failed, pattern, snapshots, last, states: statesOf(fabric) })
      await pause(Math.min(sampleIntervalSeconds, durationSeconds - elapsed), signal)
    }
  })
}

type Started = Awaited<ReturnType<typeof startNodes>>

/**
 * Starts the nodes one by one and records those that fail to start.
 *
 * @throws {CannotJudgeError} If the first node fails to start.
 */
async function startNodes(fabric: SocketFabric, signal: AbortSignal) {
  const pattern = startPattern(fabric.size)
  const failed: { readonly node: string; readonly error: string }[] = []
  /** When the first node became ready, according to the monotonic clock. */
  let firstReadyMs = 0
  for (let index = 0; index < fabric.size; index++) {
    const isNextBatch = index % pattern.batch_size === 0
    if (index > 0)
      await pause(isNextBatch ? pattern.batch_pause_seconds : pattern.node_pause_seconds, signal)
    try {
      await fabric.start(index)
      if (index === 0) firstReadyMs = performance.now()
    } catch (error) {
      const { message } = error as Error
      // The other nodes dial the first one, so they would fail too.
      if (index === 0) throw new CannotJudgeError(`no node can start: ${message}`, { cause: error })
      failed.push({ node: `n${index}`, error: message })
    }
  }
  return { firstReadyMs, pattern, failed }
}

/**
 * Returns the batch size and the pauses for starting the nodes. Large fabrics start in batches,
 * like machines in a data centre.
 */
function startPattern(nodes: number) {
  if (nodes >= 50) return { batch_size: 5, node_pause_seconds: 0.5, batch_pause_seconds: 1 }
  if (nodes >= 20) return { batch_size: 8, node_pause_seconds: 0.3, batch_pause_seconds: 0.5 }
  return { batch_size: nodes, node_pause_seconds: 0.1, batch_pause_seconds: 0 }
}
