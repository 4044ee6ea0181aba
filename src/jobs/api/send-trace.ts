/** Decides to which trace a message belongs, and returns the headers that say so. */
import {
  activeTraceContext,
  currentScope,
  depthIn,
  depthOfSend,
  TRACE_DEPTH_MAX,
  type Tracer,
  type TraceSpan,
  withDepth,
} from '../../core/base/index.ts'
import type { MessageHeaders } from '../../core/client/headers.ts'
import {
  sendSpan,
  traceHeaders,
  withKeptTrace,
  withoutInheritedTrace,
} from '../../core/client/traced-call.ts'

interface SendTrace {
  readonly span: TraceSpan | undefined
  readonly headers: MessageHeaders | undefined
}

export function traceOfSend(
  tracer: Tracer | undefined,
  queue: string,
  given: MessageHeaders | undefined,
): SendTrace {
  const scope = currentScope()
  const around = tracer ? activeTraceContext() : undefined
  const inherited = depthIn(around?.tracestate) ?? 0
  const depth = Math.max(depthOfSend(scope), inherited + 1)
  const isNew = depth > TRACE_DEPTH_MAX
  const span = sendSpan(tracer, queue, isNew ? around : undefined)
  if (span === undefined) return { span, headers: withKeptTrace(given, depth) }
  const trace = traceHeaders(span.context)
  // With a span, even a depth of 1 is stated, because the tracer passes it on through calls.
  const tracestate = withDepth(trace.tracestate, isNew ? 1 : depth)
  return { span, headers: { ...trace, tracestate, ...withoutInheritedTrace(given, depth) } }
}
