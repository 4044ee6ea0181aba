/**
 * Builds the messages of failure detection. They are sent only to linked nodes and are never
 * forwarded, so the envelope fields that describe a path through the fabric stay empty.
 */
import type { Clock } from '../../../core/base/index.ts'
import type { MembershipEvent, SwimMessage } from '../../../core/wire/index.ts'

/**
 * The kind of a probe message. `direct` asks the receiver for an ack. `relayed` does the same on
 * behalf of another node. `news` and `view` need no ack and only carry {@link MembershipEvent}s.
 */
export type ProbeKind = 'direct' | 'relayed' | 'news' | 'view'

type Updates = readonly MembershipEvent[]

/** The links to neighbours that take part in failure detection (`swim/1`). */
export interface SwimLinks {
  /** Sends a message. Returns false if there is no link to `target`, and never throws. */
  send(target: string, message: SwimMessage): boolean
  targets(): readonly string[]
}

/** How long a message is valid, in seconds. */
const LIFETIME_SECONDS = 30
const ENVELOPE = {
  vector_clock: {},
  ttl: 0,
  hop_count: 0,
  max_hops: 0,
  digest: '',
  checksum: '0000000000000000',
  seen_by: [],
} as const

export type SwimMessages = ReturnType<typeof createSwimMessages>

export function createSwimMessages(nodeId: string, clock: Clock) {
  let sequence = 0
  const path = [nodeId]

  function create<T extends SwimMessage['message_type']>(
    idKind: 'probe' | 'probe_ack' | 'probe_news',
    type: T,
    payload: Extract<SwimMessage, { message_type: T }>['payload'],
  ): SwimMessage {
    return {
      ...ENVELOPE,
      message_id: `${idKind}_${payload.probe_id}`,
      message_type: type,
      sender_id: nodeId,
      sequence_number: sequence,
      created_at: payload.timestamp,
      expires_at: payload.timestamp + LIFETIME_SECONDS,
      propagation_path: path,
      payload,
    } as unknown as SwimMessage
  }

  function ack(
    probeId: string,
    asker: string,
    responder: string,
    updates: Updates,
    nack?: true,
  ): SwimMessage {
    sequence++
    return create('probe_ack', 'membership_ack', {
      probe_id: probeId,
      source_node: responder,
      target_node: asker,
      timestamp: clock.wall(),
      ...(nack && { nack }),
      ...carrying(updates),
    })
  }

  return {
    probe(kind: ProbeKind, probeId: string, target: string, updates: Updates): SwimMessage {
      sequence++
      const isQuestion = kind === 'direct' || kind === 'relayed'
      return create(isQuestion ? 'probe' : 'probe_news', 'membership_probe', {
        probe_id: probeId,
        target_node: target,
        source_node: nodeId,
        probe_type: kind,
        sequence_number: sequence,
        timestamp: clock.wall(),
        ...carrying(updates),
      })
    },
    /**
     * Creates an ack. `responder` is the node that is confirmed to be alive: either this node or
     * the one that it was asked to probe.
     */
    ack: (probeId: string, asker: string, responder: string, updates: Updates) =>
      ack(probeId, asker, responder, updates),
    nack: (probeId: string, asker: string, updates: Updates) =>
      ack(probeId, asker, nodeId, updates, true),
    indirectProbe(probeId: string, relay: string, target: string, updates: Updates): SwimMessage {
      sequence++
      return create('probe', 'membership_indirect_probe', {
        probe_id: probeId,
        target_node: target,
        source_node: nodeId,
        indirect_node: relay,
        sequence_number: sequence,
        timestamp: clock.wall(),
        ...carrying(updates),
      })
    },
  }
}

function carrying(updates: Updates): { updates?: Updates } {
  return updates.length > 0 ? { updates } : {}
}
