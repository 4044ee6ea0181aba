/**
 * Calls that a node makes itself, in-process. They take the same path as a client's calls, but
 * without a connection.
 */
import { types } from 'node:util'
import {
  activeTraceId,
  asStep,
  currentScope,
  LinkedList,
  type OptionRules,
  optionProblem,
  optionRules,
  type Random,
  type WorkScope,
  withTraceId,
} from '../../../core/base/index.ts'
import { type Executor, ownCaller, resultIn } from '../../../core/rpc/index.ts'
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
const { flag, object, text, texts } = optionRules
const OPTIONS: OptionRules<CallOptions> = {
  kwargs: object,
  locs: texts,
  functionId: text,
  versionConstraint: text,
  targetCluster: text,
  raiseRemoteFailures: flag,
}

/**
 * A failed call rejects with the same `RpcError` that a client would get.
 * @param originWithin Returns the origin of a call that is made inside other work.
 */
export function createOwnCalls(
  executor: Executor,
  random: Random,
  clusterId: string,
  originWithin: (caller: string | undefined) => WorkOrigin,
): OwnCall {
  const own = { caller: ownCaller(clusterId), inFlight: new LinkedList<object>() }

  function call(
    u: string,
    options: CallOptions,
    fun: string,
    args: readonly unknown[],
    scope?: WorkScope,
  ): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const problem = optionProblem('a call', options, OPTIONS)
      if (problem !== undefined) throw new InvalidOptionError(problem)
      const traceKey = scope?.traceKey ?? activeTraceId()
      const origin = scope && originWithin(scope.site?.label)
      const source =
        (traceKey ?? origin) === undefined
          ? own
          : { caller: own.caller, inFlight: own.inFlight, origin, traceKey }
      // A call that asks for the report of each hop also gets those of its nested calls.
      const parent = scope?.span?.context.hops === undefined ? undefined : scope.span
      const respond = (text: string): void => {
        try {
          resolve(resultIn(text, COMMAND, options.raiseRemoteFailures !== false))
        } catch (error) {
          reject(withTraceId(error, traceKey ?? u))
        }
      }
      executor.execute(bareRequest(u, commandOf(options, fun, args)), source, respond, parent)
    })
  }

  return (options, fun, ...args) => {
    const u = random.ulid()
    const scope = currentScope()
    if (scope === undefined) return call(u, options, fun, args)
    return asStep(scope, String(fun), u, () => call(u, options, fun, args, scope))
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
