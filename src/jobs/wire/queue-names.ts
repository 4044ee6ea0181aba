/**
 * With the `fabric-queue-names` frame, a node tells another one the names of the queues that a
 * cluster has or has had. The frame is sent only to nodes that have announced `queue-names/1`.
 *
 *     {"role":"fabric-queue-names","payload":{"cluster_id":"eu","names":["mails"]}}
 */
import { Type } from 'typebox'
import { encodeJson } from '../../core/wire/codec/json.ts'
import { OutboundFrame } from '../../core/wire/codec/outbound.ts'
import { frameSchema } from '../../core/wire/codec/schema.ts'

const queueNames = frameSchema(
  Type.Object({ cluster_id: Type.String(), names: Type.Array(Type.String()) }),
)

export function queueNamesFrame(cluster: string, names: readonly string[]): OutboundFrame<object> {
  const payload = { cluster_id: cluster, names }
  return new OutboundFrame<object>({ role: 'fabric-queue-names', payload }, encodeJson)
}

/** @throws {FrameError} If the payload is invalid. */
export function readQueueNames(payload: unknown): {
  readonly cluster_id: string
  readonly names: readonly string[]
} {
  return queueNames.parse(payload)
}
