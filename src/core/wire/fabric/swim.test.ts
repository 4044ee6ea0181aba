import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { glanceAtFrame, parseFrame } from '../frame.ts'
import { decodeGossip, encodeGossip, isSwimMessage } from './gossip.ts'
import { type SwimMessage, scanSwim } from './swim-frame.ts'

const NOW = 1_790_000_000.25

function decode(type: string, payload: string) {
  const text = `{"role":"fabric-gossip","payload":{"message_id":"m","sender_id":"ws://a:1","message_type":"${type}","payload":${payload}}}`
  const result = decodeGossip(JSON.parse(text), text, NOW)
  if ('rejected' in result) throw new Error(result.rejected)
  return result
}

const event =
  '{"event_id":"e","event_type":"node_suspected","node_id":"ws://b:1","incarnation":3,"timestamp":5.0,"source_node":"ws://c:1","reason":"probe_failure","metadata":{"waited_ms":500}}'

describe('failure detection frames', () => {
  it.each([
    [
      'membership_probe',
      `{"probe_id":"p","target_node":"b","source_node":"a","probe_type":"direct","sequence_number":1,"timestamp":1.0,"updates":[${event}]}`,
    ],
    [
      'membership_ack',
      `{"probe_id":"p","source_node":"b","target_node":"a","timestamp":1.0,"nack":true,"updates":[${event}]}`,
    ],
    [
      'membership_indirect_probe',
      `{"probe_id":"p","target_node":"b","source_node":"a","indirect_node":"r","sequence_number":2,"timestamp":1.0,"updates":[${event}]}`,
    ],
    ['membership_ack', '{"probe_id":"p","source_node":"b","target_node":"a","timestamp":1.0}'],
  ])(
    'of type %s carry updates, and match the plain protocol frame when there are none',
    (type, payload) => {
      const { message } = decode(type, payload)
      expect(isSwimMessage(message)).toBe(true)
      expect(encodeGossip(message)).toContain(`"payload":${payload},"vector_clock"`)
    },
  )

  it.each([
    ['an unknown kind of event', '{"event_id":"e","event_type":"node_exploded","node_id":"n"}'],
    [
      'a negative incarnation',
      '{"event_id":"e","event_type":"node_failed","node_id":"n","incarnation":-1}',
    ],
    ['no node', '{"event_id":"e","event_type":"node_failed"}'],
  ])('drop an update with %s, and keep the others', (_, bad) => {
    const { message, dropped } = decode(
      'membership_ack',
      `{"probe_id":"p","source_node":"b","target_node":"a","updates":[${bad},${event}]}`,
    )
    expect(dropped).toHaveLength(1)
    expect(isSwimMessage(message) && message.payload.updates).toMatchObject([
      { event_id: 'e', metadata: { text: '{"waited_ms":500}' } },
    ])
  })

  it('are distinguished from other gossip', () => {
    expect(isSwimMessage(decode('rumor', '1').message)).toBe(false)
  })
})

describe('probes and their answers, read in one pass', () => {
  const name = fc.oneof(
    { arbitrary: fc.constantFrom('ws://10.0.0.1:7000', 'probe_1-a', 'direct'), weight: 30 },
    {
      arbitrary: fc.oneof(
        fc.string({ unit: 'grapheme', minLength: 1 }),
        fc.constantFrom('a"b', '\\'),
      ),
      weight: 1,
    },
  )
  const count = fc.oneof(
    { arbitrary: fc.nat(1e6), weight: 30 },
    { arbitrary: fc.constant(2 ** 40), weight: 1 },
  )
  const at = fc.oneof(
    { arbitrary: fc.constantFrom(1_795_490_055.25, 1_795_490_055), weight: 10 },
    fc.double({ min: 0, max: 2e9, noNaN: true }),
  )
  const ids = { probe_id: name, target_node: name, source_node: name, timestamp: at }
  const payload = fc.oneof(
    fc.record({
      type: fc.constant('membership_probe'),
      payload: fc.record({ ...ids, probe_type: name, sequence_number: count }),
    }),
    fc.record({ type: fc.constant('membership_ack'), payload: fc.record(ids) }),
  )
  const messages = fc
    .record({
      message_id: name,
      sender_id: name,
      of: payload,
      sequence_number: count,
      created_at: at,
      path: fc.array(name, { maxLength: 2 }),
    })
    .map(({ created_at, of, path, ...rest }) => ({
      ...rest,
      message_type: of.type,
      payload: of.payload,
      vector_clock: {},
      ...{ ttl: 0, hop_count: 0, max_hops: 0, digest: '', checksum: '0000000000000000' },
      ...{ created_at, expires_at: created_at + 30, propagation_path: path, seen_by: [] },
    }))

  it('decode the same as with the general reader, or fall back to it', async () => {
    let read = 0
    await fc.assert(
      fc.property(messages, (message) => {
        const text = encodeGossip(message as unknown as SwimMessage)
        const general = decodeGossip(parseFrame(text), text, NOW)
        expect(general).toEqual({ message, dropped: [] })
        expect(decodeGossip(glanceAtFrame(text), text, NOW)).toEqual(general)
        if (scanSwim(text) !== undefined) read++
      }),
    )
    expect(read).toBeGreaterThan(20)
  })

  it.each([
    ['cut off', (text: string) => text.slice(0, -3), 'the frame is not JSON'],
    [
      'of a kind that does not exist',
      (text: string) => text.replace('membership_ack', 'membership_nod'),
      'unknown message_type "membership_nod"',
    ],
  ])('are refused when they are %s', (_, spoilt, reason) => {
    const payload = '{"probe_id":"p","source_node":"b","target_node":"a","timestamp":1.0}'
    const whole = encodeGossip({
      ...decode('membership_ack', payload).message,
      message_id: 'probe_ack_1',
    })
    const text = spoilt(whole)
    expect(decodeGossip(glanceAtFrame(text), text, NOW)).toEqual({ rejected: reason })
  })
})
