/**
 * Lets a node measure the calls that the code of its process makes, as their caller sees them.
 * Clients report here too, so this file only finds the node, which does the recording.
 */
import type { Cancel } from '../env.ts'
import type { WorkScope } from './work-scope.ts'

/**
 * One call at its caller. Only the first report of its end counts, except that a stream may fail
 * after its first answer. All times are monotonic.
 */
export interface CallerEnd {
  /** The id or URL of the node that is asked. It is undefined for the recording node itself. */
  node: string | undefined
  answered(value: unknown, nowMs: number): void
  failed(error: unknown, nowMs: number): void
}

export interface OutgoingRequest {
  readonly fun: string
  readonly args: unknown
  /** If the call fails after this signal has aborted, its caller has given it up. */
  readonly signal?: AbortSignal | undefined
  readonly callee?: string | undefined
}

export interface CallRecorder {
  /** Returns undefined for a call that is not measured. */
  begin(scope: WorkScope, request: OutgoingRequest, nowMs: number): CallerEnd | undefined
}

const recorders = /* @__PURE__ */ new WeakMap<object, CallRecorder>()
/** The first of them records the calls of handlers that belong to a client, and not to a node. */
const ofProcess: CallRecorder[] = []

/** Records the calls of the work that runs in this environment. */
export function recordCalls(env: object, recorder: CallRecorder): void {
  recorders.set(env, recorder)
}

/** Also records the calls of the work in this process that belongs to no node. */
export function recordCallsOfProcess(recorder: CallRecorder): Cancel {
  ofProcess.push(recorder)
  return () => {
    const at = ofProcess.indexOf(recorder)
    if (at >= 0) ofProcess.splice(at, 1)
  }
}

/** Returns undefined unless a node with monitoring measures this call. */
export function beginCallerEnd(
  scope: WorkScope,
  request: OutgoingRequest,
  nowMs: number,
): CallerEnd | undefined {
  const env = scope.site?.env
  return ((env && recorders.get(env)) ?? ofProcess[0])?.begin(scope, request, nowMs)
}
