/**
 * The `fabric-silences` frame lists silences, which mark something as planned work until a given
 * time. When two nodes connect, they send each other all silences that they know of, and after that
 * each new one immediately. The frame is sent only to nodes that have announced `silences/1`.
 *
 *     {"role":"fabric-silences","payload":{"silences":[{"subject":"kind","id":"clock_skewed",
 *       "by":"eve","reason":"new time server","at":1800000000,"until":1800003600}]}}
 *
 * For each subject and id, the latest silence wins. A silence is ended early by a newer one whose
 * end time equals its creation time.
 */
import { Type } from 'typebox'
import { encodeJson } from '../codec/json.ts'
import { OutboundFrame } from '../codec/outbound.ts'
import { frameSchema } from '../codec/schema.ts'
import { REASON_MAX } from '../monitoring/management-actions.ts'
import { SILENCED_SUBJECTS, type Silence } from '../monitoring/management-silences.ts'

const ID_CHARACTERS_MAX = 500
/** The maximum length of the name of the user who creates a silence. */
export const SILENCER_MAX = 300

const sharedSilences = frameSchema(
  Type.Object({
    silences: Type.Array(
      Type.Object({
        subject: Type.Enum([...SILENCED_SUBJECTS]),
        id: Type.String({ minLength: 1, maxLength: ID_CHARACTERS_MAX }),
        by: Type.String({ maxLength: SILENCER_MAX }),
        reason: Type.String({ maxLength: REASON_MAX }),
        /** The times at which the silence was created and at which it ends, in Unix seconds. */
        at: Type.Number(),
        until: Type.Number(),
      }),
    ),
  }),
)

export function silencesFrame(silences: readonly Silence[]): OutboundFrame<object> {
  return new OutboundFrame<object>({ role: 'fabric-silences', payload: { silences } }, encodeJson)
}

/** @throws {FrameError} If the payload is invalid. */
export function readSilences(payload: unknown): readonly Silence[] {
  return sharedSilences.parse(payload).silences
}
