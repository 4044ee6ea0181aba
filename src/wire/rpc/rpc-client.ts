/**
 * The client's half of RPC: requests as text, responses as values. Knows no validator, so that it
 * also runs in a browser.
 */
import type { TraceContext } from '../../base/index.ts'
import { encodeJson } from '../codec/json.ts'
import { traceMembers } from '../trace-context.ts'
import type { WaitFor } from './follow-client.ts'

/** A command as a caller writes it; absent fields get their defaults. */
export interface CommandInit {
  /** Its result has this name, also as an argument of other commands. */
  readonly name: string
  /** The function to call. */
  readonly fun: string
  /** The name of another command stands for its result, and `name.field` for a field of it. */
  readonly args?: readonly unknown[] | undefined
  /** Arguments by name. */
  readonly kwargs?: Readonly<Record<string, unknown>> | undefined
  /** Resources the function must offer. */
  readonly locs?: readonly string[] | undefined
  readonly functionId?: string | undefined
  readonly versionConstraint?: string | undefined
  readonly targetCluster?: string | undefined
  readonly routingTopic?: string | undefined
  /** What the command waits for before it runs, besides the results it refers to. */
  readonly waitFor?: WaitFor | undefined
}

export interface RequestInit {
  /** Return the results of all levels, not only of the last one. */
  readonly returnIntermediateResults?: boolean | undefined
  /** Publish the results of each level on this topic. */
  readonly intermediateResultCallbackTopic?: string | undefined
  /** Return how many levels there were, and how long each took. */
  readonly includeExecutionSummary?: boolean | undefined
  readonly debugMode?: boolean | undefined
}

/** Members that only this package's clients send. */
interface FrameInit extends RequestInit {
  /** A command that fails on another node fails the request. */
  readonly raiseRemoteFailures?: boolean
}

/**
 * The request frame. Members with their default value are left out, as the protocol allows: the
 * frame of a plain call is a third shorter.
 * @throws EncodingError for an argument without a JSON form
 */
export function encodeRpcRequest(
  u: string,
  cmds: readonly CommandInit[],
  init?: FrameInit,
  trace?: TraceContext,
): string {
  let list = ''
  for (const cmd of cmds) list += list === '' ? encodeCommand(cmd) : `,${encodeCommand(cmd)}`
  return `{"role":"rpc","cmds":[${list}],"u":"${u}"${init === undefined ? '' : encodeInit(init)}${trace === undefined ? '' : traceMembers(trace)}}`
}

function encodeCommand(cmd: CommandInit): string {
  let text = `{"name":${JSON.stringify(cmd.name)},"fun":${JSON.stringify(cmd.fun)}`
  if (cmd.args !== undefined && cmd.args.length > 0) text += `,"args":${encodeJson(cmd.args)}`
  if (cmd.kwargs !== undefined) text += `,"kwargs":${encodeJson(cmd.kwargs)}`
  if (cmd.locs !== undefined && cmd.locs.length > 0) text += `,"locs":${encodeJson(cmd.locs)}`
  if (cmd.functionId !== undefined) text += `,"function_id":${JSON.stringify(cmd.functionId)}`
  if (cmd.versionConstraint !== undefined)
    text += `,"version_constraint":${JSON.stringify(cmd.versionConstraint)}`
  if (cmd.targetCluster !== undefined)
    text += `,"target_cluster":${JSON.stringify(cmd.targetCluster)}`
  if (cmd.routingTopic !== undefined) text += `,"routing_topic":${JSON.stringify(cmd.routingTopic)}`
  return `${text}}`
}

function encodeInit(init: FrameInit): string {
  let text = ''
  if (init.returnIntermediateResults === true) text += ',"return_intermediate_results":true'
  if (init.intermediateResultCallbackTopic !== undefined) {
    text += `,"intermediate_result_callback_topic":${JSON.stringify(init.intermediateResultCallbackTopic)}`
  }
  if (init.includeExecutionSummary === true) text += ',"include_execution_summary":true'
  if (init.debugMode === true) text += ',"debug_mode":true'
  if (init.raiseRemoteFailures === true) text += ',"raise_remote_failures":true'
  return text
}
