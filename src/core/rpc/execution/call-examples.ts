/**
 * Keeps single calls as examples. Each has one span, which serves both its trace and the list of
 * refused, failed and slow calls.
 */
import { type Clock, copiedText, type NestedStep } from '../../base/index.ts'
import {
  type Decision,
  decisionWords,
  keptAttributes,
  keptTraceKey,
  reasonWords,
  SLOW_CALL_MS,
  type TraceExamples,
} from '../../telemetry/index.ts'
import {
  type CallOutcomeKind,
  type CallRoute,
  errorLine,
  type KeptSpan,
  messageWithCause,
  type PassedNode,
  RPC_CODES,
  RpcError,
  type RpcErrorObject,
  stackOf,
  storedError,
  type WorkSpan,
} from '../../wire/index.ts'
import type { Caller, RunningCall } from '../call.ts'
import { knownIdentity } from '../forwarding/remote-caller.ts'

/** What the records of a request need to know about it. */
export interface RequestOutline {
  readonly u: string
  readonly cmds: readonly { readonly fun: string }[]
}

/** The call that made a request fail, or else the request's first. */
export interface NotableCall {
  readonly fun: string
  /** Its span, if it has one. */
  readonly example?: KeptSpan | undefined
  /** Set if another node ran the call, and may list it too. */
  readonly forwarded?: WorkSpan['forwarded']
}

/** A request that failed, or that took at least `SLOW_CALL_MS`. */
export interface NotableRequest {
  readonly request: RequestOutline
  readonly traceKey: string
  readonly call: NotableCall
  readonly caller: Caller
  readonly ms: number
  /** Undefined if the request was only slow. */
  readonly error: unknown
  /** Whether the request entered the fabric at this node. */
  readonly isEntry: boolean
}

/** How a call has ended. */
export interface CallVerdict {
  readonly ms: number
  readonly nowMs: number
  /** The text of the error, which is empty if the call succeeded. */
  readonly failure: string
  readonly error: unknown
  readonly isRefused: boolean
  /** Whether the call was drawn for the sample of cases. */
  readonly isCase: boolean
  /** Whether another node has run and recorded the call. */
  readonly isAnswered: boolean
}

const TEXT_CHARACTERS_MAX = 300
const RELAYS_MAX = 8
const NO_STEPS: readonly NestedStep[] = []

/** The codes of calls that did not run at all. */
const REFUSALS: ReadonlySet<unknown> = new Set([
  RPC_CODES.commandNotFound,
  RPC_CODES.forbidden,
  RPC_CODES.rateLimited,
  RPC_CODES.overloaded,
])

export class CallExamples {
  readonly #examples: TraceExamples
  readonly #clock: Clock
  readonly #waitingFunctions: ReadonlySet<string>
  readonly #release: string | undefined

  /** @param waitingFunctions Functions such as long polls, which are never listed as slow. */
  constructor(
    examples: TraceExamples,
    clock: Clock,
    waitingFunctions: ReadonlySet<string>,
    release?: string,
  ) {
    this.#release = release
    this.#examples = examples
    this.#clock = clock
    this.#waitingFunctions = waitingFunctions
  }

