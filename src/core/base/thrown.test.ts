import { describe, expect, it } from 'vitest'
import { describeThrown, errorFrom } from './thrown.ts'

const bare = (members: object) => Object.assign(Object.create(null), members) as object
const revoked = () => {
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  return proxy
}
const cycle: Record<string, unknown> = { reason: 'out of stock' }
cycle.self = cycle

describe('a thrown value', () => {
  class StockError extends Error {}

  it.each<[string, unknown, string]>([
    ['an error', new RangeError('out of stock'), 'RangeError: out of stock'],
    ['an error of a class without a name of its own', new StockError('none'), 'StockError: none'],
    [
      'an error that has only a code',
      Object.assign(new Error('-'), { message: '', code: 'ECONNREFUSED' }),
      'Error: ECONNREFUSED',
    ],
    ['a text', 'out of stock', 'Error: out of stock'],
    ['nothing', undefined, 'Error: undefined'],
    ['null', null, 'Error: null'],
    ['a symbol', Symbol('x'), 'Error: Symbol(x)'],
    ['an object with a message', { message: 'out of stock', status: 409 }, 'Error: out of stock'],
    ['an object without a prototype', bare({ message: 'out of stock' }), 'Error: out of stock'],
    [
      'one that has no message either',
      bare({ reason: 'out of stock' }),
      'Error: {"reason":"out of stock"}',
    ],
    ['an object that holds a bigint', { left: 0n }, 'Error: {"left":"0"}'],
    ['an object that holds itself', cycle, 'Error: an object with reason, self'],
    ['an object with a text of its own', { toString: () => 'out of stock' }, 'Error: out of stock'],
    ['a response', new Response('', { status: 503 }), 'Error: HTTP 503'],
    ['a list', ['fig', 'pear'], 'Error: ["fig","pear"]'],
    ['a message that is no text', { message: 7 }, 'Error: {"message":7}'],
  ])('is described as text: %s', (_what, thrown, text) => {
    const { message, name } = describeThrown(thrown)
    expect(`${name}: ${message}`).toBe(text)
  })

  const hostile: [string, () => unknown][] = [
    ['a toString that throws', () => ({ toString: () => never() })],
    ['a getter that throws', () => Object.defineProperty({}, 'message', { get: never })],
    [
      'an error whose name throws',
      () => Object.defineProperty(new Error('x'), 'name', { get: never }),
    ],
    ['a proxy without its object', revoked],
    [
      'a proxy whose traps throw',
      () => new Proxy({}, { get: never, getPrototypeOf: never, ownKeys: never }),
    ],
  ]
  it.each(hostile)('can be described without throwing: %s', (_what, make) => {
    const thrown = make()
    expect(describeThrown(thrown).message).toBe(
      'a value was thrown that cannot be converted to a string',
    )
    expect(errorFrom(thrown)).toBeInstanceOf(Error)
  })

  it('is truncated if its text is very long', () => {
    expect(describeThrown('x'.repeat(1e6)).message).toMatch(/^x{16384}… \(1000000 characters\)$/)
  })

  it('is returned unchanged by errorFrom if it is already an Error', () => {
    const error = new RangeError('out of stock')
    expect(errorFrom(error)).toBe(error)
    expect(errorFrom(bare({ message: 'out of stock' }))).toMatchObject({ message: 'out of stock' })
  })
})

function never(): never {
  throw new Error('not to be read')
}
