/**
 * The sample functions of the `npm start` nodes, grouped by the node that offers them. Each
 * demonstrates a different feature.
 */
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type { Node } from '../../../node/app/index.ts'
import type { TourNode } from './clusters.ts'

/** Net prices, in cents. */
const PRICES: Readonly<Record<string, number>> = { apple: 40, pear: 55, fig: 120 }
const STOCK: Readonly<Record<string, number>> = { apple: 300, pear: 12, fig: 48 }
const VAT_PERCENT = 8
/** How long each version of `price.quote` takes. */
const QUOTE_MS: ReadonlyMap<string, number> = new Map([
  ['1.0.0', 8],
  ['1.1.0', 450],
])

const samples: Readonly<Record<TourNode, readonly ((node: Node) => void)[]>> = {
  front: [registerRoute, registerCheckout],
  shop: [registerPrices, registerQuotes, registerStock],
  till: [registerSums, registerStock],
  'gpu-0': [registerWork],
  depot: [registerStock, registerFulfilment],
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

function registerCheckout(node: Node): void {
  node.register('checkout', (item: string) => node.call('price.quote', item), {
    params: { item: 'str' },
    returns: 'float',
    doc: 'Sells an item. It calls price.quote.',
  })
  node.register('gift.wrap', (item: string) => node.call('shop.price', item), {
    params: { item: 'str' },
    returns: 'dict',
    doc: 'Prices an item as a gift. It calls shop.price, which fails for an unknown item.',
  })
}

/** Registers a function whose next version is much slower, and one that deploys either version. */
function registerQuotes(node: Node): void {
  function deploy(version: string): string {
    const ms = QUOTE_MS.get(version)
    if (ms === undefined)
      throw new RangeError(`there are only ${[...QUOTE_MS.keys()].join(' and ')}`)
    node.unregister('price.quote')
    node.register('price.quote', (item: string) => setTimeout(ms, netPrice(item) / 100), {
      version,
      params: { item: 'str' },
      returns: 'float',
      doc: 'Quotes the price of an item.',
    })
    return `price.quote ${version} runs`
  }
  deploy('1.0.0')
  node.register('shop.deploy', deploy, {
    params: { version: 'str' },
    returns: 'str',
    doc: 'Replaces price.quote by version 1.0.0, or by 1.1.0, which is slow.',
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
