/** Turns the shortage of a resource into a finding. */

import type { Finding } from '../../../core/telemetry/index.ts'
import { commands, type Fault, faults, subjects } from '../../../core/telemetry/index.ts'
import { memoryText, type ResourceReading, sizeText } from '../../../core/wire/index.ts'
import { STORED } from './degradation.ts'
import { isMemory } from './levels.ts'
import type { Shortage } from './limits.ts'

export interface NodeNames {
  readonly clusterId: string
  readonly nodeId: string
  readonly nodeName: string
}

/** The faults of a node that explain a shortage, where a rule knows more about them. */
const EFFECTS: Readonly<Record<string, readonly ((nodeId: string) => Fault)[]>> = {
  heap: [faults.memoryShort],
  memory: [faults.memoryShort],
  storage_bytes: [faults.storageFailing],
  database_pool: [faults.storageFailing, faults.storageSlow],
  send_buffer: [faults.readerSlow],
}
/** At these limits, an operation fails at once. */
const REFUSING: ReadonlySet<string> = new Set([
  'catalog_entries',
  'connections',
  'file_descriptors',
  'storage_bytes',
])
/** Only these kinds of work and doors need the resource. All work needs memory and descriptors. */
const NEEDED_BY: Readonly<Record<string, readonly string[]>> = {
  catalog_entries: ['call', 'message', 'publication', 'subscriptions'],
  connections: ['call', 'message', 'publication', 'connection', 'connections'],
  database_pool: [...STORED, 'cache', 'step'],
  pending_requests: ['requests'],
  send_buffer: ['requests'],
  subscriptions: ['subscriptions'],
  worker_queue: ['call', 'requests'],
}
const IN_BYTES = /bytes|buffer|heap|memory/
/** A few units are often held in reserve, so a resource fails before it reads as full. */
const EXHAUSTED_SHARE = 0.98

export function findingOfShortage(
  { reading, since }: Shortage,
  { clusterId, nodeId, nodeName }: NodeNames,
): Finding {
  const { limit, name, resource, setting, used, users = [] } = reading
  const bytesText = isMemory(resource) ? memoryText : sizeText
  const amount = IN_BYTES.test(resource) ? bytesText : String
  const what = `${resource.replaceAll('_', ' ')}${name === undefined ? '' : ` of '${name}'`}`
  const [largest] = users.filter((user) => user.program !== name && user.used >= used / 4)
  const queue = queueOf(reading)
  // Only a resource of the whole node can harm work other than that of its user.
  const isNodeWide = name === undefined
  const isExhausted = used >= limit * EXHAUSTED_SHARE
  return {
    code: 'limit_near',
    severity: isExhausted && isNodeWide ? 'critical' : 'warning',
    node: nodeId,
    nodes: isNodeWide ? [nodeId] : [],
    subject: name === undefined ? resource : `${resource} ${name}`,
    place: nodeId,
    since,
    summary: `Node ${nodeName} ${isExhausted ? 'has reached' : 'is near'} its limit on ${what}: ${amount(used)} of ${amount(limit)} are in use${largest ? `, ${amount(largest.used)} of them by ${largest.program}` : ''}.`,
    subjects: [
      subjects.node(nodeId, nodeName),
      ...(queue === undefined ? [] : [subjects.queue(clusterId, queue)]),
    ],
    evidence: users.map((user) => `${nodeName}: ${user.program} uses ${amount(user.used)}`),
    remedy: `Find out why ${largest?.program ?? name ?? 'the node'} needs so much${setting === undefined ? '' : `, or raise ${setting}`}.`,
    command: commandOf(reading, nodeId),
    explainsCases: { kinds: NEEDED_BY[resource] },
    causes: [
      ...(isNodeWide && isExhausted ? faultsOfExhaustion(resource, nodeId) : []),
      ...(isNodeWide
        ? [faults.resourceShort(nodeId, resource)]
        : users.map(({ program }) => faults.limitOfProgram(program))),
      ...(resource === 'connections' && isExhausted ? [faults.linksRefused(nodeId)] : []),
      // A node without descriptors can neither open nor accept a link.
      ...(resource === 'file_descriptors'
        ? [faults.nodeUnavailable(nodeId), faults.linksBreaking(nodeId)]
        : []),
    ],
    effects:
      queue === undefined
        ? (EFFECTS[resource]?.map((fault) => fault(nodeId)) ?? [])
        : [faults.backlog(clusterId, queue)],
  }
}

function faultsOfExhaustion(resource: ResourceReading['resource'], nodeId: string): Fault[] {
  const reached = faults.limitReached(nodeId)
  return REFUSING.has(resource) ? [reached] : [reached, faults.limitDelaying(nodeId)]
}

function queueOf({ name, resource }: ResourceReading): string | undefined {
  return resource.startsWith('queue') ? name : undefined
}

function commandOf(reading: ResourceReading, nodeId: string): string {
  const queue = queueOf(reading)
  return queue === undefined ? commands.workResources : commands.queueInfo(queue, nodeId)
}
