/**
 * Sends spans to a collector. They are encoded as OTLP JSON and sent by the OpenTelemetry SDK's
 * exporter, which handles its own environment variables and retries. Only a node that has a
 * collector configured loads this file.
 *
 * An unreachable collector causes only lost spans and one warning per interval. The queue is
 * bounded, and so is the time that a stopping node waits for the last batch.
 */
import * as api from '@opentelemetry/api'
import {
  convertLegacyHttpOptions,
  createOtlpHttpExportDelegate,
} from '@opentelemetry/otlp-exporter-base/node-http'
import { JsonTraceSerializer, TraceExporterMetricsHelper } from '@opentelemetry/otlp-transformer'
import { asOwnRequest, type Env } from '../../core/base/index.ts'
import {
  createBaggageCarrier,
  createOtlpRecorder,
  createSampling,
  logOncePer,
  otlpRequestAround,
} from '../../core/telemetry/index.ts'
import { errorLine } from '../../core/wire/index.ts'
import { createSpanBatches, type SpanBatch } from './span-batches.ts'

export interface OtlpOptions {
  /**
   * The URL of the collector. `/v1/traces` is appended unless the URL already ends with it, or the
   * collector answers the longer URL with 404.
   */
  readonly endpoint: string
  /** Whether to use the URL as it is. */
  readonly isExact: boolean
  /** The fraction of operations without a trace context that start a new trace. */
  readonly sampleRatio: number
  /**
   * Used as the service name unless the environment sets one, so all nodes of a cluster form one
   * service (semantic conventions, Service).
   */
  readonly clusterId: string
  readonly nodeName: string
  readonly nodeId: string
  /** The version of MPREG. */
  readonly version: string
  /** The release of the application, which OpenTelemetry calls the version of the service. */
  readonly release?: string | null | undefined
  readonly environment: Readonly<Record<string, string | undefined>>
}

export interface OtlpSnapshot {
  readonly spans_exported: number
  /**
   * Spans that were lost because the collector was unreachable, refused them or did not keep up.
   */
  readonly spans_lost: number
  readonly exports_failed: number
  readonly last_error: string | null
}

export type Otlp = ReturnType<typeof createOtlp>

/** The limits of one export request. A span takes about 600 bytes. */
const SPANS_MAX = 512
const BYTES_MAX = 512 * 1024
/** How many spans are serialized together. */
const WRITTEN_AT_ONCE = 32
/** The maximum number of export requests that wait behind the one in flight. */
const BATCHES_MAX = 16
const EXPORT_INTERVAL_MS = 1_000
const EXPORT_TIMEOUT_MS = 5_000
const STOP_TIMEOUT_MS = 2_000
const WARNING_INTERVAL_MS = 60_000
const NAME = 'mpreg'
const TRACES_PATH = '/v1/traces'

export function createOtlp({ clock, log, random, timers }: Env, options: OtlpOptions) {
  const { sampleRatio, version } = options
  const counts = { spans_exported: 0, spans_lost: 0, exports_failed: 0 }
  let lastError: string | null = null
  const scope = log.scope('core.tracing')
  const warnings = logOncePer({ clock, intervalMs: WARNING_INTERVAL_MS })
  const url = options.isExact ? new URL(options.endpoint) : tracesUrl(options.endpoint)
  const shown = `${url.origin}${url.pathname}`
  const exportBatch = createFallingBack(url, new URL(options.endpoint))

  async function send(batch: SpanBatch): Promise<void> {
    const { failure, refused } = await exportBatch(batch)
    counts.spans_exported += batch.spans - refused
    if (failure === undefined) return
    counts.exports_failed++
    counts.spans_lost += refused
    lastError = failure
    warnings.log('collector', (more) =>
      scope.warn(
        `${refused} spans were not accepted by the collector at ${shown}: ${failure}; the node continues without them${more}`,
      ),
    )
  }

  const batches = createSpanBatches(timers, {
    ...otlpRequestAround(resourceOf(options), { name: NAME, version }),
    spansMax: SPANS_MAX,
    bytesMax: BYTES_MAX,
    batchesMax: BATCHES_MAX,
    writtenAtOnce: WRITTEN_AT_ONCE,
    intervalMs: EXPORT_INTERVAL_MS,
    send,
    onLost(spans) {
      counts.spans_lost += spans
      warnings.log('queue', (more) =>
        scope.warn(
          `the collector at ${shown} cannot keep up, so some spans are lost; lower the sample rate${more}`,
        ),
      )
    },
  })
  return {
    recorder: createOtlpRecorder({
      api,
      random,
      samples: createSampling(random, sampleRatio),
      onEnd: batches.add,
    }),
    carrier: createBaggageCarrier(api),
    snapshot: (): OtlpSnapshot => ({ ...counts, last_error: lastError }),
    /** Sends the remaining spans, waiting only briefly. */
    async stop() {
      let cancel = (): void => {}
      const impatience = new Promise<void>((resolve) => {
        cancel = timers.after(STOP_TIMEOUT_MS, resolve)
      })
      try {
        await Promise.race([batches.stop(), impatience])
      } finally {
        cancel()
      }
    },
  }
}

