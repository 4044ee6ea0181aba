/** What a run is given by its node, and what it reports back. */

import {
  type CallerEnd,
  type Env,
  type LinkedList,
  traceIdIn,
  UNIQUE_ID_CHARACTERS_MIN,
} from '../../base/index.ts'
import type { WorkOrigin } from '../../telemetry/index.ts'
import type { Command, RpcRequest } from '../../wire/index.ts'
import type { Caller } from '../call.ts'
import type { RemotePlacement } from '../forwarding/command-targets.ts'
import type { RequestOutline } from './call-examples.ts'
import type { CallMeters, Sending } from './call-meters.ts'
import type { ErrorAnswers } from './error-answers.ts'
import type { CallMiddleware } from './middleware.ts'

/**
 * Receives the answer to a request.
 * @param resultText The part of it that is the result of a single command, if that is at hand.
 */
export type Respond = (text: string, resultText?: string) => void

/** The requests of one connection. */
export interface RequestSource {
  /** The caller of these requests. Its `connectionId` is empty for in-process calls. */
  readonly caller: Caller
  /**
   * The requests that have started and have not been answered. Only the executor changes this list.
   */
  readonly inFlight: LinkedList<object>
  /** Labels the requests in the table of measurements. */
  readonly origin?: WorkOrigin | undefined
  /** The trace of the work inside which the present request is made. */
  readonly traceKey?: string | undefined
  /** It is set if other work has sent the present request from another process. */
  readonly sending?: Sending | undefined
  /** It is set if work of this node makes the present request. */
  readonly callerEnd?: CallerEnd | undefined
  /** Called when a request is refused because `inFlight` is at its limit. */
  readonly onFull?: ((fun: string) => void) | undefined
}

/** Returns the trace of a request. Call it when the request arrives, because a source changes. */
export function traceKeyOfRequest(
  { trace, trace_key, u }: Pick<RpcRequest, 'trace' | 'trace_key' | 'u'>,
  { caller, traceKey }: Pick<RequestSource, 'caller' | 'traceKey'>,
): string {
  const given = traceKey ?? trace_key ?? (trace && traceIdIn(trace.traceparent))
  return given ?? (u.length < UNIQUE_ID_CHARACTERS_MIN ? `${caller.connectionId} ${u}` : u)
}

/**
 * Receives the timings of requests. Commands that run for other nodes are not reported, because
 * they are counted on the node that requested them.
 */
export interface RequestObserver {
  /**
   * Called when one level of the graph has finished.
   * @param durationMs How long the level took.
   */
  level(request: RpcRequest, index: number, level: readonly Command[], durationMs: number): void
  /**
   * Called when the request has been answered, or its caller has disconnected.
   * @param error The request's error, or undefined if it succeeded.
   * @param failedFun The function that failed, if it is known. It need not be the request's first.
   */
  ended(
    request: RequestOutline,
    durationMs: number,
    nowMs: number,
    error: unknown,
    failedFun?: string,
  ): void
}

export interface RunDeps {
  readonly env: Env
  readonly middleware: readonly CallMiddleware[]
  /** Places commands on other nodes. Without it, every command runs on this node or fails. */
  readonly remote?: RemotePlacement
  /** Publishes the intermediate result of a level on the topic that the request names. */
  readonly publishIntermediate: (
    requestId: string,
    topic: string,
    messageId: string,
    payloadText: string,
    caller: Caller,
  ) => void
  readonly observer?: RequestObserver | undefined
  /** Undefined if the node does not measure its work. */
  readonly meters?: CallMeters | undefined
  readonly errors: ErrorAnswers
  /** Called when a command for another node succeeded after a second or more. */
  readonly tookLong?: ((fun: string, durationMs: number) => void) | undefined
}

export interface RunOptions {
  readonly deadlineMs: number
  /**
   * The maximum total size of one request's results and substituted references, in characters of
   * JSON.
   */
  readonly resultCharactersMax: number
  /** Whether the details of execution errors include stack traces. */
  readonly detailsWithStack: boolean
}
