/**
 * Measures what the fast path for WebSocket frames gains, which is the reason for its use of
 * private members of the `ws` library. Both contenders read the same masked frames from memory.
 */
import * as ws from 'ws'
import { type LibraryReceiver, readAheadOf } from '../src/core/transport/websocket/frame-reader.ts'
import { clientFraming } from '../src/core/transport/websocket/websocket-frames.ts'
import { WITHOUT_NODE } from './node.ts'
import type { BenchOptions } from './options.ts'
import { measurePairs } from './pairs.ts'
import { Report } from './report.ts'

/** The library exports `Receiver`, but its type declarations do not. */
const { Receiver } = ws as unknown as { Receiver: new (options: object) => LibraryReceiver }
const FRAMES_PER_CHUNK = 16
const CHUNKS = 5_000

export async function benchFrames({ runs }: BenchOptions): Promise<void> {
  const report = new Report('frames')
  report.note(WITHOUT_NODE)
  for (const bytes of [200, 2_000]) {
    const chunk = chunkOf(bytes)
    const outcome = await measurePairs(
      runs,
      async () => nanosecondsPerFrame(chunk, 'fast path'),
      async () => nanosecondsPerFrame(chunk, 'library'),
    )
    report.pair(`fast_vs_ws_${bytes}`, 'ns', [`fast_${bytes}`, `ws_${bytes}`], outcome, '< 1')
  }
  report.note('processor time per frame')
  report.print()
}

function chunkOf(bytes: number): Buffer {
  const chunk = Buffer.alloc(FRAMES_PER_CHUNK * (bytes + clientFraming.headerBytesMax))
  let end = 0
  for (let frame = 0; frame < FRAMES_PER_CHUNK; frame++)
    end = clientFraming.encode('x'.repeat(bytes), bytes, chunk, end)
  return chunk.subarray(0, end)
}

function nanosecondsPerFrame(chunk: Buffer, reader: 'fast path' | 'library'): number {
  const receiver = new Receiver({ isServer: true, maxPayload: 1e6, skipUTF8Validation: true })
  let frames = 0
  const received = (): void => {
    frames++
  }
  receiver.on('message', received)
  if (reader === 'fast path') readAheadOf(receiver, { received })
  const before = process.cpuUsage()
  for (let written = 0; written < CHUNKS; written++) receiver.write(chunk)
  const { system, user } = process.cpuUsage(before)
  return ((user + system) * 1000) / frames
}
