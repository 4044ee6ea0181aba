/**
 * Creates a node's tracer. Its spans go to the configured collector. Without one, they go to the
 * OpenTelemetry SDK that the application registers, even if it does so after the node has started.
 */

import { type Env, isOpenTelemetryRegistered, SOFTWARE_VERSION } from '../../core/base/index.ts'
import type { Settings } from '../../core/settings/index.ts'
import {
  type BaggageCarrier,
  createBaggageCarrier,
  createOpenTelemetryRecorder,
  createTracer,
  errorFormsOf,
  type SpanRecorder,
} from '../../core/telemetry/index.ts'
import { InvalidOptionError } from '../../core/wire/index.ts'
import { chooseExport } from './export-choice.ts'
import type { Otlp } from './otlp.ts'

export interface NodeTracingDeps {
  readonly env: Env
  readonly settings: Settings
  readonly nodeId: () => string
}

export type NodeTracing = ReturnType<typeof createNodeTracing>

export function createNodeTracing({ env, nodeId, settings }: NodeTracingDeps) {
  const choice = chooseExport(settings, process.env)
  let recorder: SpanRecorder | undefined
  let carrier: BaggageCarrier | undefined
  let otlp: Otlp | undefined
  let loading: Promise<void> | undefined

  async function openCollector(endpoint: string): Promise<void> {
    await import('@opentelemetry/api').catch((cause: unknown) => {
      throw new InvalidOptionError(
        'sending traces to a collector needs the package @opentelemetry/api: add it to your dependencies',
        { cause },
      )
    })
    const { createOtlp } = await import('./otlp.ts')
    otlp = createOtlp(env, {
      endpoint,
      isExact: choice.isExact,
      sampleRatio: choice.sampleRatio,
      clusterId: settings.clusterId,
      nodeName: settings.name,
      nodeId: nodeId(),
      version: SOFTWARE_VERSION,
      release: settings.release,
      environment: process.env,
    })
    recorder = otlp.recorder
    carrier = otlp.carrier
  }

  /** Connects to the application's OpenTelemetry SDK. */
  async function join(): Promise<void> {
    const api = await import('@opentelemetry/api')
    carrier = createBaggageCarrier(api)
    recorder = createOpenTelemetryRecorder({
      api,
      tracer: api.trace.getTracer('mpreg', SOFTWARE_VERSION),
    })
  }

  /**
   * Checks whether an SDK has been registered by now. The first requests after that are not traced,
   * because the API is still loading.
   */
  function look(): SpanRecorder | undefined {
    if (recorder === undefined && choice.endpoint === undefined && isOpenTelemetryRegistered())
      loading ??= join()
    return recorder
  }

  const tracer = createTracer({
    clock: env.clock,
    errors: errorFormsOf(env.log),
    node: nodeId,
    recorder: look,
    carrier: () => carrier,
  })
  return {
    tracer,
    /** An SDK has its own instrumentations for HTTP, whose spans the node must not repeat. */
    httpTracer: () => (otlp === undefined || isOpenTelemetryRegistered() ? undefined : tracer),
    /** Returns undefined if there is nothing to wait for. */
    start() {
      for (const warning of choice.warnings) env.log.scope('core.tracing').warn(warning)
      if (choice.endpoint !== undefined) return openCollector(choice.endpoint)
      look()
      return loading
    },
    async stop() {
      await otlp?.stop()
    },
    /** Returns the export counters, or undefined if no collector is configured. */
    snapshot: () => otlp?.snapshot(),
  }
}
