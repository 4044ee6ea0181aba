/**
 * The `fabric-tokens` frame lists revoked signed tokens. When two nodes connect, they send each
 * other all revocations that they know of, and after that each new one immediately. The frame is
 * sent only to nodes that have announced `tokens/1`.
 *
 *     {"role":"fabric-tokens","payload":{"revoked":[{"id":"01J…","name":"anna",
 *       "by":"eve","at":1800000000,"expires_at":1802592000}]}}
 */
import { Type } from 'typebox'
import { encodeJson } from '../codec/json.ts'
import { OutboundFrame } from '../codec/outbound.ts'
import { frameSchema } from '../codec/schema.ts'

const ID_CHARACTERS_MAX = 64
const NAME_CHARACTERS_MAX = 200
/** The maximum length of the name of the user who revokes a token. */
export const REVOKER_MAX = NAME_CHARACTERS_MAX

const revokedTokens = frameSchema(
  Type.Object({
    revoked: Type.Array(
      Type.Object({
        id: Type.String({ minLength: 1, maxLength: ID_CHARACTERS_MAX }),
        /** The name of the token's holder, or an empty string if it is unknown. */
        name: Type.String({ maxLength: NAME_CHARACTERS_MAX }),
        /**
         * The user who revoked the token, or an empty string if it was revoked in another cluster.
         */
        by: Type.String({ maxLength: REVOKER_MAX }),
        /** The time of the revocation, in Unix seconds. */
        at: Type.Number(),
        /** The token's expiry time, after which its revocation can be forgotten. */
        expires_at: Type.Number(),
      }),
    ),
  }),
)

export type RevokedToken = ReturnType<typeof revokedTokens.parse>['revoked'][number]

export function revokedTokensFrame(revoked: readonly RevokedToken[]): OutboundFrame<object> {
  return new OutboundFrame<object>({ role: 'fabric-tokens', payload: { revoked } }, encodeJson)
}

/** @throws {FrameError} If the payload is invalid. */
export function readRevokedTokens(payload: unknown): readonly RevokedToken[] {
  return revokedTokens.parse(payload).revoked
}
