/**
 * With the `fabric-backlog` frame, a node asks another node for the messages that a new
 * subscription has missed, and receives them. It is sent only to nodes that have announced
 * `backlog/1`.
 *
 *     {"role":"fabric-backlog","payload":{"id":"01J…",
 *       "patterns":[{"pattern":"news.#","exact":false}],"seconds":60}}
 *     {"role":"fabric-backlog","payload":{"id":"01J…",
 *       "messages":["{\"topic\":\"news.today\",…}"]}}
 *
 * Messages are sent as JSON strings, so that the numbers in them keep their exact form. An answer
 * also has `losses`.
 *
 * A node also answers a check. It repeats the number, and says whether it has failed to
 * forward a message since its last answer. It may report that unasked, with the number 0.
 *
 *     {"role":"fabric-backlog","payload":{"check":81250}}
 *     {"role":"fabric-backlog","payload":{"check":81250,"refused":false}}
 */
import { Type } from 'typebox'
import { encodeJson } from '../codec/json.ts'
import { OutboundFrame } from '../codec/outbound.ts'
import { frameSchema } from '../codec/schema.ts'

const backlogRequest = frameSchema(
  Type.Object({
    id: Type.String(),
    patterns: Type.Array(Type.Object({ pattern: Type.String(), exact: Type.Boolean() })),
    seconds: Type.Number(),
  }),
)
const backlogAnswer = frameSchema(
  Type.Object({
    id: Type.String(),
    messages: Type.Array(Type.String()),
    /** What the answer may lack. */
    losses: Type.Optional(
      Type.Object({
        /** Identifies the answering process. */
        instance: Type.String(),
        /**
         * The id of the newest message that each matching topic has dropped in the requested time.
         */
        dropped: Type.Array(Type.String()),
        /** Whether the node has restarted or lost a link within its cluster in that time. */
        lost_node: Type.Boolean(),
      }),
    ),
  }),
)
const linkCheck = frameSchema(
  Type.Object({ check: Type.Number(), refused: Type.Optional(Type.Boolean()) }),
)

export type LinkCheck = ReturnType<typeof linkCheck.parse>
export type BacklogRequest = ReturnType<typeof backlogRequest.parse>
export type BacklogAnswer = ReturnType<typeof backlogAnswer.parse>

export function backlogFrame(
  payload: BacklogRequest | BacklogAnswer | LinkCheck,
): OutboundFrame<object> {
  return new OutboundFrame<object>({ role: 'fabric-backlog', payload }, encodeJson)
}

/** @throws {FrameError} If the payload is invalid. */
export function readBacklogFrame(payload: unknown): BacklogRequest | BacklogAnswer | LinkCheck {
  const has = (field: string) => typeof payload === 'object' && payload !== null && field in payload
  if (has('check')) return linkCheck.parse(payload)
  return has('messages') ? backlogAnswer.parse(payload) : backlogRequest.parse(payload)
}
