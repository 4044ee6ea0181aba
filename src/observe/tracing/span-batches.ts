/**
 * Batches spans for an exporter. Spans are collected into request bodies, which are sent one after
 * another. Spans that the exporter cannot keep up with are counted as lost.
 *
 * Spans are written into the body in small groups. The groups are small enough that the spans do
 * not outlive the heap's young generation, as they would if they waited for a whole request, and
 * large enough that the serialization code is warm.
 */
import type { Timers } from '../../core/base/index.ts'
import type { EndedSpan } from '../../core/telemetry/index.ts'

export interface SpanBatchesOptions {
  /** The text before and after the comma-separated spans of a request. */
  readonly head: string
  readonly tail: string
  /** The limits of one request. */
  readonly spansMax: number
  readonly bytesMax: number
  /**
   * The maximum number of waiting requests. Further spans are lost, as is a span that is too large
   * for any request.
   */
  readonly batchesMax: number
  /** How many spans are serialized together. */
  readonly writtenAtOnce: number
  /** The longest time that a span waits, as long as the exporter keeps up. */
  readonly intervalMs: number
  /** Resolves when the batch is finished, whether or not it was accepted. Must not reject. */
  readonly send: (batch: SpanBatch) => Promise<void>
  readonly onLost: (spans: number) => void
}

export interface SpanBatch {
  readonly body: Uint8Array
  readonly spans: number
}

/** The maximum number of UTF-8 bytes for one UTF-16 code unit. */
const BYTES_PER_UNIT = 3

export function createSpanBatches(timers: Timers, options: SpanBatchesOptions) {
  const { batchesMax, bytesMax, head, intervalMs, onLost, send, spansMax, tail, writtenAtOnce } =
    options
  /** Completed batches that are waiting to be sent. */
  let waiting: SpanBatch[] = []
  /** Spans that have ended but are not serialized yet. */
  let ended: EndedSpan[] = []
  let body = Buffer.alloc(0)
  let used = 0
  let spans = 0
  let sending: Promise<void> | undefined
  let isStopped = false
  const stopTimer = timers.every(intervalMs, () => {
    if (sending === undefined) flush()
  })

  function close(): void {
    if (spans === 0) return
    used += body.write(tail, used)
    waiting.push({ body: body.subarray(0, used), spans })
    spans = 0
  }

  function flush(): void {
    writeEnded()
    dispatch()
  }

  function dispatch(): void {
    close()
    sending ??= sendAll().finally(() => {
      sending = undefined
    })
  }

  async function sendAll(): Promise<void> {
    while (waiting.length > 0) {
      const [batch, ...more] = waiting as [SpanBatch, ...SpanBatch[]]
      waiting = more
      await send(batch)
    }
  }

  function hasRoomFor(span: string): boolean {
    return used + 1 + BYTES_PER_UNIT * (span.length + tail.length) <= bytesMax
  }

  function writeEnded(): void {
    const list = ended
    ended = []
    for (const span of list) write(span.text())
  }

  function write(span: string): void {
    if (spans > 0 && !hasRoomFor(span)) dispatch()
    if (waiting.length >= batchesMax) return onLost(1)
    if (spans === 0) {
      body = Buffer.allocUnsafeSlow(bytesMax)
      used = body.write(head)
      if (!hasRoomFor(span)) return onLost(1)
    } else used += body.write(',', used)
    used += body.write(span, used)
    if (++spans >= spansMax) dispatch()
  }

  return {
    add(span: EndedSpan) {
      if (isStopped) return onLost(1)
      ended.push(span)
      if (ended.length >= writtenAtOnce) writeEnded()
    },
    /** Sends all remaining spans. Spans that end afterwards are lost. */
    async stop() {
      isStopped = true
      stopTimer()
      flush()
      await sending
    },
  }
}
