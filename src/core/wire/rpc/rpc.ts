/**
 * `rpc` requests and their responses.
 *
 * A request is parsed and validated once. A value in `args` or `kwargs` whose text would change in
 * a round trip is kept as {@link RawJson}. Responses are assembled from text, because every result
 * is encoded exactly once.
 */
import { Type } from 'typebox'
import { portableTraceKey, type TraceContext } from '../../base/index.ts'
import { carriedElements, carriedMembers, nestsDeeper, tooDeep } from '../codec/carried-text.ts'
import { encodeJson, isLossy, JSON_DEPTH_MAX, mayBeLossy, quoted } from '../codec/json.ts'
import { memberStarts, scanArray } from '../codec/json-scan.ts'
import { CorrelationId, FreeObject, frameSchema, Maybe, Name } from '../codec/schema.ts'
import type { RpcErrorObject } from '../errors.ts'
import { traceContextOf } from '../trace-context.ts'
import { CALL_LABEL, scanPlainCall } from './plain-call.ts'

/** One step in a request's dependency graph, with all defaults filled in. */
export interface Command {
  /**
   * The name of the step. It is the key of the step's result, and other steps refer to the result
   * by it.
   */
  readonly name: string
  readonly fun: string
  /**
   * The positional arguments. Each is a parsed value, or a `RawJson` if parsing would lose
   * information.
   */
  readonly args: readonly unknown[]
  readonly kwargs: Readonly<Record<string, unknown>>
  /** The resources that the function must offer. All of them are required. */
  readonly locs: readonly string[]
  readonly function_id: string | null
  readonly version_constraint: string | null
  readonly target_cluster: string | null
  readonly routing_topic: string | null
}

export interface RpcRequest {
  /** Correlation id, echoed in the response. */
  readonly u: string
  readonly cmds: readonly Command[]
  readonly return_intermediate_results: boolean
  readonly intermediate_result_callback_topic: string | null
  readonly include_execution_summary: boolean
  readonly debug_mode: boolean
  /**
   * If true, a command that fails on another node fails the whole request, instead of passing its
   * failure to other commands as a result. Only nodes of this implementation support it.
   */
  readonly raise_remote_failures?: boolean
  /** The caller's trace context. */
  readonly trace?: TraceContext | undefined
  /** The trace of the work inside which the request is made (trace-key-member.ts). */
  readonly trace_key?: string
}

/**
 * The maximum number of resources that one command may require. It is limited because each one is
 * compared with the resources of every candidate.
 */
const RESOURCES_MAX = 256

const CommandFrame = Type.Object({
  name: Name,
  fun: Name,
  args: Type.Optional(Type.Array(Type.Unknown())),
  kwargs: Type.Optional(FreeObject),
  locs: Type.Optional(Type.Array(Name, { maxItems: RESOURCES_MAX })),
  function_id: Maybe(Name),
  version_constraint: Maybe(Name),
  target_cluster: Maybe(Name),
  routing_topic: Maybe(Name),
})

export const rpcRequestFrame = frameSchema(
  Type.Object({
    role: Type.Literal('rpc'),
    cmds: Type.Array(CommandFrame),
    u: CorrelationId,
    return_intermediate_results: Type.Optional(Type.Boolean()),
    intermediate_result_callback_topic: Maybe(Name),
    include_execution_summary: Type.Optional(Type.Boolean()),
    debug_mode: Type.Optional(Type.Boolean()),
    raise_remote_failures: Type.Optional(Type.Unknown()),
    // The trace members accept any value. An invalid trace context is ignored, because it must
    // never fail a request.
    traceparent: Type.Optional(Type.Unknown()),
    tracestate: Type.Optional(Type.Unknown()),
    baggage: Type.Optional(Type.Unknown()),
    trace_hops: Type.Optional(Type.Unknown()),
    trace_key: Type.Optional(Type.Unknown()),
  }),
)

/**
 * @param parsed The parsed frame, whose `role` is already known to be `rpc`.
 * @param text The text from which the frame was parsed.
 * @throws {FrameError} If the frame is invalid.
 */
export function decodeRpcRequest(parsed: unknown, text: string): RpcRequest {
  if (nestsDeeper(text, JSON_DEPTH_MAX + ARGUMENT_LEVEL)) throw tooDeep('cmds')
  const frame = rpcRequestFrame.parse(parsed)
  const cmds = frame.cmds.map(
    (cmd): Command => ({
      name: cmd.name,
      fun: cmd.fun,
      args: cmd.args ?? [],
      kwargs: (cmd.kwargs as Record<string, unknown> | undefined) ?? {},
      locs: cmd.locs ?? [],
      function_id: cmd.function_id ?? null,
      version_constraint: cmd.version_constraint ?? null,
      target_cluster: cmd.target_cluster ?? null,
      routing_topic: cmd.routing_topic ?? null,
    }),
  )
  return {
    u: frame.u,
    cmds: cmds.some(holdsNumbers) && isLossy(text) ? withCarriedArguments(cmds, text) : cmds,
    return_intermediate_results: frame.return_intermediate_results ?? false,
    intermediate_result_callback_topic: frame.intermediate_result_callback_topic ?? null,
    include_execution_summary: frame.include_execution_summary ?? false,
    debug_mode: frame.debug_mode ?? false,
    raise_remote_failures: frame.raise_remote_failures === true,
    trace: frame.traceparent === undefined ? undefined : traceContextOf(frame),
    ...(typeof frame.trace_key === 'string' && { trace_key: portableTraceKey(frame.trace_key) }),
  }
}

