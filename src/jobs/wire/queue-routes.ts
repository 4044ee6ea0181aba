/**
 * With the `fabric-queue-routes` frame, a node tells a linked node which topics are routed to which
 * queues. The frame is sent only to nodes that have announced `queue-routes/1`.
 *
 *     {"role":"fabric-queue-routes","payload":{"is_last":true,"queues":[
 *       {"cluster":"bonn","queue":"orders","patterns":["orders.#"],"as_of":1790000000.5,
 *        "holders":["ws://10.0.2.1:7400"],"shared_id":null,"is_stored":true,
 *        "is_behind_hub":false,"served":[]}]}}
 */
import { Type } from 'typebox'
import { encodeJson } from '../../core/wire/codec/json.ts'
import { OutboundFrame } from '../../core/wire/codec/outbound.ts'
import { frameSchema } from '../../core/wire/codec/schema.ts'

const strings = Type.Array(Type.String())

const queueRoutes = frameSchema(
  Type.Object({
    /** It is false if more frames of the same report follow. */
    is_last: Type.Boolean(),
    queues: Type.Array(
      Type.Object({
        cluster: Type.String(),
        queue: Type.String(),
        /** The list is empty if the routes have ended. */
        patterns: strings,
        /** When the patterns were last seen to change, in Unix seconds. The latest report wins. */
        as_of: Type.Number(),
        /** The nodes that had the queue when it was last seen. */
        holders: strings,
        /** Set only for a queue in PostgreSQL. */
        shared_id: Type.Union([Type.String(), Type.Null()]),
        is_stored: Type.Boolean(),
        /** Whether the sender is a leaf that knows the queue only from a hub. */
        is_behind_hub: Type.Boolean(),
        /** The queues of this name that the sender can reach. */
        served: Type.Array(Type.Object({ nodes: strings, patterns: strings })),
      }),
    ),
  }),
)

export type QueueRoutesPayload = ReturnType<typeof queueRoutes.parse>
export type RouteReport = QueueRoutesPayload['queues'][number]

export function queueRoutesFrame(payload: QueueRoutesPayload): OutboundFrame<object> {
  return new OutboundFrame<object>({ role: 'fabric-queue-routes', payload }, encodeJson)
}

/** @throws {FrameError} If the payload is invalid. */
export function readQueueRoutes(payload: unknown): QueueRoutesPayload {
  return queueRoutes.parse(payload)
}
