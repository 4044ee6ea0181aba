import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { copyValue, KEEP_INSTANCES } from './copy-value.ts'
import { encodeJson, RawJson } from './json.ts'

class Account {
  readonly #secret = 'kept'
  readonly tags = ['new']
  get secret(): string {
    return this.#secret
  }
}

class Money {
  readonly #parts = [5]
  readonly self: unknown = this
  toJSON(): unknown {
    return { parts: this.#parts }
  }
}

class Day extends Date {
  override toJSON(): string {
    return this.toISOString().slice(0, 10)
  }
}

class ZonedDate extends Date {
  override toISOString(): string {
    return '1970-01-01T08:00:00.000+08:00'
  }
}

function outcomeOf(value: unknown): unknown {
  try {
    return encodeJson(value)
  } catch (error) {
    return error
  }
}

function cycle(): object {
  const parent = { children: [] as object[] }
  for (let count = 0; count < 100; count++) parent.children.push({ parent })
  return parent
}

describe('copyValue', () => {
  it('gives a copy that equals any data, and is encoded in the same way', async () => {
    const data = fc.anything({
      withBigInt: true,
      withDate: true,
      withMap: true,
      withNullPrototype: true,
      withSet: true,
      withTypedArray: true,
    })
    await fc.assert(
      fc.property(data, (value) => {
        expect(copyValue(value)).toEqual(value)
        expect(outcomeOf(copyValue(value))).toEqual(outcomeOf(value))
      }),
    )
  })

  it.for(
    Object.entries<() => unknown>({
      'an instance': () => new Account(),
      'an instance with toJSON': () => new Money(),
      'an object with toJSON': () => ({ hidden: 1, toJSON: () => undefined }),
      'a date with its own toJSON': () => new Day(0),
      'a date with its own toISOString': () => new ZonedDate(0),
      'a Buffer': () => Buffer.from('ab'),
      'a URL': () => new URL('http://localhost/'),
      'an error': () => new RangeError('too far'),
      'raw JSON': () => new RawJson('1.0'),
      'the key __proto__': () => JSON.parse('{"__proto__":{"a":1}}'),
      'a function': () => () => {},
      'a promise': () => Promise.resolve(),
      'a cycle': cycle,
      'an endless list': () => new Array(1e9),
      'a getter that throws': () =>
        Object.defineProperty({}, 'a', { enumerable: true, get: () => JSON.parse('') }),
    }),
  )('leaves the encoding or the error of %s as it is', ([, make]) => {
    expect(outcomeOf(copyValue({ member: make() }))).toEqual(outcomeOf({ member: make() }))
  })

  it('shares nothing with the original', () => {
    const make = () => ({
      account: new Account(),
      bytes: Buffer.from('ab'),
      date: new Date(0),
      map: new Map([['list', [1]]]),
      money: new Money(),
      set: new Set([[1]]),
    })
    const value = make()
    const copy = copyValue(value)
    value.account.tags.pop()
    value.bytes.fill(0)
    value.date.setTime(1)
    value.map.get('list')?.pop()
    ;(value.money.toJSON() as { parts: number[] }).parts.pop()
    for (const list of value.set) list.pop()
    expect(encodeJson(copy)).toBe(encodeJson(make()))
  })

  it('keeps an abort signal of a polyfill', () => {
    class Signal {
      aborted = false
      addEventListener() {}
    }
    const signal = new Signal()
    expect(copyValue({ signal }).signal).toBe(signal)
  })

  it('keeps instances and functions for a receiver that uses them', () => {
    const value = { account: new Account(), day: new Day(0), list: [new Date(0)], log() {} }
    const copy = copyValue(value, KEEP_INSTANCES)
    expect(copy).toEqual(value)
    expect(copy.account.secret).toBe('kept')
    expect(copy.day).toBe(value.day)
    expect(copy.list[0]).not.toBe(value.list[0])
  })
})
