/** Runs the three processes of examples/shop with their start.sh, on free ports. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { afterAll, describe, expect, it } from 'vitest'
import type { Order } from '../../examples/shop/shop-api.ts'
import { root } from '../../scripts/bootstrap.mjs'
import { connect } from '../../src/client-node.ts'
import { freePorts } from '../../src/tools/testing/index.ts'
import { skipBrowser, startChromium } from '../support/chromium.ts'
import { endLeftovers, type Running, startCommand } from '../support/run-mpreg.ts'

const NAMES = ['oak', 'elm', 'ash'] as const
type Name = (typeof NAMES)[number]

const folder = mkdtempSync(path.join(tmpdir(), 'mpreg-shop-'))
const file = path.join(root, 'examples', 'shop', 'start.sh')
const named = ['3001', '3002', '3003', '7401', '7402', '7403']
const free = await freePorts(named.length)
const script = readFileSync(file, 'utf8').replace(
  /\b(?:300|740)\d\b/g,
  (port) => `${free[named.indexOf(port)]}`,
)
const processes = new Map<Name, Running>()

const urlOf = (name: Name, route: string) => `http://127.0.0.1:${free[NAMES.indexOf(name)]}${route}`

async function start(name: Name): Promise<void> {
  const env = { SHOP_NIGHTLY: '*/2 * * * * *' }
  const running = startCommand('sh', ['-c', script, file, name], { cwd: folder, env })
  processes.set(name, running)
  await running.printed(/is ready/)
}

async function request<T>(name: Name, method: string, route: string, body?: object): Promise<T> {
  const headers = {
    authorization: 'Bearer m-5d07',
    ...(body && { 'content-type': 'application/json' }),
  }
  const answer = await fetch(urlOf(name, route), { method, headers, body: JSON.stringify(body) })
  if (!answer.ok) throw new Error(`${name} answers ${answer.status}: ${await answer.text()}`)
  return (await answer.json()) as T
}

const order = (name: Name, item = 'fig') =>
  request<Order>(name, 'POST', '/orders', { item, count: 2 })

function query(sql: string) {
  const database = new DatabaseSync(path.join(folder, 'shop-state', 'shop.sqlite'), {
    timeout: 60_000,
  })
  try {
    return database.prepare(sql).all()
  } finally {
    database.close()
  }
}

/**
 * Waits until each process knows both providers of each function, as an operator would before the
 * next restart.
 */
async function allJoined(): Promise<void> {
  for (const name of NAMES) {
    const holders = async () => {
      const { functions } = await request<{ functions: { name: string; nodes: number }[] }>(
        name,
        'GET',
        '/admin/mgmt/v1/catalog?type=functions',
      )
      return Object.fromEntries(functions.map((row) => [row.name, row.nodes]))
    }
    await expect.poll(holders).toMatchObject({ 'prices.quote': 2, 'stock.reserve': 2 })
  }
}

afterAll(async () => {
  endLeftovers()
  await Promise.all([...processes.values()].map(({ finished }) => finished))
  rmSync(folder, { recursive: true })
})

describe('the shop', () => {
  it('starts as three processes, and the leader fills the stock', async () => {
    await Promise.all(NAMES.map(start))
    await allJoined()
    await expect.poll(() => query('SELECT name FROM items WHERE stock > 0')).toHaveLength(2)
  })

  it('shows a changed price in all processes, although they cache it', async () => {
    const prices = () => Promise.all(NAMES.map((name) => request(name, 'GET', '/prices/fig')))
    expect(await prices()).toEqual(Array(3).fill({ item: 'fig', cents: 75 }))
    await request('ash', 'PUT', '/prices/fig', { cents: 80 })
    await expect.poll(prices).toEqual(Array(3).fill({ item: 'fig', cents: 80 }))
  })

  it('retries a failed invoice', async () => {
    const { id } = await order('oak', 'pear')
    const invoice = () => query(`SELECT cents, attempt FROM invoices WHERE order_id = '${id}'`)
    await expect.poll(invoice).toEqual([{ cents: 240, attempt: 2 }])
  })

  it.skipIf(skipBrowser)(
    'shows an order from another process on its web page, and serves the dashboard on the same port',
    async () => {
      await using browser = await startChromium()
      const page = await browser.newPage()
      await page.goto(urlOf('oak', '/'))
      const { id } = await order('elm')
      await expect.poll(() => page.innerText(`[id="${id}"]`)).toBe('2 × fig, invoiced by elm')
      expect((await page.goto(urlOf('oak', '/admin/')))?.ok()).toBe(true)
    },
  )

  it('lets the browser token follow the orders, and nothing else', async () => {
    const url = urlOf('oak', '/mpreg').replace('http', 'ws')
    await using page = await connect({ url, authToken: 'public' })
    await page.subscribe('orders.created', () => {})

    const refused = { code: 'operation_refused' }
    await expect(page.subscribe('#', () => {})).rejects.toMatchObject(refused)
    await expect(page.publish('orders.created', {})).rejects.toMatchObject(refused)
    const forbidden = [
      () => page.call('prices.quote', 'fig'),
      () => page.call('stock.reserve', 'fig', 1),
      () => page.send('invoices', {}),
      () => page.call('queue_receive', 'invoices'),
      () => page.queues.purge('invoices'),
      () => page.coordination.set('shop/limit', 1),
      () => page.cache.put('prices.quote:fig', 1),
    ]
    for (const attempt of forbidden)
      await expect(attempt(), `${attempt}`).rejects.toThrow(/forbidden|token_rights/)
    const headers = { authorization: 'Bearer public' }
    expect((await fetch(urlOf('oak', '/admin/mgmt/v1/nodes'), { headers })).status).toBeOneOf([
      401, 403,
    ])
    await expect(connect(url)).rejects.toMatchObject({ code: 'ACCESS_DENIED' })
  })

  it('takes orders during a rolling restart, invoices each once, and runs each scheduled job once', async () => {
    const inService = new Set<Name>(NAMES)
    const accepted: string[] = []
    const failures: string[] = []
    let isOver = false
    let round: Promise<PromiseSettledResult<Order>[]> | undefined
    // Like a load balancer, this loop sends no requests to a process that is out of rotation.
    const load = (async () => {
      while (!isOver) {
        const item = accepted.length % 10 === 0 ? 'pear' : 'fig'
        const placed = [...inService].map((name) => order(name, item))
        round = Promise.allSettled(placed)
        for (const outcome of await round) {
          if (outcome.status === 'fulfilled') accepted.push(outcome.value.id)
          else failures.push(String(outcome.reason))
        }
      }
    })()

    for (const name of NAMES) {
      const before = accepted.length
      await expect.poll(() => accepted.length).toBeGreaterThan(before + 20)
      inService.delete(name)
      await round
      const running = processes.get(name) as Running
      running.process.kill('SIGTERM')
      expect(await running.finished).toMatchObject({ code: 0 })
      await start(name)
      await allJoined()
      inService.add(name)
    }
    isOver = true
    await load

    expect(failures).toEqual([])
    const invoiced = () =>
      new Set(query('SELECT order_id FROM invoices').map((row) => row.order_id))
    await expect.poll(() => [...new Set(accepted).difference(invoiced())]).toEqual([])
    expect(query('SELECT * FROM invoices WHERE repeats > 0')).toEqual([])
    expect(query('SELECT DISTINCT repeats FROM closings')).toEqual([{ repeats: 0 }])
  })
})
