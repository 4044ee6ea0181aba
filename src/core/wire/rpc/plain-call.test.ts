import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { encodeJson, parseJson } from '../codec/json.ts'
import { CALL_LABEL, encodePlainCall, scanPlainResult } from './plain-call.ts'
import { decodeRpcRequest, encodeSingleResult, scanRpcRequest } from './rpc.ts'
import { encodeRpcRequest } from './rpc-client.ts'

const U = '01ARZ3NDEKTSV4RRFFQ69G5FAV'

/**
 * Generates JSON values, and texts that would end the value early or change when they are parsed.
 */
const valueTexts = fc.oneof(
  fc.json({ maxDepth: 2 }),
  fc.constantFrom(
    '1.0',
    '9007199254740993',
    '{"2":1,"1":2}',
    '1e999',
    '1],"locs":["a"',
    '1]},{"name":"b","fun":"c","args":[2',
    '1,"b":2',
    '1},"r":{"b":2',
    '"',
    '',
    `${'['.repeat(253)}${']'.repeat(253)}`,
    `${'['.repeat(260)}${']'.repeat(260)}`,
  ),
)
const names = fc.constantFrom('a', 'ab', 'shop.orders.place', 'shop.orders.plain', 'größe', 'a"b')

describe('a plain call', () => {
  it('is encoded like any other request', async () => {
    await fc.assert(
      fc.property(names, fc.array(fc.jsonValue(), { minLength: 1 }), (fun, args) => {
        expect(encodePlainCall(U, fun, encodeJson(args))).toBe(
          encodeRpcRequest(U, [{ name: CALL_LABEL, fun, args }]),
        )
      }),
    )
  })

  it('decodes the same as with the general reader, or falls back to it', async () => {
    let scanned = 0
    await fc.assert(
      fc.property(names, valueTexts, (fun, value) => {
        const text = encodePlainCall(U, fun, `[${value}]`)
        const request = scanRpcRequest(text)
        if (request === undefined) return
        scanned++
        expect(request).toEqual(decodeRpcRequest(JSON.parse(text), text))
      }),
      { numRuns: 500 },
    )
    expect(scanned).toBeGreaterThan(50)
  })
})

describe('the result of a plain call', () => {
  it('decodes the same as with the general reader, or falls back to it', async () => {
    let scanned = 0
    await fc.assert(
      fc.property(valueTexts, (value) => {
        const text = encodeSingleResult(U, CALL_LABEL, value)
        const result = scanPlainResult(text)
        if (result === undefined) return
        scanned++
        const { r, u } = parseJson(text) as Record<string, unknown>
        expect(result).toEqual({ r, u })
      }),
      { numRuns: 500 },
    )
    expect(scanned).toBeGreaterThan(50)
  })
})
