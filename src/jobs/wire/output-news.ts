/**
 * With the `fabric-output` frame, the nodes of one PostgreSQL database pass chunks of jobs to each
 * other before those are stored. The frame is sent only to nodes that have announced `output/1`.
 */
import { encodeJson } from '../../core/wire/codec/json.ts'
import { OutboundFrame } from '../../core/wire/codec/outbound.ts'
import type { OutputBatch } from './job-output.ts'

export interface OutputNews {
  /** The jobs for which the sender has readers. Each is named by its queue's id and its own. */
  readonly wanted: readonly string[]
  /** A batch without lines says that the storage has reached its offset. */
  readonly batches: readonly OutputBatch[]
}

export function outputNewsFrame(payload: OutputNews): OutboundFrame<object> {
  return new OutboundFrame<object>({ role: 'fabric-output', payload }, encodeJson)
}
