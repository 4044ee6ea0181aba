/**
 * Records for a standard stream, one write per record: the log goes to standard error, alerts of
 * the console channel to standard output.
 *
 * Neither may bring its node down: a reader that went away (EPIPE) or a full disk loses records,
 * which are counted, and nothing else. On pipes that are written asynchronously, records are lost
 * rather than kept without bound when the reader is too slow.
 */
/** Bytes that may wait in the stream before records are dropped. */
const waitingBytesMax = 8 * 1024 * 1024

/** The part of a writable stream this needs. */
export interface RecordStream {
  readonly writable: boolean
  readonly writableLength: number
  write(text: string): boolean
  on(event: 'error', listener: () => void): unknown
  listenerCount(event: 'error'): number
}

/** False where the record was lost. */
export type StreamSink = (record: string) => boolean

/** Any number of sinks may share a stream. */
export function createStreamSink(stream: RecordStream): StreamSink {
  if (stream.listenerCount('error') === 0) stream.on('error', ignore)
  return (record) => {
    if (!stream.writable || stream.writableLength > waitingBytesMax) return false
    stream.write(`${record}\n`)
    // Standard streams come back to life after an error: only right after the write does `writable`
    // show that it failed.
    return stream.writable
  }
}

/** Without a listener the stream's error would end the process. */
function ignore(): void {}
