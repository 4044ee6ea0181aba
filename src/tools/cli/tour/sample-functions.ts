/**
 * The sample functions of the `npm start` nodes, grouped by the node that offers them. Each
 * demonstrates a different feature.
 */
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type { Node } from '../../../node/app/index.ts'
import {
  registerCheckout,
  registerDeliveries,
  registerOrders,
  registerPayments,
  registerReservations,
} from './checkout.ts'
import type { TourNode } from './clusters.ts'

/** Net prices, in cents. */
const PRICES: Readonly<Record<string, number>> = { apple: 40, pear: 55, fig: 120 }
const STOCK: Readonly<Record<string, number>> = { apple: 300, pear: 12, fig: 48 }
const VAT_PERCENT = 8

const samples: Readonly<Record<TourNode, readonly ((node: Node) => void)[]>> = {
  front: [registerRoute, registerGifts, registerCheckout],
  shop: [registerPrices, registerStock, registerOrders],
  till: [registerSums, registerStock, registerPayments],
  'gpu-0': [registerWork, registerDeliveries],
  depot: [registerStock, registerFulfilment, registerReservations],
}

export function registerSamples(node: Node, as: TourNode): void {
  for (const register of samples[as]) register(node)
}

/** Registers `route.to`, which returns the node's routes to a cluster. */
function registerRoute(node: Node): void {
  node.register('route.to', (cluster: string) => node.explainRoute(cluster), {
    params: { cluster: 'str' },
    returns: 'dict',
    doc: 'The route of a call to a cluster, with the reasons.',
  })
}

function registerPrices(node: Node): void {
  node.register('shop.price', (item: string) => ({ item, amount: netPrice(item) / 100 }), {
    version: '1.0.0',
    params: { item: 'str' },
    returns: 'dict',
    doc: 'What an item costs, net.',
  })
  node.register(
    'shop.price',
    (item: string) => ({
      item,
      amount: Math.round((netPrice(item) * (100 + VAT_PERCENT)) / 100) / 100,
      vat_percent: VAT_PERCENT,
    }),
    {
      version: '2.0.0',
      params: { item: 'str' },
      returns: 'dict',
      doc: 'What an item costs, with tax.',
    },
  )
}

/**
 * Registers `stock.of`. Several nodes offer it, so any of them can answer and it stays available if
 * one stops.
 */
function registerStock(node: Node): void {
  node.register(
    'stock.of',
    (item: string) => ({ item, count: STOCK[item] ?? 0, asked: node.settings.name }),
    {
      params: { item: 'str' },
      returns: 'dict',
      doc: 'How many are in stock, and the node that answered.',
    },
  )
}

/** Registers a workflow that counts its charges, to show that a stored step does not run again. */
function registerFulfilment(node: Node): void {
  let charges = 0
  node.workflow('fulfil', async (run, item: string) => {
    const cents = await run.step('charge', () => {
      charges++
      return netPrice(item)
    })
    const courier = await run.waitFor('collected')
    return run.step('ship', () => ({ item, cents, courier, charges_since_restart: charges }))
  })
}

function registerGifts(node: Node): void {
  node.register('gift.wrap', (item: string) => node.call('shop.price', item), {
    params: { item: 'str' },
    returns: 'dict',
    doc: 'Prices an item as a gift. It calls shop.price, which fails for an unknown item.',
  })
}

function registerSums(node: Node): void {
  node.register('add', (a: number, b: number) => a + b, {
    params: { a: 'float', b: 'float' },
    returns: 'float',
    doc: 'Add two numbers.',
  })
  node.register(
    'till.total',
    (price: number, count: number) => Math.round(price * count * 100) / 100,
    {
      params: { price: 'float', count: 'int' },
      returns: 'float',
      doc: 'The price of several.',
    },
  )
}

function registerWork(node: Node): void {
  node.register('train', (model: string) => `${model}, trained on gpu-0`, {
    params: { model: 'str' },
    resources: ['gpu-0'],
    doc: 'Runs only where the GPU is.',
  })
  node.register(
    'forecast',
    (item: string, count: number) => ({ item, order: Math.max(0, 100 - count) }),
    {
      params: { item: 'str', count: 'int' },
      returns: 'dict',
      resources: ['gpu-0'],
      doc: 'What to order.',
    },
  )
  node.register(
    'wait',
    (call: { readonly signal: AbortSignal }, ms: number) =>
      setTimeout(ms, ms, { signal: call.signal }),
    {
      withCall: true,
      params: { ms: 'int' },
      returns: 'int',
      doc: 'Waits for a time, and ends early if the caller has gone.',
    },
  )
  const module = fileURLToPath(
    new URL(
      import.meta.url.endsWith('.ts') ? './primes.worker.ts' : './primes.worker.js',
      import.meta.url,
    ),
  )
  node.register(
    'primes',
    { module, export: 'countPrimes' },
    {
      params: { below: 'int' },
      returns: 'int',
      doc: 'Keeps a core busy; in a worker thread, so that nothing else has to wait.',
    },
  )
}

function netPrice(item: string): number {
  const price = PRICES[item]
  if (price === undefined)
    throw new RangeError(`no ${item} today; there are ${Object.keys(PRICES).join(', ')}`)
  return price
}
