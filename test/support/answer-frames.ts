/**
 * Schemas for the frames that clients receive from a node. They are defined here because nodes only
 * write these frames.
 */
import { Type } from 'typebox'
import { CorrelationId, FreeObject, frameSchema, Maybe } from '../../src/core/wire/codec/schema.ts'
import { messageObject } from '../../src/core/wire/pubsub/pubsub.ts'

export const rpcResponseFrame = frameSchema(
  Type.Object({
    r: Type.Optional(Type.Unknown()),
    error: Maybe(
      Type.Object({
        code: Type.Integer(),
        message: Type.String(),
        details: Type.Optional(Type.Unknown()),
      }),
    ),
    u: Type.String(),
    intermediate_results: Type.Optional(Type.Array(FreeObject)),
    execution_summary: Maybe(FreeObject),
  }),
)

export const ackFrame = frameSchema(
  Type.Object({
    role: Type.Literal('pubsub-ack'),
    operation_id: Type.String(),
    success: Type.Boolean(),
    error: Maybe(Type.String()),
    u: CorrelationId,
  }),
)

export const notificationFrame = frameSchema(
  Type.Object({
    role: Type.Literal('pubsub-notification'),
    message: messageObject.schema,
    subscription_id: Type.String(),
    u: CorrelationId,
  }),
)
