/**
 * What the two discovery probes share: starting the nodes, and looking at what they know until that
 * is enough or the time is over.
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
  /** Default: all. */
  readonly measures?: readonly Measure[]
}

interface Watched {
  readonly failed: Started['failed']
  readonly pattern: Started['pattern']
  readonly snapshots: readonly DiscoverySample[]
  readonly last: DiscoverySample
  /** At the end, of all nodes that run. */
  readonly states: readonly NodeState[]
}

/** @param isEnough is called with each sample, and ends the watch early */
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

/** @throws CannotJudgeError if not even the first can start */
async function startNodes(fabric: SocketFabric, signal: AbortSignal) {
  const pattern = startPattern(fabric.size)
  const failed: { readonly node: string; readonly error: string }[] = []
  /** By the monotonic clock: when the first node was ready. */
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
      // The others dial it, and would fail too.
      if (index === 0) throw new CannotJudgeError(`no node can start: ${message}`, { cause: error })
      failed.push({ node: `n${index}`, error: message })
    }
  }
  return { firstReadyMs, pattern, failed }
}

/** Large fabrics are started in batches, as machines of a data centre come up. */
function startPattern(nodes: number) {
  if (nodes >= 50) return { batch_size: 5, node_pause_seconds: 0.5, batch_pause_seconds: 1 }
  if (nodes >= 20) return { batch_size: 8, node_pause_seconds: 0.3, batch_pause_seconds: 0.5 }
  return { batch_size: nodes, node_pause_seconds: 0.1, batch_pause_seconds: 0 }
}
