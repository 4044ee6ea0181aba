/** Rules for clients and nodes that do not keep up with the data sent to them. */

import type {
  Finding,
  NodeFacts,
  Refusal,
  SlowConsumerFacts,
} from '../../../core/telemetry/index.ts'
import {
  commands,
  duration,
  type Examination,
  faults,
  isOnLoopback,
  refusalLine,
  rule,
  subjects,
} from '../../../core/telemetry/index.ts'

interface Reader {
  readonly by: NodeFacts
  readonly reader: string
  readonly isNode: boolean
}

interface SlowReader extends Reader {
  readonly slow: SlowConsumerFacts
}

interface LostReader extends Reader {
  readonly refusal: Refusal
}

const common = {
  code: 'slow_consumer',
  severity: 'warning',
  node: ({ by }: Reader) => by.node_id,
  subject: ({ reader }: Reader) => reader,
  remedy: ({ isNode }: Reader) =>
    isNode
      ? 'Find out what keeps that node from reading: a blocked event loop, too few processors, or a slow network.'
      : 'Find out what the reader does: it may be stopped, busy, or behind a slow network. Then make it faster, let it subscribe to less, or spread its subscriptions over several connections.',
  machine: ({ by, isNode, reader }: Reader) => {
    if (isNode) return undefined
    return isOnLoopback(reader) ? by.node_id : reader
  },
} as const

export const slowReaders = rule({
  ...common,
  find: ({ nodes }: Examination): readonly SlowReader[] =>
    nodes.flatMap((by) =>
      by.slow_consumers.map((slow) => ({
        by,
        slow,
        reader: slow.remote,
        isNode: slow.kind === 'peer',
      })),
    ),
  since: ({ slow }) => slow.since,
  summary: ({ by, isNode, reader, slow: { buffered_bytes: bytes, program, topics = [] } }) =>
    `${isNode ? 'Node' : 'Client'} ${program === undefined ? '' : `${program} at `}${reader} reads ${topics.length === 0 ? '' : `${topics.join(' and ')} `}too slowly from node ${by.node_id}: ${megabytes(bytes)} are waiting for it.`,
  subjects: (one) => [
    ...nodesOf(one),
    ...(one.slow.topics ?? []).map((topic) => subjects.topic(topic)),
  ],
  evidence: ({ by, reader, slow: { buffered_bytes: bytes, since } }) => [
    `${by.node_id}: ${megabytes(bytes)} waiting for ${reader} since ${duration(by.wall_clock - since)} ago; at ${megabytes(by.settings.send_buffer_bytes_max)} the node disconnects it`,
  ],
  command: (one) =>
    !one.isNode && isAddress(one.reader) ? commands.programAt(portOf(one.reader)) : programsOf(one),
  causes: ({ by, reader }) => [faults.linksBreaking(reader), faults.readerSlow(by.node_id)],
})

export const droppedReaders = rule({
  ...common,
  find: (exam: Examination): readonly LostReader[] =>
    exam.refusals('slow_consumer').map(({ by, refusal }) => ({
      by,
      refusal,
      reader: refusal.subject,
      isNode: by.peers.some(({ node_id }) => node_id === refusal.subject),
    })),
  since: ({ refusal }) => refusal.latest_at[0],
  summary: ({ by, reader }) =>
    `Node ${by.node_id} disconnected ${reader}, which read too slowly: the messages waiting for it are lost.`,
  subjects: (one) => nodesOf(one),
  evidence: ({ by, refusal }) => [refusalLine({ by, refusal })],
  // The reader may have reconnected from another port by now.
  command: (one) => programsOf(one),
  // A node that is down does not read either, so its loss explains this finding.
  effects: ({ isNode, reader }) => (isNode ? [faults.nodeUnavailable(reader)] : []),
})

function programsOf({ by, isNode, reader }: Reader): string {
  return isNode ? commands.explainPeer(reader) : commands.programsConnectedTo(portOf(by.node_id))
}

function nodesOf({ by, isNode, reader }: Reader): Finding['subjects'] {
  return [by.node_id, ...(isNode ? [reader] : [])].map((id) => subjects.node(id))
}

/** Clients may go by the name of their credential instead. */
function isAddress(reader: string): boolean {
  return /:\d{1,5}$/.test(reader)
}

function portOf(address: string): string {
  return /:(\d{1,5})$/.exec(address)?.[1] ?? (address.startsWith('wss:') ? '443' : '80')
}

function megabytes(bytes: number): string {
  return bytes < 1_000_000
    ? `${Math.round(bytes / 1_000)} kB`
    : `${(bytes / 1_000_000).toFixed(1)} MB`
}
