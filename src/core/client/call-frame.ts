/**
 * Encodes a single call as a graph of one command. The caller neither chooses nor sees the label of
 * that command.
 *
 * An argument that equals a command's label, or starts with the label and a dot, refers to that
 * command's result, and some nodes refuse a command that refers to itself. So the label must not
 * occur among the arguments. Still, nearly every call uses the same label, because results then
 * arrive under the same key, and a JavaScript engine parses objects of a known shape in half the
 * time. Only if the text of a call contains something like that label does the call use its own id
 * as the label, which no argument can contain.
 */
import { currentScope, listedNames, type TraceContext } from '../base/index.ts'
import { CALL_LABEL, encodeJson, encodePlainCall, encodeRpcRequest } from '../wire/browser.ts'

/** An internal option of a call, which names the function or handler that it is made in. */
export const WITHIN = Symbol('within')

/**
 * An internal option of a call. It is true if `timeoutMs` is a default, not the caller's choice.
 */
export const DEFAULT_TIMEOUT = Symbol('default timeout')

export interface InternalTarget extends CallTarget {
  readonly [DEFAULT_TIMEOUT]?: boolean | undefined
  readonly [WITHIN]?: string | undefined
}

/** Returns the options for one attempt of a call, which has `timeoutMs` left. */
export function withTimeLeft<O extends { readonly timeoutMs?: number | undefined }>(
  options: O,
  timeoutMs: number,
): O {
  return { ...options, timeoutMs, [DEFAULT_TIMEOUT]: options.timeoutMs === undefined }
}

/** Returns the `caller` label for a call that is made now, if it is made inside other work. */
export function callerOf(options: CallTarget, fun: string): string | undefined {
  // Sends are collected and leave later, and consumers poll for themselves.
  if (fun.startsWith('queue_') && fun !== 'queue_job_submit' && !fun.endsWith('_signal'))
    return (options as InternalTarget)[WITHIN]
  return fun === 'lock_renew' ? undefined : currentScope()?.site?.label
}

/** Options that select among functions with the same name, and pass arguments by name. */
export interface CallTarget {
  /** Keyword arguments, which are passed by parameter name. */
  readonly kwargs?: Readonly<Record<string, unknown>> | undefined
  /** Resources the function must offer. */
  readonly locs?: readonly string[] | undefined
  /** The id of the function, for cases where its name is ambiguous. */
  readonly functionId?: string | undefined
  /** The acceptable versions of the function, such as `>=1.2,<2`. */
  readonly versionConstraint?: string | undefined
  /** The cluster in which the function must run. */
  readonly targetCluster?: string | undefined
  /**
   * The topic under which the call is forwarded to another node. It matters for nodes whose routing
   * policies match on topics.
   */
  readonly routingTopic?: string | undefined
}

const QUOTED = `"${CALL_LABEL}`
/** The default target: any function with the given name, called with positional arguments only. */
export const NO_TARGET: CallTarget = {}

/** @throws {EncodingError} If an argument cannot be encoded as JSON. */
export function encodeCall(
  u: string,
  fun: string,
  args: readonly unknown[],
  target: CallTarget,
  trace?: TraceContext,
): string {
  if (target === NO_TARGET && trace === undefined && args.length > 0) {
    const argsText = encodeJson(args)
    if (!mayHoldLabel(argsText, 0)) return encodePlainCall(u, fun, argsText)
  }
  const text = encodeAs(CALL_LABEL, u, fun, args, target, trace)
  return mayHoldLabel(text, text.indexOf(QUOTED) + 1)
    ? encodeAs(u, u, fun, args, target, trace)
    : text
}

function encodeAs(
  name: string,
  u: string,
  fun: string,
  args: readonly unknown[],
  target: CallTarget,
  trace?: TraceContext,
): string {
  const { functionId, kwargs, locs, routingTopic, targetCluster, versionConstraint } = target
  const command = { name, fun, args, functionId, versionConstraint, targetCluster, routingTopic }
  const whole =
    kwargs === undefined && locs === undefined
      ? command
      : { ...command, kwargs: kwargs ?? {}, locs: resourcesIn(locs) }
  return encodeRpcRequest(u, [whole], undefined, trace)
}

/**
 * Returns whether the text from index `from` holds a string that starts like the label, or that
 * might once it is unescaped. Raw JSON arguments can contain escapes.
 */
function mayHoldLabel(text: string, from: number): boolean {
  return text.includes(QUOTED, from) || text.includes('\\u')
}

/**
 * Normalizes `locs`. Applications without type checking may also pass a single string of
 * comma-separated names.
 */
function resourcesIn(locs: readonly string[] | string | undefined): readonly string[] {
  return typeof locs === 'string' ? listedNames(locs) : (locs ?? [])
}
