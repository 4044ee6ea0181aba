/**
 * Checks frames recorded between nodes of the Python implementation. Each is decoded and encoded
 * again, and must give the same bytes.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { rpcResponseFrame } from '../../../../test/support/answer-frames.ts'
import { cachePayloads } from '../../../cache/wire/index.ts'
import { encodeJson, RawJson } from '../codec/json.ts'
import { sliceAt } from '../codec/json-scan.ts'
import type { PayloadCodec } from '../codec/payload-codec.ts'
import { frameSchema } from '../codec/schema.ts'
import type { RpcErrorObject } from '../errors.ts'
import { encodeRpcError, encodeRpcResponse, encodeServerReply } from '../rpc/rpc.ts'
import { rpcPayloads } from '../rpc/rpc-payloads.ts'
import { catalogDelta } from './catalog.ts'
import { encodeFabricMessage, scanFabricFrame } from './fabric.ts'
import { decodeGossip, encodeGossip } from './gossip.ts'
import { encodeServerFrame, serverFrame } from './server.ts'

const FOLDER = new URL('../../../../test/vectors/peer-frames/', import.meta.url)
const frames = new Map(
  readdirSync(FOLDER)
    .filter((name) => name.endsWith('.json'))
    .map((name) => [name.replace('.json', ''), readFileSync(new URL(name, FOLDER), 'utf8').trim()]),
)
const named = (pattern: RegExp) => [...frames].filter(([name]) => pattern.test(name))

const NOW = 1

function rewrittenBy<P>(codec: PayloadCodec<P>, payload: RawJson): string {
  const result = codec.decode(payload, NOW)
  if ('rejected' in result) throw new Error(result.rejected)
  return codec.encode(result.payload).text
}

const gossip = /^(catalog-|link-state|route-)/
const fabric = /^(cache|rpc|pubsub)-/
const responses = /^response-/

describe('recorded frames of peers', () => {
  it('are all covered below', () => {
    const rest = [...frames.keys()].filter(
      (name) => !gossip.test(name) && !fabric.test(name) && !responses.test(name),
    )
    expect(rest.toSorted()).toEqual(['call-before-status', 'goodbye', 'status'])
  })

  it.each(named(gossip))('%s survives a round trip', (_name, text) => {
    const result = decodeGossip(JSON.parse(text), text, NOW)
    if ('rejected' in result) throw new Error(result.rejected)
    expect(result.dropped).toEqual([])
    expect(encodeGossip(result.message)).toBe(text)
  })

  it.each(named(/^catalog-/))('%s matches the schema of a delta', (_name, text) => {
    expect(() =>
      frameSchema(catalogDelta.schema).parse(JSON.parse(text).payload.payload),
    ).not.toThrow()
  })

  it.each(named(fabric))('%s survives a round trip', (name, text) => {
    const result = scanFabricFrame(text, NOW)
    if ('rejected' in result) throw new Error(result.rejected)
    const { message } = result.scan
    expect(encodeFabricMessage(message)).toBe(text)
    if (name.startsWith('pubsub-')) return
    const rewritten = name.startsWith('cache-')
      ? rewrittenBy(cachePayloads, message.payload)
      : rewrittenBy(rpcPayloads, message.payload)
    expect(rewritten).toBe(message.payload.text)
  })

  it.each(named(responses))(
    '%s matches the response that this implementation writes',
    (_name, text) => {
      const frame = rpcResponseFrame.parse(JSON.parse(text))
      if (frame.error) expect(encodeRpcError(frame.u, frame.error as RpcErrorObject)).toBe(text)
      else if (typeof frame.r === 'string') expect(encodeServerReply(frame.u, frame.r)).toBe(text)
      else {
        const results = Object.entries(frame.r as object).map(([name, value]): [string, string] => [
          name,
          encodeJson(value),
        ])
        expect(encodeRpcResponse(frame.u, new Map(results), [], null)).toBe(text)
      }
    },
  )

  it.each(named(/^(goodbye|status)$/))('%s survives a round trip', (_name, text) => {
    const { u, server } = serverFrame.parse(JSON.parse(text))
    // Metrics are produced by a node and read by its peer, but never forwarded. Only their original
    // text shows which of their zeros are floats.
    const metrics = sliceAt(text, ['server', 'metrics'])
    expect(
      encodeServerFrame(
        u,
        server.what === 'STATUS' && metrics !== undefined
          ? { ...server, metrics: new RawJson(metrics) }
          : server,
      ),
    ).toBe(text)
  })
})
