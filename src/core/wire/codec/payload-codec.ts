/**
 * Encodes and decodes the payloads of the `fabric-message` envelope, which are distinguished by
 * `kind`. Each system has its own codec. A node that only forwards a message does not decode its
 * payload, because the envelope carries it as text.
 */
import { errorLine, FrameError } from '../errors.ts'
import type { RecordField, RecordOf } from './fields.ts'
import { RawJson } from './json.ts'

export interface PayloadCodec<P> {
  /**
   * Decodes a payload. Its text has not been validated and may not even be JSON.
   * @param now The current time in Unix seconds, used for any missing timestamp.
   */
  decode(payload: RawJson, now: number): { readonly payload: P } | { readonly rejected: string }
  encode(payload: P): RawJson
}

/** @param records The record declarations, keyed by their `kind`. */
export function payloadCodec<R extends Readonly<Record<string, RecordField<unknown>>>>(
  records: R,
): PayloadCodec<RecordOf<R[keyof R]>> {
  type Payload = RecordOf<R[keyof R]>
  const byKind = new Map(Object.entries(records))
  return {
    decode({ text }, now) {
      try {
        const parsed = JSON.parse(text) as { readonly kind?: unknown } | null
        if (typeof parsed !== 'object' || parsed === null)
          return { rejected: 'payload is not an object' }
        const reader = byKind.get(String(parsed.kind))
        if (reader === undefined)
          return { rejected: `unknown kind ${JSON.stringify(String(parsed.kind))}` }
        return { payload: reader.read(parsed, { text, now, dropped: [] }, 0) as Payload }
      } catch (error) {
        return { rejected: error instanceof FrameError ? error.message : errorLine(error) }
      }
    },
    encode: (payload) =>
      new RawJson(
        (byKind.get((payload as { readonly kind: string }).kind) as RecordField<unknown>).write(
          payload,
        ),
      ),
  }
}
