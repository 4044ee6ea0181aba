/** Turns a response frame into the result or error of the request that waits for it. */
import {
  type MpregError,
  RawJson,
  type RefusedRow,
  RPC_CODES,
  RpcError,
  remoteFailure,
  sliceAt,
  type TraceHop,
} from '../wire/browser.ts'
import { InvalidAnswerError, OperationRefusedError, rpcErrorOf } from './errors.ts'
import type { ResponseKind } from './pending-request.ts'
import type { TracedOutcome } from './traced-call.ts'

export interface ResponseFrame {
  readonly role?: unknown
  readonly r?: unknown
  readonly error?: {
    code: number
    message: string
    details?: unknown
    explanation?: unknown
  } | null
  readonly u?: unknown
  readonly operation_id?: unknown
  readonly success?: unknown
  /** Set in a refusal after which the same request may succeed. */
  readonly temporary?: unknown
  /** Set in an acknowledgement if the node accepts batches of publications. */
  readonly batches?: unknown
  /** The messages that the node refused, in the acknowledgement of a batch. */
  readonly refused?: readonly RefusedRow[]
  readonly intermediate_results?: readonly Readonly<Record<string, unknown>>[]
  readonly execution_summary?: Readonly<Record<string, unknown>> | null
  readonly trace?: unknown
  /**
   * Describes a machine that runs several node processes. Set in the first answer from one of those
   * processes.
   */
  readonly machine?: unknown
  /** The entry in a cache response. */
  readonly entry?: { readonly value: unknown }
  readonly error_message?: unknown
  readonly values?: readonly unknown[]
  /** The indexes of the values that follow in separate responses. */
  readonly later?: readonly number[]
}

/**
 * Returns the value that a request resolves with.
 * @param text The frame as it arrived, used for results that are returned as raw JSON.
 * @param raisesFailures Whether a command that failed on another node fails the request.
 * @throws The error that the request rejects with.
 */
export function outcomeOf(
  kind: ResponseKind,
  frame: ResponseFrame,
  text: string,
  raisesFailures: boolean,
): unknown {
  if (kind === 'ack' || kind === 'upkeep') return isAccepted(frame)
  if (kind === 'batch') return refusedRows(frame)
  if (kind === 'traced') return tracedOutcome(frame, text, raisesFailures)
  if (frame.error !== undefined && frame.error !== null) throw errorOf(kind, frame.error)
  const results = frame.r
  if (typeof results !== 'object' || results === null) {
    if (kind === 'value') return results
    if (frame.role === 'cache-response') return cacheOutcome(kind, frame, text)
    throw new InvalidAnswerError('the node answered without a result object')
  }
  if (raisesFailures) raiseFailures(results)
  if (kind === 'value') return onlyValue(results as Record<string, unknown>)
  if (kind === 'raw') return rawResult(results, text)
  if (kind === 'results') return results
  return {
    results,
    intermediateResults: frame.intermediate_results ?? [],
    executionSummary: frame.execution_summary ?? null,
  }
}

/** @throws {OperationRefusedError} If the node refused the operation and gave a reason. */
export function isAccepted({ error, success, temporary }: ResponseFrame): boolean {
  if (success === true) return true
  if (error === undefined || error === null) return false
  const message = typeof error === 'string' ? error : error.message
  throw new OperationRefusedError(message, { isTemporary: temporary === true })
}

/** @throws {OperationRefusedError} If the node refused the whole batch. */
function refusedRows(frame: ResponseFrame): readonly RefusedRow[] {
  if (!isAccepted(frame)) throw new OperationRefusedError('the node did not accept the messages')
  return frame.refused ?? []
}

/** Returns the JSON text of the result if there is exactly one, or else of all results together. */
function rawResult(results: object, text: string): RawJson {
  const [only, ...others] = Array.isArray(results) ? [] : Object.keys(results)
  return only === undefined || others.length > 0 ? rawAt(text, 'r') : rawAt(text, 'r', only)
}

function cacheOutcome(kind: ResponseKind, frame: ResponseFrame, text: string): unknown {
  const { entry, error_message: problem } = frame
  if (problem !== undefined) throw new OperationRefusedError(String(problem))
  if (kind === 'cached') return entry?.value
  if (kind === 'cache' || kind === 'cachedMany') return frame
  return entry && { entry: rawAt(text, 'entry'), value: rawAt(text, 'entry', 'value') }
}

function rawAt(text: string, ...path: readonly string[]): RawJson {
  return new RawJson(sliceAt(text, path) ?? 'null')
}

/**
 * Converts the error of a response. A node without a cache does not recognize cache frames and
 * answers with the timeout code, which is reported here as a missing cache.
 */
function errorOf(kind: ResponseKind, error: NonNullable<ResponseFrame['error']>): MpregError {
  const isUnserved = error.code === RPC_CODES.timedOut && kind.startsWith('cache')
  return rpcErrorOf(isUnserved ? { code: RPC_CODES.commandNotFound, message: NO_CACHE } : error)
}

const NO_CACHE =
  'this node has no cache: start it with --enable-cache, or set enable_default_cache (in a program: enableDefaultCache)'

/**
 * Returns the result or error of a traced call, together with the reports of the nodes that it
 * passed through.
 */
function tracedOutcome(frame: ResponseFrame, text: string, raisesFailures: boolean): TracedOutcome {
  const hops = Array.isArray(frame.trace) ? (frame.trace as TraceHop[]) : []
  try {
    return { result: outcomeOf('raw', frame, text, raisesFailures) as RawJson, hops }
  } catch (error) {
    if (error instanceof RpcError) return { error, hops }
    throw error
  }
}

/**
 * Unwraps a result object that has exactly one member. Any other result object is returned whole.
 */
function onlyValue(results: Record<string, unknown>): unknown {
  if (Array.isArray(results)) return results
  let only: unknown
  let count = 0
  for (const key in results) {
    only = results[key]
    if (++count > 1) return results
  }
  return count === 1 ? only : results
}

/** @throws {RpcError} For the first command that failed on another node. */
function raiseFailures(results: object): void {
  for (const name in results) {
    const failure = remoteFailure((results as Record<string, unknown>)[name])
    if (failure !== undefined) throw rpcErrorOf(failure)
  }
}

/** Returns the result of a single call, as `outcomeOf` does, without the code for other answers. */
export function valueIn({ error, r: results }: ResponseFrame): unknown {
  if (error !== undefined && error !== null) throw rpcErrorOf(error)
  if (typeof results !== 'object' || results === null) return results
  raiseFailures(results)
  return onlyValue(results as Record<string, unknown>)
}
