/** A kept span together with its node, and the links between such spans. */
import {
  isTraceId,
  traceIdOf,
  traceKeyOfMessage,
  UNIQUE_ID_CHARACTERS_MIN,
} from '../../../core/base/index.ts'
import { outcomeOfSpan, shownSubject } from '../../../core/telemetry/index.ts'
import type { KeptSpan, TracedWork } from '../../../core/wire/index.ts'

export interface SpanPlace {
  readonly node_id: string
  /** The name of the node. */
  readonly node: string
  readonly cluster_id: string
}

export interface NodeSpan extends KeptSpan, SpanPlace {}

const REQUEST = 'HTTP request'

export function tracedWorkOf(span: NodeSpan): TracedWork {
  const { at, cluster_id, error, id, ms, node, node_id, release = null, usual_ms } = span
  return {
    trace_id: traceIdOf(span.trace),
    id,
    ...shownSubject(span.subject),
    ...{ node, node_id, cluster_id, release, at },
    duration_ms: Math.round(ms * 10) / 10,
    ...(usual_ms !== undefined && { usual_ms: Math.round(usual_ms * 100) / 100 }),
    outcome: outcomeOfSpan(span),
    error,
  }
}

/** A link names the work that a span has started, such as `send to queue mails` with its id. */
export function linksBelow({ forwarded, name, steps }: KeptSpan): string[] {
  const started = [
    // A caller knows only the host of its HTTP request, and the callee only the route.
    ...steps.map((step) => (step.summary === undefined ? step : { id: step.id, name: REQUEST })),
    ...(forwarded ? [{ id: forwarded.id, name }] : []),
  ]
  return started.filter(({ id }) => id !== '').map((one) => `${one.name}\n${one.id}`)
}

/**
 * Returns the link under which the parent of a span lists it, if that link can be trusted to find
 * a parent with another trace id.
 */
export function linkAbove(span: KeptSpan): string | undefined {
  const { has_sender_trace, id, step_id, subject } = span
  if (subject.kind === 'message') return has_sender_trace ? undefined : linkOf(span)
  if (subject.kind === 'route') return step_id === undefined ? undefined : linkOf(span)
  return subject.kind === 'call' && id.length >= UNIQUE_ID_CHARACTERS_MIN ? linkOf(span) : undefined
}

export function linkOf({ id, step_id = id, subject: { kind, name } }: KeptSpan): string {
  if (kind === 'route') return `${REQUEST}\n${step_id}`
  return `${kind === 'message' ? 'send to queue ' : ''}${name}\n${id}`
}

/**
 * A sender with a tracer gives its messages its own trace id. So a message with another one is that
 * of an earlier sender, which has used the same id.
 */
export function mayBeParent(parent: KeptSpan, child: KeptSpan): boolean {
  const isGiven = (span: KeptSpan): boolean => isTraceId(span.trace) && !span.has_computed_trace
  return child.subject.kind !== 'message' || !isGiven(child) || !isGiven(parent)
}

/** The error of a job has the job's own id if its reader has not learnt that of the sender. */
export function hasTraceId({ id, subject, trace }: KeptSpan, prefixes: readonly string[]): boolean {
  const hasOther = subject.kind === 'message' && isTraceId(trace)
  const ids = [trace, ...(hasOther ? [traceKeyOfMessage(subject.name, id)] : [])].map(traceIdOf)
  return prefixes.some((prefix) => ids.some((one) => one.startsWith(prefix)))
}
