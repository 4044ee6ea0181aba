/**
 * `fabric-tokens`: which signed tokens were revoked. Nodes that are linked send each other all they
 * know of, and each further one at once. It is sent only to nodes that announced `tokens/1`.
 *
 *     {"role":"fabric-tokens","payload":{"revoked":[{"id":"01J…","name":"anna","by":"eve","at":1800000000,"expires_at":1802592000}]}}
 */
import { Type } from 'typebox'
import { encodeJson } from '../codec/json.ts'
import { OutboundFrame } from '../codec/outbound.ts'
import { frameSchema } from '../codec/schema.ts'

const ID_CHARACTERS_MAX = 64
const NAME_CHARACTERS_MAX = 200
/** Characters in the name of whoever revokes a token. */
export const REVOKER_MAX = NAME_CHARACTERS_MAX

const revokedTokens = frameSchema(
  Type.Object({
    revoked: Type.Array(
      Type.Object({
        id: Type.String({ minLength: 1, maxLength: ID_CHARACTERS_MAX }),
        /** Whose token it is; empty: not known. */
        name: Type.String({ maxLength: NAME_CHARACTERS_MAX }),
        /** Who revoked it; empty: somebody of another cluster. */
        by: Type.String({ maxLength: REVOKER_MAX }),
        /** Unix seconds. */
        at: Type.Number(),
        /** When the token expires: then its revocation can be forgotten. */
        expires_at: Type.Number(),
      }),
    ),
  }),
)

export type RevokedToken = ReturnType<typeof revokedTokens.parse>['revoked'][number]

export function revokedTokensFrame(revoked: readonly RevokedToken[]): OutboundFrame<object> {
  return new OutboundFrame<object>({ role: 'fabric-tokens', payload: { revoked } }, encodeJson)
}

/** @throws FrameError */
export function readRevokedTokens(payload: unknown): readonly RevokedToken[] {
  return revokedTokens.parse(payload).revoked
}
