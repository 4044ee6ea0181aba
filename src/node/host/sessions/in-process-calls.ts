/**
 * Calls that a node makes itself, in-process. They take the same path as a client's calls, but
 * without a connection.
 */
import { types } from 'node:util'
import {
  activeTraceId,
  asCall,
  type CallerEnd,
  currentScope,
  type Env,
  hasOpenTelemetryContext,
  LinkedList,
  type OptionRules,
  optionProblem,
  optionRules,
  type WorkScope,
  withTraceId,
} from '../../../core/base/index.ts'
import { RequestTimeoutError } from '../../../core/client/errors.ts'
import {
  type CallMeters,
  type Executor,
  ownCaller,
  resultIn,
  resultOf,
} from '../../../core/rpc/index.ts'
import type { WorkOrigin } from '../../../core/telemetry/index.ts'
import {
  bareRequest,
  type Command,
  copyValue,
  InvalidOptionError,
} from '../../../core/wire/index.ts'

/** Options for a call, including requirements on the function other than its name. */
export interface CallOptions {
  readonly kwargs?: Readonly<Record<string, unknown>> | undefined
  /** Resources that the function must offer. */
  readonly locs?: readonly string[] | undefined
  readonly functionId?: string | undefined
  readonly versionConstraint?: string | undefined
  readonly targetCluster?: string | undefined
  /**
   * How long to wait for the answer. The call then rejects with `RequestTimeoutError`, and the
   * function may still run. The node's own limit for calls applies in any case, and is the default.
   */
  readonly timeoutMs?: number | undefined
  /**
   * If false, a call whose function failed on another node resolves with `{ error, command, … }`
   * instead of rejecting. Default: true.
   */
  readonly raiseRemoteFailures?: boolean | undefined
}

export type OwnCall = (
  options: CallOptions,
  fun: string,
  ...args: readonly unknown[]
) => Promise<unknown>

const COMMAND = 'call'
/** No timer can span more, and the node's own limit comes first. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1
const { flag, milliseconds, object, text, texts } = optionRules
const OPTIONS: OptionRules<CallOptions> = {
  kwargs: object,
  locs: texts,
  functionId: text,
  versionConstraint: text,
  targetCluster: text,
  timeoutMs: milliseconds,
  raiseRemoteFailures: flag,
}

/** What the calls need of their node. */
interface CallingHost {
  readonly env: Env
  readonly executor: Executor
  readonly callMeters: CallMeters | undefined
  /** Returns the origin of a call that is made inside other work. */
  originWithin(caller: string | undefined): WorkOrigin
}

/** A failed call rejects with the same error that a client would get. */
export function createOwnCalls(host: CallingHost, clusterId: string): OwnCall {
  const { env, executor } = host
  const own = { caller: ownCaller(clusterId), inFlight: new LinkedList<object>() }

  function call(
    u: string,
    options: CallOptions,
    fun: string,
    args: readonly unknown[],
    scope?: WorkScope,
    callerEnd?: CallerEnd,
  ): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const problem = optionProblem('a call', options, OPTIONS)
      if (problem !== undefined) throw new InvalidOptionError(problem)
      const traceKey = scope?.traceKey ?? activeTraceId()
      const origin = scope && host.originWithin(scope.site?.label)
      const source =
        (traceKey ?? origin) === undefined
          ? own
          : { caller: own.caller, inFlight: own.inFlight, origin, traceKey, callerEnd }
      // A call that asks for the report of each hop also gets those of its nested calls.
      // Otherwise the active span is the parent, if the application has a context manager.
      const isParent = scope?.span?.context.hops !== undefined || !hasOpenTelemetryContext()
      const parent = isParent ? scope?.span : undefined
      const command = commandOf(options, fun, args)
      const { timeoutMs = Number.POSITIVE_INFINITY } = options
      const cancelTimer =
        timeoutMs > TIMEOUT_MS_MAX
          ? undefined
          : env.timers.after(timeoutMs, () => {
              const error = new RequestTimeoutError(
                `'${fun}' did not answer within ${timeoutMs} ms`,
              )
              const from = origin ?? host.originWithin(undefined)
              host.callMeters?.lost(fun, from, 'abandoned', 'the caller stopped waiting')
              reject(withTraceId(error, traceKey ?? u))
            })
      const respond = (text: string, resultText?: string): void => {
        cancelTimer?.()
        const raises = options.raiseRemoteFailures !== false
        try {
          resolve(
            resultText === undefined
              ? resultIn(text, COMMAND, raises)
              : resultOf(resultText, raises),
          )
        } catch (error) {
          reject(withTraceId(error, traceKey ?? u))
        }
      }
      executor.execute(bareRequest(u, command), source, respond, parent)
    })
  }

  return (options, fun, ...args) => {
    const u = env.random.ulid()
    const scope = currentScope()
    if (scope === undefined) return call(u, options, fun, args)
    const request = { fun: String(fun), args: options?.kwargs ? [args, options.kwargs] : args }
    return asCall(request, u, (end) => call(u, options, fun, args, scope, end))
  }
}

function commandOf(options: CallOptions, fun: string, given: readonly unknown[]): Command {
  const { args, kwargs } = copyOfArguments(given, options.kwargs)
  return {
    name: COMMAND,
    fun,
    args,
    kwargs,
    locs: copyValue(options.locs) ?? [],
    function_id: options.functionId ?? null,
    version_constraint: options.versionConstraint ?? null,
    target_cluster: options.targetCluster ?? null,
    routing_topic: null,
  }
}

/**
 * A function of this node gets its arguments without any encoding. They are copied together, so an
 * object that occurs in several of them remains one object.
 */
function copyOfArguments(
  given: readonly unknown[],
  kwargs: object | undefined,
): Pick<Command, 'args' | 'kwargs'> {
  if (!kwargs) return { args: copyValue(given, isMoreThanData), kwargs: {} }
  const [args, entries] = copyValue([given, Object.entries(kwargs)] as const, isMoreThanData)
  return { args, kwargs: Object.fromEntries(entries) }
}

/**
 * A copy of a proxy would be empty, and the methods of a copy would change only that copy. A copy
 * would also lack the members that are not enumerable, and the named members of an array.
 */
function isMoreThanData(object: object): boolean {
  if (types.isProxy(object)) return true
  if (Array.isArray(object)) return Object.values(object).length > object.length
  if ((Object.getPrototypeOf(object) ?? Object.prototype) !== Object.prototype) return false
  const members = object as Record<PropertyKey, unknown>
  let enumerable = 0
  for (const key in members) {
    if (typeof members[key] === 'function') return true
    enumerable++
  }
  return (
    Object.getOwnPropertyNames(members).length > enumerable ||
    Object.getOwnPropertySymbols(members).some((key) => typeof members[key] === 'function')
  )
}