  isLongPoll({ cmds }: RequestOutline): boolean {
    return cmds.some(({ fun }) => this.#waitingFunctions.has(fun))
  }

  add(call: RunningCall, ending: CallVerdict): void {
    const { error, failure, isAnswered, isCase, isRefused, ms, nowMs } = ending
    const { forwardedAs, forwardedTo, fun, meter, nested, requestId, startedMs } = call
    const name = meter?.name ?? copiedText(fun, TEXT_CHARACTERS_MAX)
    const isHere = forwardedTo === undefined
    const span: KeptSpan = {
      id: copiedText(requestId, TEXT_CHARACTERS_MAX),
      name,
      at: this.#clock.wall() - (nowMs - startedMs) / 1000,
      ms,
      error: failure && copiedText(failure, TEXT_CHARACTERS_MAX),
      steps: nested?.listed() ?? NO_STEPS,
      forwarded: isHere ? undefined : { node_id: forwardedTo, id: forwardedAs },
      trace: keptTraceKey(call.traceKey),
      subject: { kind: 'call', name },
      release: isHere ? this.#release : undefined,
      is_refused: isRefused,
      route: isHere ? undefined : routeOf(call, isAnswered),
      stack: isHere && error !== undefined ? stackOf(storedError(error)) : undefined,
      attributes: keptAttributes(call),
    }
    call.example = span
    if (this.#examples.add(span, isCase)) meter?.example(span)
  }

  /** Puts a request on the list of calls that the dashboard shows. */
  list(notable: NotableRequest): void {
    const { caller, error, isEntry, request } = notable
    if (error === undefined && this.isLongPoll(request)) return
    const span = this.#spanOf(notable)
    // The entry node lists a slow call. This node only needs it to explain a blocked event loop.
    if (error === undefined && !isEntry) this.#examples.keepSlowCommand(span)
    else this.#examples.list({ span, caller: callerName(caller), outcome: outcomeOf(error) })
  }

  /**
   * A request needs a span of its own if it is a slow graph, if its call has no span because it was
   * refused or is built in, or if the request failed although the call had returned or still ran.
   */
  #spanOf({ call, error, ms, request: { u }, traceKey }: NotableRequest): KeptSpan {
    const { example: span, forwarded, fun } = call
    const hasSameOutcome = (span?.error === '') === (error === undefined)
    if (span !== undefined && hasSameOutcome) return span
    const name = copiedText(fun, TEXT_CHARACTERS_MAX)
    const own: KeptSpan = {
      id: copiedText(u, TEXT_CHARACTERS_MAX),
      name,
      at: this.#clock.wall() - ms / 1000,
      ms,
      error: error === undefined ? '' : failureReason(error),
      steps: NO_STEPS,
      forwarded,
      trace: keptTraceKey(traceKey),
      subject: { kind: 'call', name },
      release: this.#release,
      is_refused: outcomeOf(error) === 'refused',
    }
    this.#examples.addRequest(own)
    return own
  }
}

function routeOf(call: RunningCall, isAnswered: boolean): CallRoute {
  const { passedOver = [], path = [], refusal } = call
  // The path comes from the frame of the answer.
  const through = path
    .slice(1, -1)
    .slice(0, RELAYS_MAX)
    .map((id) => copiedText(id, TEXT_CHARACTERS_MAX))
  // A reason may quote the caller's selector.
  const passed_over = passedOver
    .slice(0, RELAYS_MAX)
    .map((one) => ({ ...one, why: copiedText(one.why, TEXT_CHARACTERS_MAX) }))
  const route = { through, passed_over, is_answered: isAnswered }
  return refusal === undefined ? route : { ...route, refused_by: refuserOf(refusal) }
}

function refuserOf(decision: Decision): PassedNode {
  const { cause = reasonWords(decision.reason), setting } = decisionWords(decision) ?? {}
  return {
    node_id: copiedText(decision.node, TEXT_CHARACTERS_MAX),
    why: copiedText(setting ? `${cause} (${setting})` : cause, TEXT_CHARACTERS_MAX),
  }
}

/** Whether a request that ended in this way is worth listing. */
export function isNotable(ms: number, error: unknown): boolean {
  return error !== undefined || ms >= SLOW_CALL_MS
}

/** Returns why a request failed, as its caller sees it. */
export function failureReason(error: unknown): string {
  const object = error instanceof RpcError ? error.toObject() : error
  if (!isErrorObject(object)) return copiedText(errorLine(error), TEXT_CHARACTERS_MAX)
  const { summary } = (object.explanation ?? {}) as { readonly summary?: unknown }
  const text = typeof summary === 'string' ? summary : messageWithCause(object)
  return copiedText(text, TEXT_CHARACTERS_MAX)
}

function isErrorObject(error: unknown): error is RpcErrorObject {
  const { code, message } = (error ?? {}) as Partial<RpcErrorObject>
  return typeof code === 'number' && typeof message === 'string'
}

function outcomeOf(error: unknown): CallOutcomeKind {
  if (error === undefined) return 'slow'
  const { code, rpcCode = code } = (error ?? {}) as Partial<RpcErrorObject & RpcError>
  return REFUSALS.has(rpcCode) ? 'refused' : 'failed'
}

/** Names a caller by its credential, or else by the name that it gave, or else by its address. */
function callerName(caller: Caller): string {
  return caller.connectionId === ''
    ? 'this node'
    : copiedText(knownIdentity(caller) ?? caller.program ?? caller.remote, TEXT_CHARACTERS_MAX)
}
