import { describe, expect, it } from 'vitest'
import {
  decodePublishBatch,
  type FabricHeaders,
  type Message,
  parseFrame,
  RawJson,
} from '../wire/index.ts'
import { Copy, CopyBatches } from './copy-batches.ts'

const HEADERS: FabricHeaders = {
  correlation_id: '1',
  source_cluster: 'c',
  target_cluster: null,
  routing_path: ['a'],
  federation_path: ['c'],
  hop_budget: 5,
  priority: 'normal',
  metadata: new RawJson('{}'),
}

/** Creates the copy of a message that arrived in a batch. */
function copyOf(id: string, payload = '', metadata = '{}'): Copy {
  const text = `{"rows":[["${id}","${payload}",1,"t","p"]],"u":""}`
  const [message] = decodePublishBatch(parseFrame(text), text).messages
  return new Copy(message as Message, { ...HEADERS, metadata: new RawJson(metadata) })
}

/** Returns the message ids in each frame that a node receives for the copies. */
function framesOf(copies: readonly Copy[], takesBatches = true, bytesMax = 2 ** 20): string[] {
  const frames: string[] = []
  const batches = new CopyBatches({
    isConnected: () => true,
    has: () => takesBatches,
    frameBytesMax: () => bytesMax,
    send(_node, { text }) {
      const { message_id: id, rows = [[id]] } = JSON.parse(text).payload.payload
      return frames.push(rows.map(([first]: string[]) => first).join()) > 0
    },
  })
  batches.batched(() => {
    for (const copy of copies) batches.send('b', copy)
  })
  expect(batches.counts).toEqual({ copies_sent: copies.length, copies_failed: 0 })
  return frames
}

describe('the copies of a batch', () => {
  const three = ['1', '2', '3'].map((id) => copyOf(id))

  it('are sent as one frame to a node that supports batches', () => {
    expect(framesOf(three)).toEqual(['1,2,3'])
  })

  it('are sent individually to other nodes, and over links with a small message limit', () => {
    expect(framesOf(three, false)).toEqual(['1', '2', '3'])
    expect(framesOf(three, true, 65_536)).toEqual(['1', '2', '3'])
  })

  it('keep their order around a large message, and around one with its own metadata', () => {
    const large = copyOf('large', 'x'.repeat(40_000))
    const traced = copyOf('traced', '', '{"traceparent":"…"}')
    expect(framesOf([...three, large, ...three, traced, ...three])).toEqual([
      '1,2,3',
      'large',
      '1,2,3',
      'traced',
      '1,2,3',
    ])
  })
})
