/** Reads the bounded resources of a node and of its process. Systems report their own. */

import type { ProcessProbe } from '../../../core/telemetry/index.ts'
import type { ResourceReading } from '../../../core/wire/index.ts'
import type { NodeHost, OpenSession } from '../../host/index.ts'
import { openDescriptors } from '../../host/index.ts'
import type { MonitoredNode } from '../common/monitored-node.ts'

const USERS_MAX = 5

export function nodeResources(
  host: NodeHost,
  probe: ProcessProbe,
  workers: MonitoredNode['workers'],
): ResourceReading[] {
  const { exchange, machine, sessions, settings } = host
  const descriptors = machine === undefined ? openDescriptors() : undefined
  const {
    heap_kept_bytes: heap,
    heap_limit_bytes: heapLimit,
    ...memory
  } = probe.memory?.() ?? probe.read()
  const readings = [
    descriptors && {
      resource: 'file_descriptors',
      ...descriptors,
      setting: 'ulimit -n',
      users: connectionsByProgram(sessions),
    },
    heap !== undefined &&
      heapLimit !== undefined && {
        resource: 'heap',
        used: heap,
        limit: heapLimit,
        setting: '--max-old-space-size',
      },
    { resource: 'memory', used: memory.rss_bytes, limit: memory.memory_limit_bytes },
    { resource: 'catalog_entries', ...host.offered },
    {
      resource: 'connections',
      used: sessions.size,
      // The limit holds for each listener.
      limit: settings.connectionsMax * (1 + settings.listen.length),
      setting: 'connections_max',
      users: connectionsByProgram(sessions),
    },
    {
      resource: 'worker_queue',
      used: workers.snapshot().waiting,
      limit: workers.queueMax,
      setting: 'rpc_worker_threads_max',
    },
    ...fullestConnections(sessions, ({ bufferedBytes }) => bufferedBytes, {
      resource: 'send_buffer',
      limit: settings.sendBufferBytesMax,
      setting: 'send_buffer_bytes_max',
    }),
    ...fullestConnections(sessions, ({ inFlight }) => inFlight.size, {
      resource: 'pending_requests',
      limit: settings.rpcRequestsPerConnectionMax,
      setting: 'rpc_requests_per_connection_max',
    }),
    ...fullestConnections(sessions, (session) => exchange.subscriptionsOf(session), {
      resource: 'subscriptions',
      limit: settings.pubsubSubscriptionsPerConnectionMax,
      setting: 'pubsub_subscriptions_per_connection_max',
    }),
  ]
  return readings.filter((reading) => typeof reading === 'object')
}

/** For a limit that applies to each connection, returns each program's fullest connection. */
function fullestConnections(
  sessions: Iterable<OpenSession>,
  usedBy: (session: OpenSession) => number,
  common: Omit<ResourceReading, 'used'>,
): ResourceReading[] {
  const fullest = new Map<string, number>()
  for (const session of sessions) {
    const used = usedBy(session)
    if (used === 0) continue
    const name = nameOf(session)
    fullest.set(name, Math.max(used, fullest.get(name) ?? 0))
  }
  return [...fullest].map(([name, used]) => ({
    ...common,
    name,
    used,
    users: [{ program: name, used }],
  }))
}

function connectionsByProgram(sessions: Iterable<OpenSession>): ResourceReading['users'] {
  return [...Map.groupBy(sessions, nameOf)]
    .map(([program, connections]) => ({ program, used: connections.length }))
    .sort((a, b) => b.used - a.used)
    .slice(0, USERS_MAX)
}

function nameOf(session: OpenSession): string {
  return session.isPeer ? session.remote : (session.origin?.program ?? session.remote)
}
