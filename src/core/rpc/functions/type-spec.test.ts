import { describe, expect, it } from 'vitest'
import { accepts, typeSpecOf } from './type-spec.ts'

describe('a type', () => {
  it.each([
    ['string[]', 'list[str]', ['a'], 'a'],
    ['Array<number>', 'list[float]', [1], 1],
    ['(string | number)[]', 'list[str | float]', [1], 1],
    ['string | null', 'str | None', null, 1],
    ['number | undefined', 'float | None', 1.5, 'a'],
    ['Record<string, number[]>', 'dict[str, list[float]]', { a: [1] }, [1]],
    ['list[int | None]', 'list[int | None]', [1], 1],
    ['boolean', 'bool', true, 'yes'],
  ])('%s is %s on the wire, and is checked', (written, display, fitting, other) => {
    const type = typeSpecOf(written)
    expect(type.display).toBe(display)
    expect([accepts(type, fitting), accepts(type, other)]).toEqual([true, false])
  })

  it('written in wire notation keeps its text', () => {
    for (const text of ['dict[str,int]', 'int|None', 'Order', 'shop.Order', 'constructor'])
      expect(typeSpecOf(text).display).toBe(text)
  })

  it('defined by an application is not checked, alone or in a union', () => {
    expect(accepts(typeSpecOf('Order'), 1)).toBe(true)
    expect(accepts(typeSpecOf('Order | null'), { no: 1 })).toBe(true)
  })
})
