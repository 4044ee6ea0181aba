/**
 * Validates the payload of a `fabric-output` frame. It is separate from the encoder, so that a
 * client that reads output from the database does not load the schema library.
 */
import { Type } from 'typebox'
import { frameSchema } from '../../core/wire/codec/schema.ts'
import type { OutputNews } from './output-news.ts'

const outputNews = frameSchema(
  Type.Object({
    wanted: Type.Array(Type.String({ maxLength: 512 })),
    batches: Type.Array(Type.Tuple([Type.String(), Type.Integer(), Type.String()])),
  }),
)

/** @throws {FrameError} If the payload is invalid. */
export function readOutputNews(payload: unknown): OutputNews {
  return outputNews.parse(payload)
}
