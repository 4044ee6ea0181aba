/** Decides to which trace a message belongs, and returns the headers that say so. */
import {
  activeTraceContext,
  currentScope,
  depthIn,
  depthOfSend,
  TRACE_DEPTH_MAX,
  type Tracer,
  type TraceSpan,
  traceIdIn,
  withDepth,
} from '../../core/base/index.ts'
import type { MessageHeaders } from '../../core/client/headers.ts'
import { keptTraceHeaders, sendSpan, traceHeaders } from '../../core/client/traced-call.ts'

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
  // A handler may pass on the headers of its message, which would keep that message's depth.
  const own = depth > 1 ? withoutTrace(given, scope?.traceKey) : given
  // Without these headers, a message has its own id, and its kept trace is linked to its sender's.
  const traceKey = isNew ? undefined : scope?.traceKey
  const trace = span ? traceHeaders(span.context) : traceKey && keptTraceHeaders(traceKey)
  if (!trace || (!span && own?.traceparent !== undefined)) return { span, headers: own }
  // With a span, even a depth of 1 is stated, because the tracer passes it on through calls.
  if (!span && depth === 1) return { span, headers: { ...trace, ...own } }
  const tracestate = withDepth(trace.tracestate, isNew ? 1 : depth)
  return { span, headers: { ...trace, tracestate, ...own } }
}

function withoutTrace(
  headers: MessageHeaders | undefined,
  traceKey: string | undefined,
): MessageHeaders | undefined {
  if (traceKey === undefined || traceIdIn(headers?.traceparent) !== traceKey) return headers
  const { traceparent: _, tracestate: __, ...others } = headers as MessageHeaders
  return others
}
