/**
 * The frame of a single call: a graph of one command, whose label the caller neither chose nor
 * sees.
 *
 * An argument that equals the label of a command, or begins with it and a dot, is a reference to
 * its result; some nodes refuse a command that refers to itself. So the label must not occur among
 * the arguments. Yet nearly every call uses the same label: results then come under one key, and a
 * JavaScript engine parses objects of a known shape in half the time. Only a call whose text
 * contains something like that label uses its own id as label, which no argument can contain.
 */
import { currentScope, listedNames, type TraceContext } from '../base/index.ts'
import { CALL_LABEL, encodeJson, encodePlainCall, encodeRpcRequest } from '../wire/browser.ts'

/** An internal option of a call, which names the function or handler that it is made in. */
export const WITHIN = Symbol('within')

export interface InternalTarget extends CallTarget {
  readonly [WITHIN]?: string | undefined
}

/** Returns the `caller` label for a call that is made now, if it is made inside other work. */
export function callerOf(options: CallTarget, fun: string): string | undefined {
  // Sends are collected and leave later, and consumers poll for themselves.
  if (fun.startsWith('queue_') && fun !== 'queue_job_submit')
    return (options as InternalTarget)[WITHIN]
  return fun === 'lock_renew' ? undefined : currentScope()?.site?.label
}

/** Selects one of several functions, and passes arguments by name. */
export interface CallTarget {
  /** Arguments by name. */
  readonly kwargs?: Readonly<Record<string, unknown>> | undefined
  /** Resources the function must offer. */
  readonly locs?: readonly string[] | undefined
  /** The id of the function, where names are not enough. */
  readonly functionId?: string | undefined
  /** Such as `>=1.2,<2`. */
  readonly versionConstraint?: string | undefined
  /** The cluster to run in. */
  readonly targetCluster?: string | undefined
  /** Topic of the call on its way to another node, for nodes whose routing policies go by topic. */
  readonly routingTopic?: string | undefined
}

const QUOTED = `"${CALL_LABEL}`
/** Any function of the name, with positional arguments only. */
export const NO_TARGET: CallTarget = {}

/** @throws EncodingError for an argument without a JSON form */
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
 * Whether a string from `from` on begins like the label, or could once its escapes are read: raw
 * arguments may contain escapes.
 */
function mayHoldLabel(text: string, from: number): boolean {
  return text.includes(QUOTED, from) || text.includes('\\u')
}

/** Programs without type checks may also pass one string, with commas between several names. */
function resourcesIn(locs: readonly string[] | string | undefined): readonly string[] {
  return typeof locs === 'string' ? listedNames(locs) : (locs ?? [])
}
