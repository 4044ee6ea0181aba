/**
 * With the `fabric-output` frame, the nodes of one PostgreSQL database pass chunks of jobs to each
 * other before those are stored. The frame is sent only to nodes that have announced `output/1`.
 */
import { Type } from 'typebox'
import { encodeJson } from '../codec/json.ts'
import { OutboundFrame } from '../codec/outbound.ts'
import { frameSchema } from '../codec/schema.ts'
import type { OutputBatch } from '../systems/job-output.ts'

export interface OutputNews {
  /** The jobs for which the sender has readers. Each is named by its queue's id and its own. */
  readonly wanted: readonly string[]
  /** A batch without lines says that the storage has reached its offset. */
  readonly batches: readonly OutputBatch[]
}

const outputNews = frameSchema(
  Type.Object({
    wanted: Type.Array(Type.String({ maxLength: 512 })),
    batches: Type.Array(Type.Tuple([Type.String(), Type.Integer(), Type.String()])),
  }),
)

export function outputNewsFrame(payload: OutputNews): OutboundFrame<object> {
  return new OutboundFrame<object>({ role: 'fabric-output', payload }, encodeJson)
}

/** @throws {FrameError} If the payload is invalid. */
export function readOutputNews(payload: unknown): OutputNews {
  return outputNews.parse(payload)
}
