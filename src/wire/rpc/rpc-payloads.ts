/** Calls between nodes. */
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
  /** Node id of the requester; empty: no answer is expected. */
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
  /** The request's path with the responder at its end: the way back. */
  routing_path: t.texts,
})
export type FabricRpcResponse = t.RecordOf<typeof fabricRpcResponse>

/**
 * The requester has stopped waiting, and the node that runs the request may stop. Only sent to
 * nodes that announce `roles/1`.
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
 * The command of a request for the executor. An argument is a value, or {@link RawJson} where only
 * its text is faithful.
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
