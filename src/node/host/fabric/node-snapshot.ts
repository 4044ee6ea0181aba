/** The current counters of a node, grouped by component. */

import type { ExchangeSnapshot } from '../../../core/pubsub/index.ts'
import type { ExecutorSnapshot } from '../../../core/rpc/index.ts'
import {
  type DiscoverySnapshot,
  type DiscoveryStreamsSnapshot,
  discoverySystem,
} from '../../../federation/discovery/index.ts'
import {
  type QueueFederationSnapshot,
  type QueuesSnapshot,
  queueSystem,
} from '../../../jobs/server/index.ts'
import type { OtlpSnapshot } from '../../../observe/tracing/index.ts'
import type { NodeHost } from '../core/node-host.ts'
import type { WorkerPoolSnapshot } from '../placement/worker-pool.ts'
import type { FrameCounters } from '../sessions/session-records.ts'
import type { FabricFigures, FabricSnapshot } from './fabric.ts'
import type { RemoteCallsSnapshot } from './remote-calls.ts'
import type { RunningFabric } from './running-fabric.ts'

export interface NodeSnapshot {
  readonly node_id: string
  readonly cluster_id: string
  readonly instance_id: string
  readonly uptime_seconds: number
  readonly connections: number
  readonly connections_total: number
  readonly functions: number
  readonly frames: Readonly<FrameCounters>
  readonly rpc: ExecutorSnapshot
  readonly workers: WorkerPoolSnapshot
  readonly pubsub: ExchangeSnapshot
  /** Undefined if queues are disabled. */
  readonly queues: QueuesSnapshot | undefined
  readonly discovery: DiscoverySnapshot
  readonly streams: DiscoveryStreamsSnapshot
  /** Undefined until the node has started. */
  readonly fabric: FabricSnapshot | undefined
  /** Calls and publications between nodes. Undefined until the node has started. */
  readonly reach: ReachSnapshot | undefined
  /** Spans sent to a collector. Undefined if no collector is configured. */
  readonly tracing: OtlpSnapshot | undefined
}

/** The snapshot from which metrics are read. Taking it loads no code. */
export interface MeasuredSnapshot extends Omit<NodeSnapshot, 'fabric'> {
  readonly fabric: FabricFigures | undefined
}

/** Counters for the traffic between this node and other nodes. */
export interface ReachSnapshot extends RemoteCallsSnapshot {
  readonly queues: QueueFederationSnapshot
  /** The number of fabric messages that could not be parsed. */
  readonly malformed: number
}

/** @param running Undefined until the node has started. */
export function partsSnapshot(host: NodeHost, running: RunningFabric | undefined) {
  const { exchange, executor, registry, sessionRecords, sessions, settings, systems } = host
  const { federation, queues } = systems.of(queueSystem).snapshot()
  return {
    cluster_id: settings.clusterId,
    connections: sessions.size,
    functions: registry.size,
    frames: { ...sessionRecords.counters },
    rpc: executor.snapshot(),
    pubsub: exchange.snapshot(),
    queues,
    ...systems.of(discoverySystem).snapshot(),
    fabric: running?.fabric.figures(),
    reach: running &&
      federation && {
        ...running.remote.snapshot(),
        queues: federation,
        malformed: running.messages.malformed,
      },
  }
}
