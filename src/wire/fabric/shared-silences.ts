/**
 * `fabric-silences`: what is planned work, and until when. Nodes that are linked send each other
 * all they know of, and each further one at once. It is sent only to nodes that announced
 * `silences/1`.
 *
 *     {"role":"fabric-silences","payload":{"silences":[{"subject":"kind","id":"clock_skewed",
 *       "by":"eve","reason":"new time server","at":1800000000,"until":1800003600}]}}
 *
 * For each thing the latest counts. One that was ended before its time ends when it was made.
 */
import { Type } from 'typebox'
import { encodeJson } from '../codec/json.ts'
import { OutboundFrame } from '../codec/outbound.ts'
import { frameSchema } from '../codec/schema.ts'
import { REASON_MAX } from '../monitoring/management-actions.ts'
import { SILENCED_SUBJECTS, type Silence } from '../monitoring/management-silences.ts'

const ID_CHARACTERS_MAX = 500
/** Characters in the name of whoever silences something. */
export const SILENCER_MAX = 300

const sharedSilences = frameSchema(
  Type.Object({
    silences: Type.Array(
      Type.Object({
        subject: Type.Enum([...SILENCED_SUBJECTS]),
        id: Type.String({ minLength: 1, maxLength: ID_CHARACTERS_MAX }),
        by: Type.String({ maxLength: SILENCER_MAX }),
        reason: Type.String({ maxLength: REASON_MAX }),
        /** Unix seconds. */
        at: Type.Number(),
        until: Type.Number(),
      }),
    ),
  }),
)

export function silencesFrame(silences: readonly Silence[]): OutboundFrame<object> {
  return new OutboundFrame<object>({ role: 'fabric-silences', payload: { silences } }, encodeJson)
}

/** @throws FrameError */
export function readSilences(payload: unknown): readonly Silence[] {
  return sharedSilences.parse(payload).silences
}
