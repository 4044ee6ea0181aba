import { encodeJson, RawJson } from '../../../core/wire/index.ts'

/**
 * Returns a payload as JSON text, which is how queues keep it.
 * @throws {EncodingError} If the payload cannot be encoded.
 */
export function rawOf(payload: unknown): RawJson {
  return payload instanceof RawJson ? payload : new RawJson(encodeJson(payload))
}
