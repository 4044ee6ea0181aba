/**
 * The client's side of RPC, which encodes requests as text and reads responses as values. It uses
 * no validators, so that it also runs in a browser.
 */
import type { TraceContext } from '../../base/index.ts'
import { encodeJson } from '../codec/json.ts'
import { traceMembers } from '../trace-context.ts'
import type { WaitFor } from './follow-client.ts'

/** A command as a caller writes it. Omitted fields get their defaults. */
export interface CommandInit {
  /** The name of the command's result. Other commands can use this name as an argument. */
  readonly name: string
  /** The function to call. */
  readonly fun: string
  /**
   * The positional arguments. The name of another command is replaced by its result, and
   * `name.field` by a field of that result.
   */
  readonly args?: readonly unknown[] | undefined
  /** The named arguments. */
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
  /** The topic on which the results of each level are published. */
  readonly intermediateResultCallbackTopic?: string | undefined
  /** If true, the response reports the number of levels and how long each took. */
  readonly includeExecutionSummary?: boolean | undefined
  readonly debugMode?: boolean | undefined
}

/** Members that only this package's clients send. */
interface FrameInit extends RequestInit {
  /** If true, a command that fails on another node fails the whole request. */
  readonly raiseRemoteFailures?: boolean
}

/**
 * Encodes a request frame. Members that have their default value are omitted, as the protocol
 * allows, which makes the frame of a plain call a third shorter.
 * @throws {EncodingError} If an argument cannot be represented in JSON.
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
