/**
 * With the `fabric-limits` frame, a node asks a neighbour how large a publication may be on the
 * links beyond it. The frame is sent only to nodes that have announced `limits/1`. `nodes` lists
 * the receivers that the neighbour would relay to. It is null for a hub, which finds them itself,
 * apart from those in `except`, which the asking node serves.
 *
 *     {"role":"fabric-limits","payload":{"id":7,"topic":"news.today",
 *       "nodes":["ws://10.0.2.1:7400"],"except":[],"path":["ws://10.0.0.1:7400"]}}
 *     {"role":"fabric-limits","payload":{"id":7,
 *       "limit":{"bytes_max":100000,"node":"ws://10.0.2.1:7400"}}}
 *
 * A node also passes on the lowest limit of any link that it has heard of, if that is below the
 * default. Smaller publications need no question.
 *
 *     {"role":"fabric-limits","payload":{"lowest":100000}}
 */
import { Type } from 'typebox'
import { encodeJson } from '../codec/json.ts'
import { OutboundFrame } from '../codec/outbound.ts'
import { frameSchema } from '../codec/schema.ts'

const limitQuestion = frameSchema(
  Type.Object({
    id: Type.Number(),
    topic: Type.String(),
    nodes: Type.Union([Type.Array(Type.String()), Type.Null()]),
    except: Type.Array(Type.String()),
    path: Type.Array(Type.String()),
  }),
)
const limitAnswer = frameSchema(
  Type.Object({
    id: Type.Number(),
    /** It is null if the publication has no receiver there. */
    limit: Type.Union([
      Type.Object({ bytes_max: Type.Number(), node: Type.Union([Type.String(), Type.Null()]) }),
      Type.Null(),
    ]),
  }),
)
const lowestLimit = frameSchema(Type.Object({ lowest: Type.Number() }))

export type LimitQuestion = ReturnType<typeof limitQuestion.parse>
type LimitsPayload =
  LimitQuestion | ReturnType<typeof limitAnswer.parse> | ReturnType<typeof lowestLimit.parse>

export function limitsFrame(payload: LimitsPayload): OutboundFrame<object> {
  return new OutboundFrame<object>({ role: 'fabric-limits', payload }, encodeJson)
}

/** @throws {FrameError} If the payload is invalid. */
export function readLimitsFrame(payload: unknown): LimitsPayload {
  const has = (field: string) => typeof payload === 'object' && payload !== null && field in payload
  if (has('lowest')) return lowestLimit.parse(payload)
  return has('limit') ? limitAnswer.parse(payload) : limitQuestion.parse(payload)
}
