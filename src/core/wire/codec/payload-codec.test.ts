import { describe, expect, it } from 'vitest'
import { cachePayloads } from '../../../cache/wire/cache-payloads.ts'
import { queuePayloads, votePayloads } from '../../../jobs/wire/queue-payloads.ts'
import { commandOf, type FabricRpcRequest, rpcPayloads } from '../rpc/rpc-payloads.ts'
import { RawJson } from './json.ts'
import type { PayloadCodec } from './payload-codec.ts'

const NOW = 1_790_000_000.5

function read<P>(codec: PayloadCodec<P>, text: string): P {
  const result = codec.decode(new RawJson(text), NOW)
  if ('rejected' in result) throw new Error(result.rejected)
  return result.payload
}

const rewritten = <P>(codec: PayloadCodec<P>, text: string) => codec.encode(read(codec, text)).text
const refusal = <P>(codec: PayloadCodec<P>, text: string) => codec.decode(new RawJson(text), NOW)

describe('payloads of messages between nodes', () => {
  it.each([
    '{"kind":"rpc-request","request_id":"r","command":"price_of","args":["apple", 1.0],"kwargs":{"2":1,"1":-0},"resources":["eu"],"function_id":null,"version_constraint":">=1","target_cluster":"harbor","target_node":"ws://b:1","reply_to":"ws://a:1","federation_path":[],"federation_remaining_hops":null}',
    '{"kind":"rpc-response","request_id":"r","success":true,"result":{"amount":4.50},"error":null,"responder":"ws://b:1","reply_to":"ws://a:1","reply_cluster":"harbor","routing_path":["ws://a:1","ws://b:1"]}',
    '{"kind":"rpc-response","request_id":"r","success":false,"result":null,"error":{"error":"no","command":"f","error_type":"E"},"responder":"b","reply_to":"a","reply_cluster":null,"routing_path":[]}',
  ])('survive a round trip for calls: %s', (text) =>
    expect(rewritten(rpcPayloads, text)).toBe(text),
  )

  it.each([
    '{"kind":"queue_request","request_id":"r","queue_name":"invoices","topic":"invoice.new","payload":{"no":881.0},"delivery_guarantee":"at_least_once","source_cluster":"harbor","target_cluster":"orchard","subscription_id":null,"subscriber_id":null,"ack_token":"t","required_cluster_acks":1,"options":{"priority":0,"delay_seconds":0.0,"visibility_timeout_seconds":null,"max_retries":3,"acknowledgment_timeout_seconds":300.0,"required_acknowledgments":null,"headers":{"a":"b"}},"created_at":1790000020.0}',
    '{"kind":"queue_ack","ack_token":"t","message_id":"r","acknowledging_cluster":"orchard","acknowledging_subscriber":"","success":true,"error_message":null,"ack_timestamp":1790000020.1}',
    '{"kind":"queue_subscribe","subscription_id":"sub-5","subscriber_id":"billing","queue_pattern":"inv*","topic_pattern":"invoice.#","delivery_guarantee":"at_least_once","auto_acknowledge":true,"source_cluster":"harbor","target_cluster":"orchard","created_at":1790000021.0}',
    '{"kind":"queue_unsubscribe","subscription_id":"sub-5","subscriber_id":"billing","queue_pattern":"inv*","topic_pattern":"invoice.#","delivery_guarantee":"broadcast","auto_acknowledge":false,"source_cluster":"harbor","target_cluster":"orchard","created_at":1790000021.0}',
  ])('survive a round trip for queues: %s', (text) =>
    expect(rewritten(queuePayloads, text)).toBe(text),
  )

  it.each([
    '{"kind":"queue_consensus_request","consensus_id":"c-1","dispatch_id":"d-1","queue_name":"invoices","topic":"invoice.new","delivery_guarantee":"quorum","source_cluster":"harbor","target_cluster":"orchard","required_weight_threshold":0.67,"byzantine_fault_threshold":1,"timestamp":1790000022.0,"payload_digest":null}',
    '{"kind":"queue_consensus_vote","consensus_id":"c-1","voter_cluster":"orchard","vote":true,"response_payload":{"queue":"invoices","vote":true},"timestamp":1790000022.1}',
  ])('survive a round trip for votes: %s', (text) =>
    expect(rewritten(votePayloads, text)).toBe(text),
  )

  it.each([
    '{"kind":"cache_digest_request","request_id":"r","reply_to":"ws://a:1","target_node":"ws://b:1"}',
    '{"kind":"cache_digest_response","request_id":"r","reply_to":"ws://a:1","responder":"ws://b:1","digest":{"node_id":"ws://b:1","timestamp":1790000030.01,"entries":{"fx:eurusd:v1.0.0":{"key":{"namespace":"fx","identifier":"eurusd","version":"v1.0.0","tags":[]},"version":3,"timestamp":1.0,"value_hash":"ab","size_bytes":4,"node_id":"ws://b:1"}},"total_entries":1,"total_size_bytes":4,"digest_hash":"39d20752ed875f7d"}}',
    '{"kind":"cache_digest_response","request_id":"r","reply_to":"ws://a:1","responder":"ws://b:1","digest":null}',
    '{"kind":"cache_entry_request","request_id":"r","reply_to":"ws://a:1","target_node":"ws://b:1","key":{"namespace":"fx","identifier":"eurusd","version":"v1.0.0","tags":["t"]}}',
    '{"kind":"cache_entry_response","request_id":"r","reply_to":"ws://a:1","responder":"ws://b:1","entry":{"key":{"namespace":"fx","identifier":"eurusd","version":"v1.0.0","tags":[]},"value":1.0,"metadata":{"computation_cost_ms":0.0,"dependencies":[],"ttl_seconds":null,"replication_policy":"geographic","access_patterns":{},"geographic_hints":[],"quality_score":1.0,"created_by":"","size_estimate_bytes":0},"creation_time":1.0,"last_access_time":2.0,"access_count":3,"replication_sites":["ws://b:1"],"vector_clock":{"ws://b:1":3},"checksum":"ab"}}',
    '{"kind":"cache_operation","operation":{"operation_type":"put","operation_id":"op-77","key":{"namespace":"fx","identifier":"eurusd","version":"v1.0.0","tags":[]},"timestamp":1790000031.0,"source_node":"ws://a:1","vector_clock":{"ws://a:1":3},"ttl_hops":5,"value":1.090,"metadata":{"computation_cost_ms":0.0,"dependencies":[],"ttl_seconds":60.0,"replication_policy":"geographic","access_patterns":{},"geographic_hints":[],"quality_score":1.0,"created_by":"harbor","size_estimate_bytes":0},"value_hash":"28b478ce49706c4e","invalidation_pattern":"","consistency_level":"eventual"},"target_node":"ws://b:1"}',
  ])('survive a round trip for caches: %s', (text) =>
    expect(rewritten(cachePayloads, text)).toBe(text),
  )

  it.each([
    ['7', 'payload is not an object'],
    ['{}', 'unknown kind "undefined"'],
    ['{"kind":"telepathy"}', 'unknown kind "telepathy"'],
    ['{"kind":"cache_operation"}', 'unknown kind "cache_operation"'],
    [
      '{"kind":"queue_request","request_id":"r","queue_name":"q","delivery_guarantee":"exactly_once"}',
      'delivery_guarantee must be one of fire_and_forget, at_least_once, broadcast, quorum',
    ],
  ])('such as %s are rejected by a queue: %s', (text, rejected) =>
    expect(refusal(queuePayloads, text)).toEqual({ rejected }),
  )

  it('are rejected with the location of the error', () => {
    expect(refusal(votePayloads, '{"kind":"queue_consensus_vote","consensus_id":"c"}')).toEqual({
      rejected: 'vote is required',
    })
    expect(
      refusal(cachePayloads, '{"kind":"cache_operation","operation":{"operation_type":"put"}}'),
    ).toEqual({
      rejected: 'operation.operation_id is required',
    })
    const digest =
      '{"entries":{"n:a:v1.0.0":{"key":{"namespace":"n","identifier":"a"},"version":"latest"}}}'
    expect(
      refusal(
        cachePayloads,
        `{"kind":"cache_digest_response","request_id":"r","digest":${digest}}`,
      ),
    ).toEqual({
      rejected: 'digest.entries.n:a:v1.0.0.version must be a number, not a string',
    })
  })

  it('are rejected if they are not JSON', () => {
    expect(refusal(queuePayloads, '{"kind":nonsense}')).toEqual({
      rejected: expect.stringContaining('SyntaxError'),
    })
  })

  it('get defaults for missing or invalid fields', () => {
    expect(
      read(queuePayloads, '{"kind":"queue_request","request_id":"r","queue_name":"q"}'),
    ).toEqual({
      kind: 'queue_request',
      request_id: 'r',
      queue_name: 'q',
      topic: '',
      payload: new RawJson('null'),
      delivery_guarantee: 'at_least_once',
      source_cluster: '',
      target_cluster: '',
      subscription_id: null,
      subscriber_id: null,
      ack_token: null,
      required_cluster_acks: 1,
      options: {
        priority: 0,
        delay_seconds: 0,
        visibility_timeout_seconds: null,
        max_retries: null,
        acknowledgment_timeout_seconds: null,
        required_acknowledgments: null,
        headers: {},
      },
      created_at: NOW,
    })
    expect(
      read(
        rpcPayloads,
        '{"kind":"rpc-request","function_id":"","target_node":7,"args":"no","kwargs":[]}',
      ),
    ).toMatchObject({
      function_id: null,
      target_node: null,
      args: new RawJson('[]'),
      kwargs: new RawJson('{}'),
    })
  })

  it('give the executor arguments as values, or as text if parsing would lose information', () => {
    const request = read(
      rpcPayloads,
      '{"kind":"rpc-request","command":"f","args":[1,1.0],"kwargs":{"k":-0,"__proto__":2},"resources":["eu"]}',
    ) as FabricRpcRequest
    const command = commandOf(request)
    expect(command).toMatchObject({
      name: 'f',
      fun: 'f',
      args: [1, new RawJson('1.0')],
      locs: ['eu'],
      target_cluster: null,
    })
    expect(Object.entries(command.kwargs)).toEqual([
      ['k', new RawJson('-0')],
      ['__proto__', 2],
    ])
  })
})
