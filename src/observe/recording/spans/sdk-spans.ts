/**
 * Passes the spans of the application's OpenTelemetry SDK to the node. An SDK has no public way to
 * add a processor once it has been created, so this joins its list of processors. An SDK that has
 * no such list is left alone.
 */
import { type Patch, registeredTracerProvider } from '../../../core/base/index.ts'

/** The members that the spans of versions 1 to 3 of the SDK have. Names are never read. */
export interface SdkSpan {
  readonly kind: number
  readonly ended: boolean
  readonly attributes: Readonly<Record<string, unknown>>
  readonly status: { readonly code: number }
  readonly events?: readonly {
    readonly name: string
    readonly attributes?: SdkSpan['attributes']
  }[]
  readonly instrumentationScope?: { readonly name: string }
  /** This is the name of the scope in version 1 of the SDK. */
  readonly instrumentationLibrary?: { readonly name: string }
  readonly parentSpanContext?: { readonly spanId: string }
  readonly parentSpanId?: string
  spanContext(): { readonly spanId: string }
}

export interface SpanReader {
  onStart(span: SdkSpan): void
  onEnd(span: SdkSpan): void
}

interface Processors {
  _spanProcessors: readonly object[]
}

export const SPAN_KINDS = { internal: 0, client: 2, producer: 3 } as const
export const ERROR_STATUS = 2
const LOOK_INTERVAL_MS = 5_000

/** It is set while a node waits for an SDK. */
let join: (() => void) | undefined

export function watchSdkSpans(patch: Patch, readers: readonly SpanReader[]): void {
  const processor = processorOf(patch, readers)
  const stopLooking = (): void => {
    clearInterval(timer)
    join = undefined
  }
  join = () => {
    const provider = Object(registeredTracerProvider())
    const list: Processors | undefined =
      provider._activeSpanProcessor ?? provider.activeSpanProcessor
    if (!Array.isArray(list?._spanProcessors)) return
    stopLooking()
    // The array itself may belong to the application.
    if (!Reflect.set(list, '_spanProcessors', [...list._spanProcessors, processor]))
      return patch.failed(new TypeError('the list of span processors is frozen'))
    patch.onUndo(() => {
      list._spanProcessors = list._spanProcessors.filter((other) => other !== processor)
    })
  }
  const timer = setInterval(lookForSdk, LOOK_INTERVAL_MS).unref()
  patch.onUndo(stopLooking)
  lookForSdk()
}

/**
 * Joins an SDK that has been registered since the last look. It is cheap enough for each request.
 */
export function lookForSdk(): void {
  join?.()
}

/** Returns the name of the tracer that has made a span, such as that of an instrumentation. */
export function tracerOf(span: SdkSpan): string {
  return (span.instrumentationScope ?? span.instrumentationLibrary)?.name ?? ''
}

function processorOf(patch: Patch, readers: readonly SpanReader[]) {
  const read = (event: keyof SpanReader) => (span: SdkSpan) => {
    try {
      for (const reader of readers) reader[event](span)
    } catch (error) {
      patch.failed(error)
    }
  }
  return {
    onStart: read('onStart'),
    onEnd: read('onEnd'),
    async forceFlush() {},
    async shutdown() {},
  }
}
