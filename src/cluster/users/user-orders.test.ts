import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { sampled } from '../../../test/support/sampled.ts'
import type { UserOrder } from '../../core/wire/index.ts'
import type { AdmittedLogin } from './logins.ts'
import { type KeptOrder, ORDERS_MAX, UserOrders } from './user-orders.ts'

function kept(id: string, givenMs: number, more: Partial<UserOrder> = {}): KeptOrder {
  return { givenMs, order: { id, user: 'ada', reason: id, age_ms: 0, lifetime_ms: 5, ...more } }
}

describe('the orders about users', () => {
  it('refuse exactly the logins that an order in force ends', async () => {
    const user = fc.constantFrom('ada', 'bob')
    const maybe = <T>(value: fc.Arbitrary<T>) => fc.option(value, { nil: undefined, freq: 2 })
    const order = fc.record({
      user,
      givenMs: fc.nat(5),
      lifetime_ms: fc.nat(8),
      kind: fc.oneof(fc.constantFrom('disconnect', 'pattern'), fc.nat(3)),
    })
    const login = fc.record({ id: user, startedMs: fc.nat(6), issuedAt: maybe(fc.nat(4)) })
    await fc.assert(
      fc.property(fc.array(order), login, fc.integer({ min: 5, max: 9 }), (given, asked, nowMs) => {
        const orders = new UserOrders({ monotonic: () => nowMs })
        for (const [at, { givenMs, kind, ...more }] of given.entries()) {
          const pattern = kind === 'pattern' && { pattern: '#' }
          const issued = typeof kind === 'number' && { issued_until: kind }
          orders.add(kept(`${at}`, givenMs, { ...more, ...pattern, ...issued }))
        }
        const inForce = [...given.entries()].filter(
          ([, one]) => nowMs < one.givenMs + one.lifetime_ms,
        )
        const { id, issuedAt, startedMs } = asked
        const [ending] =
          inForce.find(([, { givenMs, kind, user }]) => {
            const isOldToken = typeof kind === 'number' && (issuedAt ?? 0) <= kind
            return user === id && kind !== 'pattern' && (startedMs <= givenMs || isOldToken)
          }) ?? []
        const reason = () =>
          orders.reasonAgainst({ ...asked, user: { id } } as never as AdmittedLogin)
        expect(reason()).toBe(ending?.toString())
        expect(orders.all().map((one) => [one.id, one.age_ms])).toEqual(
          inForce.map(([at, one]) => [`${at}`, nowMs - one.givenMs]),
        )
        expect([reason(), orders.isEmpty]).toEqual([ending?.toString(), inForce.length === 0])
      }),
      { numRuns: sampled(1_000) },
    )
  })

  it('make room at their limit, but never by dropping a revocation in force', () => {
    let nowMs = 0
    const orders = new UserOrders({ monotonic: () => nowMs })
    function revoke(id: string): boolean {
      const one = kept(id, nowMs, { user: id, issued_until: 1 })
      return orders.limitAgainst(one.order) === undefined && orders.add(one)
    }
    for (let at = 1; at < ORDERS_MAX; at++) revoke(`${at}`)
    orders.add(kept('disconnect', 0))
    expect([revoke('last'), orders.has('disconnect'), revoke('more')]).toEqual([true, false, false])
    nowMs = 5
    expect([revoke('more'), orders.has('1'), orders.has('2')]).toEqual([true, false, true])
  })
})
