/**
 * Writes records to a standard stream, with one write per record. The log goes to standard error,
 * and alerts of the console channel go to standard output.
 *
 * Neither stream may crash the node. If the reader has gone away (EPIPE) or the disk is full,
 * records are lost and counted, and nothing else happens. If a pipe is written asynchronously and
 * its reader is too slow, records are dropped rather than buffered without limit.
 */
/** The number of bytes that may be buffered in the stream before records are dropped. */
const waitingBytesMax = 8 * 1024 * 1024

/** The part of a writable stream that a sink needs. */
export interface RecordStream {
  readonly writable: boolean
  readonly writableLength: number
  write(text: string): boolean
  on(event: 'error', listener: () => void): unknown
  listenerCount(event: 'error'): number
}

/** Writes a record. Returns false if the record was lost. */
export type StreamSink = (record: string) => boolean

/** Any number of sinks may share a stream. */
export function createStreamSink(stream: RecordStream): StreamSink {
  if (stream.listenerCount('error') === 0) stream.on('error', ignore)
  return (record) => {
    if (!stream.writable || stream.writableLength > waitingBytesMax) return false
    stream.write(`${record}\n`)
    // Standard streams become writable again after an error, so `writable` shows a failure only
    // right after the write.
    return stream.writable
  }
}

/** Without a listener, an error on the stream would end the process. */
function ignore(): void {}
