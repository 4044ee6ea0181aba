/**
 * Ends the traces of endless work. A message that a handler sends is one deeper than the message
 * that it handles, and at a certain depth a send begins a new trace. The depth travels as a member
 * of `tracestate`, which nodes, events and OpenTelemetry already pass on.
 * https://www.w3.org/TR/trace-context/#tracestate-header
 */
import { isTraceId, ownTraceKey } from './trace-ids.ts'
import type { WorkScope } from './work-scope.ts'

/** A trace has at most this many messages in a row. */
export const TRACE_DEPTH_MAX = 20
const DEPTH_KEY = 'mpreg-depth'
const DEPTH_MEMBER = /^\s*mpreg-depth=(\d{1,4})\s*$/
/** Far more calls than a trace can show must send before they are taken for a loop. */
const SENDING_CALLS_MAX = 500
const TRACES_MAX = 1_000

/** How many calls have sent messages in each trace, as far as this process knows. */
const sendingCalls = /* @__PURE__ */ new Map<string, number>()
const counted = /* @__PURE__ */ new WeakSet<WorkScope>()

/** Returns undefined if the depth is not stated. That of a chain's first message is 1. */
export function depthIn(tracestate: string | undefined): number | undefined {
  for (const member of tracestate?.split(',') ?? []) {
    const depth = DEPTH_MEMBER.exec(member)?.[1]
    if (depth !== undefined) return Number(depth)
  }
  return undefined
}

/** The specification puts a changed member first. */
export function withDepth(tracestate: unknown, depth: number): string {
  const others = typeof tracestate === 'string' ? tracestate.split(',') : []
  return [`${DEPTH_KEY}=${depth}`, ...others.filter((one) => !DEPTH_MEMBER.test(one))].join(',')
}

/** Returns the depth of a message that the present code sends. */
export function depthOfSend(scope: WorkScope | undefined): number {
  const depth = (scope?.outer ?? scope)?.traceDepth
  if (depth !== undefined) return depth + 1
  return scope !== undefined && isInLoop(scope) ? TRACE_DEPTH_MAX + 1 : 1
}

/** A run that has continued as a new one has a trace for each generation. */
export function traceKeyOfGeneration(queue: string, id: string, generation: number): string {
  return `${ownTraceKey(queue, id)}\n${generation}`
}

/**
 * A call or an HTTP request carries no depth. A trace in which very many of them have sent messages
 * is therefore taken for a loop.
 */
function isInLoop(scope: WorkScope): boolean {
  const { traceKey } = scope
  if (traceKey === undefined || !isTraceId(traceKey)) return false
  const calls = (sendingCalls.get(traceKey) ?? 0) + (counted.has(scope) ? 0 : 1)
  counted.add(scope)
  // The least recently used trace is forgotten first.
  sendingCalls.delete(traceKey)
  sendingCalls.set(traceKey, calls)
  if (sendingCalls.size > TRACES_MAX)
    sendingCalls.delete(sendingCalls.keys().next().value as string)
  return calls > SENDING_CALLS_MAX
}
