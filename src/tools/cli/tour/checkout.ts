/**
 * The functions behind `checkout`, one for each service of the tour. `checkout` calls
 * `order.place`, which calls `payment.charge` and `stock.reserve`. The latter calls
 * `delivery.estimate`.
 */
import { setTimeout } from 'node:timers/promises'
import type { Node } from '../../../node/app/index.ts'

const CHARGE_MS = 12
const DELIVERY_DAYS = 2
/** How long each version of `delivery.estimate` takes. */
const ESTIMATE_MS: ReadonlyMap<string, number> = new Map([
  ['1.0.0', 8],
  ['1.1.0', 450],
])
const OF_ITEM = { params: { item: 'str' }, returns: 'dict' } as const

export function registerCheckout(node: Node): void {
  node.register('checkout', (item: string) => node.call('order.place', item), {
    ...OF_ITEM,
    doc: 'Sells an item. It calls order.place.',
  })
}

export function registerOrders(node: Node): void {
  node.register(
    'order.place',
    async (item: string) => ({
      payment: await node.call('payment.charge', item),
      delivery: await node.call('stock.reserve', item),
    }),
    { ...OF_ITEM, doc: 'Places an order. It calls payment.charge and stock.reserve.' },
  )
}

export function registerPayments(node: Node): void {
  node.register('payment.charge', (item: string) => setTimeout(CHARGE_MS, { item, paid: true }), {
    ...OF_ITEM,
    doc: 'Charges the customer.',
  })
}

export function registerReservations(node: Node): void {
  node.register('stock.reserve', (item: string) => node.call('delivery.estimate', item), {
    ...OF_ITEM,
    doc: 'Reserves an item. It calls delivery.estimate.',
  })
}

/** Registers a function whose next version is much slower, and one that deploys either version. */
export function registerDeliveries(node: Node): void {
  function deploy(version: string): string {
    const ms = ESTIMATE_MS.get(version)
    if (ms === undefined)
      throw new RangeError(`there are only ${[...ESTIMATE_MS.keys()].join(' and ')}`)
    node.unregister('delivery.estimate')
    node.register(
      'delivery.estimate',
      (item: string) => setTimeout(ms, { item, days: DELIVERY_DAYS }),
      { ...OF_ITEM, version, doc: 'Estimates when an item arrives.' },
    )
    return `delivery.estimate ${version} runs`
  }
  deploy('1.0.0')
  node.register('shipping.deploy', deploy, {
    params: { version: 'str' },
    returns: 'str',
    doc: 'Replaces delivery.estimate by version 1.0.0, or by 1.1.0, which is slow.',
  })
}
