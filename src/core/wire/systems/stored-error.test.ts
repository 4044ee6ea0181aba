import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { RpcError } from '../errors.ts'
import { checkedStoredError, restoredError, storedError, storedErrorText } from './stored-error.ts'

function lookUpOrder(): never {
  throw Object.assign(new RangeError('no such order\n    at the counter'), { code: 'E_ORDER' })
}

function caught(work: () => unknown): unknown {
  try {
    return work()
  } catch (error) {
    return error
  }
}

describe('a stored error', () => {
  it('names the function that threw, through a chain of causes', () => {
    const outer = new Error('the tool failed', {
      cause: new AggregateError([caught(lookUpOrder)], 'all'),
    })
    const stored = storedError(outer)
    expect(stored.cause?.cause).toMatchObject({ name: 'RangeError', code: 'E_ORDER' })
    expect(stored.cause?.cause?.stack).toMatch(/^ {4}at lookUpOrder /)
    expect(storedErrorText(stored)).toMatch(/^Error: the tool failed\n.*Caused by: RangeError/s)
  })

  it('keeps what a program decides by, on its way through a node and a second throw', async () => {
    const text = fc.string({ maxLength: 100 })
    const members = fc.record(
      {
        code: fc.oneof(text, fc.integer()),
        status: fc.oneof(text, fc.integer()),
        statusCode: fc.integer(),
        details: fc.record({ fields: fc.array(fc.string(), { maxLength: 9 }), left: fc.nat() }),
      },
      { requiredKeys: [] },
    )
    const passed = (error: unknown) => {
      const received = checkedStoredError(JSON.parse(JSON.stringify(storedError(error))))
      return received && restoredError(received)
    }
    await fc.assert(
      fc.property(members, members, (outer, inner) => {
        const cause = Object.assign(new RangeError('inner'), inner)
        const error = passed(passed(Object.assign(new TypeError('outer', { cause }), outer)))
        expect({ ...error }).toEqual({ name: 'TypeError', ...outer })
        expect({ ...(error?.cause as Error) }).toEqual({ name: 'RangeError', ...inner })
      }),
    )
    const refusal = new RpcError({ code: 4001, message: 'declined', details: { card: 7 } })
    expect(passed(refusal)).toMatchObject({ code: 'rpc_4001', rpcCode: 4001, details: { card: 7 } })
  })

  it('has a string as its code, because released programs read one', () => {
    const stored = storedError(Object.assign(new Error('duplicate key'), { code: 11000 }))
    expect([stored.code, stored.numericCode]).toEqual([undefined, 11000])
  })

  it('replaces details that are too large, are not JSON, or have half a character', () => {
    const circle: Record<string, unknown> = {}
    circle.self = circle
    const kept = (details: unknown) =>
      checkedStoredError(storedError({ message: 'no', details }))?.details
    expect(kept('x'.repeat(1_998))).toHaveLength(1_998)
    expect(kept('x'.repeat(1_999))).toBe('too large, or not JSON')
    expect(kept(circle)).toBe('too large, or not JSON')
    expect(kept({ '\ud83d': '\\ud83d 😀 \ude00' })).toEqual({ '\ufffd': '\\ud83d 😀 \ufffd' })
  })

  it('stays within its limit, however large or circular the error is', () => {
    const huge = 'x'.repeat(1_000_000)
    const error = Object.assign(new Error(huge), { name: huge, code: huge, details: huge })
    Object.assign(error, {
      cause: error,
      stack: `${huge}${'\n    at f (file.js:1:1)'.repeat(999)}`,
    })
    const stored = storedError(error)
    expect(JSON.stringify(stored).length).toBeLessThan(17_000)
    expect(stored.stack).toMatch(/^( {4}at f \(file\.js:1:1\)\n?){80,}$/)
  })

  it('is made of any thrown value, and stays the same when it is restored and thrown again', async () => {
    const hostile = new Proxy({}, { get: lookUpOrder })
    const errors = fc.anything().map((cause) => new TypeError('failed', { cause }))
    await fc.assert(
      fc.property(fc.oneof(fc.anything(), errors, fc.constant(hostile)), (thrown) => {
        const { cause, code, name, stack } = storedError(thrown)
        const again = storedError(restoredError(storedError(thrown)))
        expect([again.name, again.code, again.cause?.name]).toEqual([name, code, cause?.name])
        if (stack !== undefined) expect(again.stack).toBe(stack)
      }),
    )
  })
})

it("keeps an error's own code beside a member numericCode", () => {
  const stored = storedError(
    Object.assign(new Error('duplicate'), { code: 'E_DUP', numericCode: 7 }),
  )
  expect(restoredError(stored).code).toBe('E_DUP')
})
