/**
 * With the `fabric-queue-news` frame, a node tells the other nodes of its PostgreSQL database what
 * it has just committed. Queues are given by their numbers in that database. The frame is sent only
 * to nodes that have announced `queue-news/1`, and an empty one introduces its sender.
 *
 *     {"role":"fabric-queue-news","payload":{"owner":"7f0c…","added":[3],"changed":[],
 *       "completed":[[3,"01J…",1,"42"]]}}
 */
import { Type } from 'typebox'
import { encodeJson } from '../../core/wire/codec/json.ts'
import { OutboundFrame } from '../../core/wire/codec/outbound.ts'
import { frameSchema } from '../../core/wire/codec/schema.ts'

const queueNews = frameSchema(
  Type.Object({
    /** The id of the sender's run, under which it writes its heartbeats. */
    owner: Type.String({ maxLength: 64 }),
    /** The queues that have new messages. */
    added: Type.Array(Type.Integer()),
    /** The queues in which any message or job may have changed. */
    changed: Type.Array(Type.Integer()),
    /** Completed jobs without progress reports: the queue, the id, the attempts and the result. */
    completed: Type.Array(
      Type.Tuple([Type.Integer(), Type.String(), Type.Integer(), Type.String()]),
    ),
    /**
     * For each queue in which the sender has a consumer, its deliveries of about the last second.
     */
    delivered: Type.Optional(Type.Array(Type.Tuple([Type.Integer(), Type.Integer()]))),
    /** The sender cannot reach the database, and asks the receiver to write its heartbeat. */
    cut_off: Type.Optional(Type.Boolean()),
  }),
)

export type QueueNewsPayload = ReturnType<typeof queueNews.parse>

export function queueNewsFrame(payload: QueueNewsPayload): OutboundFrame<object> {
  return new OutboundFrame<object>({ role: 'fabric-queue-news', payload }, encodeJson)
}

/** @throws {FrameError} If the payload is invalid. */
export function readQueueNews(payload: unknown): QueueNewsPayload {
  return queueNews.parse(payload)
}
