/** The application of forty-days.long.test.ts. Each order has ids, keys and errors of its own. */
import type { Client } from '../../../src/client.ts'
import { type Node, type RunContext, setAttribute } from '../../../src/index.ts'

const WORKFLOWS = 10
const FUNCTIONS = 20
/** One order in this many has a job, a step and a run that fail for good. */
const FAILING_EVERY = 7

/** Dead letters are the application's own data, which must not go on growing during the test. */
const QUEUE = { deadLettersMax: 50 }

const isFailing = (order: number): boolean => order % FAILING_EVERY === 0

/** Monitoring folds the digits in names and errors, but it cannot recognise these as ids. */
function customerOf(order: number): string {
  return [...String(order)].map((digit) => 'ghijklmnop'[Number(digit)]).join('')
}

export async function defineShop(node: Node): Promise<void> {
  for (let index = 0; index < FUNCTIONS; index++) node.register(`price${index}`, (n: number) => n)
  node.register('reserve', async (order: number) => {
    setAttribute('customer', customerOf(order))
    await node.call('price0', order)
    await node.events.send('order.placed', { customer: customerOf(order) })
    throw new Error(`nothing is in stock for ${customerOf(order)}`)
  })
  async function fulfil(run: RunContext, order: number): Promise<void> {
    let attempts = 0
    function charge(): Promise<unknown> {
      if (isFailing(order) || attempts++ < order % 2)
        throw new Error(`the card of ${customerOf(order)} was declined`)
      return node.call(`price${order % FUNCTIONS}`, order)
    }
    await run.step('charge', charge, { retries: 1, retryDelayMs: 10 })
    await run.sleep('pack', 1_000)
    await run.step(`tell-${order}`, async () => void (await node.publish(`orders.${order}`, order)))
  }
  for (let index = 0; index < WORKFLOWS; index++)
    node.workflow(`order${index}`, fulfil, { queue: QUEUE })
  node.workflow('audit', () => {}, { on: { event: 'order.placed', key: 'customer' } })
  await node.declareQueue('invoices', { ...QUEUE, maxRetries: 0, fairShare: true })
  function print({ payload: order }: { readonly payload: number }): number {
    if (isFailing(order)) throw new Error(`${customerOf(order)} has no address`)
    return order
  }
  node.consume('invoices', print, { concurrency: 10, onError: () => {} })
}

/** Returns how the job and the run of an order must end. */
export function outcomesOf(order: number): string[] {
  return isFailing(order) ? ['rejected', 'rejected'] : ['fulfilled', 'fulfilled']
}

/** Uses every feature once, and returns how the order's job and run have ended. */
export async function placeOrder(client: Client, order: number): Promise<string[]> {
  const customer = customerOf(order)
  const subscription = await client.subscribe(`orders.${order}`, () => {})
  await client.cache.get(`profile:${customer}`)
  await client.cache.put(`profile:${customer}`, { order }, { ttlSeconds: 5 })
  await client.call(`price${order % FUNCTIONS}`, order)
  await Promise.allSettled([client.call('reserve', order), client.call(`unknown${order % 3}`)])
  const keys = { fairKey: customer, orderKey: customer, tags: { customer } }
  const job = await client.submit('invoices', order, keys)
  const run = await client.workflows.start(`order${order % WORKFLOWS}`, order, { id: customer })
  const outcomes = await Promise.allSettled([job.result(), run.result()])
  await subscription.unsubscribe()
  return outcomes.map(({ status }) => status)
}
