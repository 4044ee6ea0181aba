/** The payloads of calls between nodes. */
import { carriedElements, carriedMembers } from '../codec/carried-text.ts'
import * as t from '../codec/fields.ts'
import { isLossy, mayBeLossy, type RawJson } from '../codec/json.ts'
import { payloadCodec } from '../codec/payload-codec.ts'
import type { Command } from './rpc.ts'

const fabricRpcRequest = t.record({
  kind: t.literal('rpc-request'),
  request_id: t.text(''),
  command: t.text(''),
  args: t.rawArray,
  kwargs: t.rawObject,
  resources: t.textSet,
  function_id: t.textOrNull,
  version_constraint: t.textOrNull,
  target_cluster: t.textOrNull,
  target_node: t.textOrNull,
  /** The id of the requesting node, or an empty string if no response is expected. */
  reply_to: t.text(''),
  federation_path: t.texts,
  federation_remaining_hops: t.nullable(t.int()),
})
export type FabricRpcRequest = t.RecordOf<typeof fabricRpcRequest>

const fabricRpcResponse = t.record({
  kind: t.literal('rpc-response'),
  request_id: t.text(''),
  success: t.bool(false),
  result: t.raw('null'),
  error: t.nullable(t.raw('null')),
  responder: t.text(''),
  reply_to: t.text(''),
  reply_cluster: t.textOrNull,
  /** The path of the request, ending with the responder. The response travels back along it. */
  routing_path: t.texts,
})
export type FabricRpcResponse = t.RecordOf<typeof fabricRpcResponse>

/**
 * Tells the node that is running a request that the requester has stopped waiting, so the work may
 * be stopped. It is sent only to nodes that announce `roles/1`.
 */
const fabricRpcCancel = t.record({
  kind: t.literal('rpc-cancel'),
  request_id: t.id,
  target_node: t.textOrNull,
  reason: t.text(''),
})
export type FabricRpcCancel = t.RecordOf<typeof fabricRpcCancel>

export const rpcPayloads = payloadCodec({
  'rpc-request': fabricRpcRequest,
  'rpc-response': fabricRpcResponse,
  'rpc-cancel': fabricRpcCancel,
})

/**
 * Converts a request into a command for the executor. Each argument is a parsed value, or a
 * {@link RawJson} if parsing would lose information.
 */
export function commandOf(request: FabricRpcRequest): Command {
  return {
    name: request.command,
    fun: request.command,
    args: elementsOf(request.args),
    kwargs: membersOf(request.kwargs),
    locs: request.resources,
    function_id: request.function_id,
    version_constraint: request.version_constraint,
    target_cluster: request.target_cluster,
    routing_topic: null,
  }
}

function elementsOf({ text }: RawJson): readonly unknown[] {
  const values = JSON.parse(text) as unknown[]
  return mayBeLossy(values) && isLossy(text) ? carriedElements(values, text, 0) : values
}

function membersOf({ text }: RawJson): Readonly<Record<string, unknown>> {
  if (text === '{}') return {}
  const values = JSON.parse(text) as Record<string, unknown>
  return mayBeLossy(values) && isLossy(text) ? carriedMembers(values, text, 0) : values
}
