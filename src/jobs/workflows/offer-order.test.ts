import { expect, it } from 'vitest'
import { OfferOrder } from './offer-order.ts'

it.for(['resolve', 'reject'] as const)(
  'holds later offers until the first one can %s',
  async (end) => {
    const order = new OfferOrder()
    const first = Promise.withResolvers<void>()
    const offered: string[] = []
    const offer = (queue: string) =>
      order.run(queue, async (turn) => {
        await turn
        offered.push(queue)
      })
    order.run('build', () => first.promise).catch(() => {})
    const later = offer('build')
    await offer('mail')
    expect(offered).toEqual(['mail'])
    first[end]()
    await later
    expect(await order.run('build', async (turn) => turn)).toBeUndefined()
    expect(offered).toEqual(['mail', 'build'])
  },
)
