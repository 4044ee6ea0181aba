/**
 * With the `fabric-queue-names` frame, a node tells another node of its cluster the names of the
 * queues that the cluster has or has had. The frame is sent only to nodes that have announced
 * `queue-names/1`.
 *
 *     {"role":"fabric-queue-names","payload":{"names":["mails","workflow.order"]}}
 */
import { Type } from 'typebox'
import { encodeJson } from '../../core/wire/codec/json.ts'
import { OutboundFrame } from '../../core/wire/codec/outbound.ts'
import { frameSchema } from '../../core/wire/codec/schema.ts'

const queueNames = frameSchema(Type.Object({ names: Type.Array(Type.String()) }))

export function queueNamesFrame(names: readonly string[]): OutboundFrame<object> {
  return new OutboundFrame<object>({ role: 'fabric-queue-names', payload: { names } }, encodeJson)
}

/** @throws {FrameError} If the payload is invalid. */
export function readQueueNames(payload: unknown): readonly string[] {
  return queueNames.parse(payload).names
}