/**
 * Appends the traces path to a base URL, whether or not that URL has a path of its own (OTLP
 * Exporter, Endpoint URLs).
 */
function tracesUrl(endpoint: string): URL {
  const url = new URL(endpoint)
  if (!url.pathname.endsWith(TRACES_PATH))
    url.pathname = url.pathname.replace(/(?<!\/)\/*$/, TRACES_PATH)
  return url
}

/**
 * Returns the resource attributes of the spans. The OpenTelemetry SDK's environment variables take
 * precedence.
 */
function resourceOf(options: OtlpOptions): Readonly<Record<string, string>> {
  const { clusterId, environment, nodeId, nodeName, release, version } = options
  const { OTEL_RESOURCE_ATTRIBUTES: attributes = '', OTEL_SERVICE_NAME: service = '' } = environment
  return {
    'service.name': clusterId,
    'service.instance.id': nodeId,
    'service.version': release || version,
    'mpreg.node.name': nodeName,
    ...resourceAttributes(attributes),
    ...(service !== '' && { 'service.name': service }),
  }
}

/** Parses comma-separated, percent-encoded `key=value` pairs. Malformed entries are skipped. */
function resourceAttributes(text: string): Readonly<Record<string, string>> {
  const pairs = text.split(',').flatMap((pair) => {
    const [, key, value] = /^\s*([^=\s]+)\s*=\s*(.*?)\s*$/.exec(pair) ?? []
    if (key === undefined || value === undefined) return []
    try {
      return [[key, decodeURIComponent(value)] as const]
    } catch {
      return [[key, value] as const]
    }
  })
  return Object.fromEntries(pairs)
}

/** The result of exporting a batch. */
interface Outcome {
  /** Undefined if the collector accepted the whole batch. */
  readonly failure: string | undefined
  /** The number of spans that were not accepted. */
  readonly refused: number
  /** The collector answered 404. */
  readonly isNotFound?: boolean
}

/**
 * A URL with a path of its own may be the collector's whole address. So after a 404 the other of
 * the two URLs is tried, and the one that the collector knows is kept.
 */
function createFallingBack(appended: URL, given: URL): (batch: SpanBatch) => Promise<Outcome> {
  let current = createExporter(appended.href)
  if (given.pathname === '/' || given.href === appended.href) return current
  let other = createExporter(given.href)
  return async (batch) => {
    const outcome = await current(batch)
    if (outcome.isNotFound !== true) return outcome
    const second = await other(batch)
    if (second.failure === undefined) [current, other] = [other, current]
    return second
  }
}

/**
 * Returns a function that sends one batch at a time and never rejects. An unanswered request keeps
 * the process alive for at most {@link EXPORT_TIMEOUT_MS}.
 */
function createExporter(url: string): (batch: SpanBatch) => Promise<Outcome> {
  const options = convertLegacyHttpOptions(
    { url, timeoutMillis: EXPORT_TIMEOUT_MS },
    'TRACES',
    'v1/traces',
    {
      'Content-Type': 'application/json',
    },
  )
  /** The number of spans in the batch that is in flight. */
  let spansUnderWay = 0
  /** Set if the collector accepted only part of the batch. */
  let partial: Outcome | undefined
  const serializer = {
    serializeRequest: ({ body }: SpanBatch) => body,
    deserializeResponse(data: Uint8Array) {
      const response = JsonTraceSerializer.deserializeResponse(data)
      const { errorMessage, rejectedSpans } = response.partialSuccess ?? {}
      const refused = Math.min(Number(rejectedSpans ?? 0), spansUnderWay)
      if (refused > 0)
        partial = { failure: errorMessage || 'the collector gives no reason', refused }
      return response
    },
  }
  const spanCounts = {
    name: TraceExporterMetricsHelper.name,
    countItems: ({ spans }: SpanBatch) => spans,
  }
  const delegate = createOtlpHttpExportDelegate(
    options,
    serializer,
    'otlp_http_span_exporter',
    spanCounts,
    undefined,
  )
  const send = (batch: SpanBatch) =>
    new Promise<Outcome>((resolve) => {
      spansUnderWay = batch.spans
      partial = undefined
      delegate.export(batch, ({ code, error }) => {
        if (code === 0) resolve(partial ?? { failure: undefined, refused: 0 })
        else
          resolve({
            failure: error === undefined ? 'the export failed' : errorLine(error),
            refused: batch.spans,
            isNotFound: error !== undefined && 'code' in error && error.code === 404,
          })
      })
    })
  return (batch) => asOwnRequest(url, () => send(batch))
}