/**
 * A fast path for {@link decodeRpcRequest} that handles the frame of a plain call. Returns
 * undefined for any other text.
 */
export function scanRpcRequest(text: string): RpcRequest | undefined {
  const call = scanPlainCall(text)
  if (call === undefined) return undefined
  return bareRequest(call.u, {
    name: CALL_LABEL,
    fun: call.fun,
    args: call.args,
    kwargs: {},
    locs: [],
    function_id: null,
    version_constraint: null,
    target_cluster: null,
    routing_topic: null,
  })
}

/** A request that asks for the result of one command, and nothing else. */
export function bareRequest(u: string, cmd: Command): RpcRequest {
  return {
    u,
    cmds: [cmd],
    return_intermediate_results: false,
    intermediate_result_callback_topic: null,
    include_execution_summary: false,
    debug_mode: false,
    raise_remote_failures: false,
    trace: undefined,
  }
}

/**
 * The number of nesting levels around an argument: the frame, the command list, the command and its
 * arguments.
 */
const ARGUMENT_LEVEL = 4

function holdsNumbers(cmd: Command): boolean {
  return mayBeLossy(cmd.args) || mayBeLossy(cmd.kwargs)
}

/** Returns the commands with each lossy argument replaced by its original text from the frame. */
function withCarriedArguments(cmds: readonly Command[], text: string): Command[] {
  const out: Command[] = []
  scanArray(text, memberStarts(text, 0).get('cmds') ?? 0, (from) => {
    const cmd = cmds[out.length] as Command
    const starts = memberStarts(text, from)
    const args = starts.get('args')
    const kwargs = starts.get('kwargs')
    out.push({
      ...cmd,
      args: args === undefined ? cmd.args : carriedElements(cmd.args, text, args),
      kwargs: kwargs === undefined ? cmd.kwargs : carriedMembers(cmd.kwargs, text, kwargs),
    })
  })
  return out
}

const NO_EXTRAS = ',"intermediate_results":[],"execution_summary":null}'

/**
 * The record for one level of a request that asked for intermediate results. The result values are
 * JSON text.
 */
export interface IntermediateResult {
  readonly request_id: string
  readonly level_index: number
  readonly level_results: ReadonlyMap<string, string>
  readonly accumulated_results: ReadonlyMap<string, string>
  readonly total_levels: number
  readonly completed_levels: number
  /** The time at which the level finished, in Unix seconds. */
  readonly timestamp: number
  readonly execution_time_ms: number
}

export interface ExecutionSummary {
  readonly request_id: string
  readonly total_execution_time_ms: number
  readonly total_levels: number
  readonly level_execution_times: readonly number[]
  /** The index of the slowest level. In a tie, it is the first one. */
  readonly bottleneck_level_index: number
  readonly average_level_time_ms: number
  readonly parallel_commands_executed: number
  readonly cross_cluster_hops: number
}

/** Encodes the response to a request whose last level has only this command. */
export function encodeSingleResult(u: string, name: string, resultText: string): string {
  return `{"r":{${quoted(name)}:${resultText}},"error":null,"u":${quoted(u)}${NO_EXTRAS}`
}

/**
 * Encodes a response with the results of the last level, plus the intermediate results and the
 * summary if they were requested.
 */
export function encodeRpcResponse(
  u: string,
  results: ReadonlyMap<string, string>,
  intermediate: readonly IntermediateResult[],
  summary: ExecutionSummary | null,
): string {
  const extras =
    intermediate.length === 0 && summary === null
      ? NO_EXTRAS
      : `,"intermediate_results":[${intermediate.map(encodeIntermediateResult).join(',')}],"execution_summary":${JSON.stringify(summary)}}`
  return `{"r":${encodeResults(results)},"error":null,"u":${encodeJson(u)}${extras}`
}

/** Encodes the acknowledgement of a `server` frame, in which `r` is a plain string. */
export function encodeServerReply(u: string, word: string): string {
  return `{"r":${encodeJson(word)},"error":null,"u":${encodeJson(u)}${NO_EXTRAS}`
}

/** @throws {EncodingError} If the details cannot be represented in JSON. */
export function encodeRpcError(u: string, error: RpcErrorObject): string {
  return `{"r":null,"error":${encodeJson(error)},"u":${encodeJson(u)}${NO_EXTRAS}`
}

export function encodeIntermediateResult(record: IntermediateResult): string {
  return `{"request_id":${encodeJson(record.request_id)},"level_index":${record.level_index},"level_results":${encodeResults(record.level_results)},"accumulated_results":${encodeResults(record.accumulated_results)},"total_levels":${record.total_levels},"completed_levels":${record.completed_levels},"timestamp":${JSON.stringify(record.timestamp)},"execution_time_ms":${JSON.stringify(record.execution_time_ms)}}`
}

function encodeResults(results: ReadonlyMap<string, string>): string {
  let members = ''
  for (const [name, text] of results)
    members += `${members === '' ? '' : ','}${encodeJson(name)}:${text}`
  return `{${members}}`
}
