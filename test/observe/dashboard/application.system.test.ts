/** The dashboard of a real node whose application has routes and workflows, and an outage. */

import Fastify from 'fastify'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { callerLabel } from '../../../src/core/base/index.ts'
import type { Problem, WaitChain } from '../../../src/core/wire/index.ts'
import { callGraphOf } from '../../../src/node/management/work/call-graph.ts'
import { systemMapOf } from '../../../src/node/management/work/system-map.ts'
import { skipBrowser } from '../../support/chromium.ts'
import { row, timed } from '../../support/judge-bench.ts'
import type { MonitoredNode } from '../../support/monitored-node.ts'
import { startManaged } from '../monitoring/job-browser.ts'
import { looking } from './looking.ts'
import { paleTexts } from './pale-texts.mjs'
import { PATIENCE, unnamed } from './visitor.ts'

const CHAIN: WaitChain = {
  ...{ at: Date.now() / 1000, end: 'holder', subject: 'metabase', work: 'metabase' },
  ...{ is_cause: true, is_contended: true, is_partial: false },
  links: [
    "|41 requests for 'GET /products'| have waited 11 s for a connection of the pool to db:5432.",
    "The connections are held by |10 requests for 'POST /orders'|, which have waited 11 s for a lock on the table orders.",
    'That lock is blocked by |ALTER TABLE of prisma-migrate (pid 4230)|, which has waited 12 s for a lock on the table orders.',
    'That lock is blocked by |a transaction of metabase (pid 4211)|, which has been open for 100 s.',
  ].map((text) => ({
    who: text.split('|')[1] ?? '',
    summary: text.replaceAll('|', ''),
    waits_for: null,
    ms: 11_000,
  })),
  summary: 'This work is held up by a transaction of metabase (pid 4211).',
  remedy: 'End that transaction: SELECT pg_terminate_backend(4211)',
}

const PATH = [
  { kind: 'route', name: 'POST /checkout', service: 'storefront' },
  { kind: 'route', name: 'POST /orders', service: 'orders' },
  { kind: 'route', name: 'GET /stock', service: 'inventory' },
  { kind: 'dependency', name: 'pg:5432', service: undefined },
] as const

/** Each route of the path asks the next step, and the orders are also paid for. */
function graphOfShop() {
  const cell = timed(50, 40)
  const rows = PATH.slice(0, -1).flatMap((step, index) => {
    const [service, caller] = [step.service as string, callerLabel(step)]
    const before = PATH[index - 1]
    const asked = before && { caller: callerLabel(before), via: `${service}:80` }
    const next = PATH[index + 1]?.service
    return [
      row('route', step.name, cell, { service, ...asked }),
      row('dependency', next ? `${next}:80` : 'pg:5432', cell, { service, caller }),
      ...(service === 'orders' ? [row('dependency', 'pay.test', cell, { service, caller })] : []),
    ]
  })
  const facts = { rows, seconds: 10, stores: new Set(['pg:5432']), instances: [] }
  return { edges: callGraphOf(rows, 10), map: systemMapOf(facts) }
}

describe.skipIf(skipBrowser)('the dashboard of an application', () => {
  const at = looking()
  const app = Fastify({ forceCloseConnections: true })
  let shop: MonitoredNode
  let load: NodeJS.Timeout
  const open = (address: string) => at.window.open({ url: `${shop.url}/ui/` }, address)

  /** It leaves the window at the size of a phone. */
  async function expectReadable(page: Page): Promise<void> {
    expect(await unnamed(page)).toEqual([])
    expect(await page.evaluate(`(${paleTexts})()`)).toEqual([])
    await page.setViewportSize({ width: 390, height: 844 })
    await expect
      .poll(() => page.evaluate('document.documentElement.scrollWidth'), PATIENCE)
      .toBe(390)
    expect(at.window.complaints).toEqual([])
  }

  beforeAll(async () => {
    shop = await startManaged('web', { detectRoutes: true, detectDependencies: true })
    const { node } = shop
    const refuse = () => Promise.reject(new Error('the bank is down'))
    await node.workflow('chat', (run) =>
      run.race({
        async talk(branch) {
          await branch.step('turn', () => branch.step('draft', () => 'hello'))
          await branch.waitFor(['message', 'close'], { step: 'event' })
        },
        deadline: (branch) => branch.sleep('sla', 3_650 * 86_400_000),
      }),
    ).ready
    await node.workflow('pay', (run) => run.step('charge', refuse, { retries: 2, retryDelayMs: 1 }))
      .ready
    await node.workflows.start('chat', null, { id: 'chat-1' })
    await node.workflows.start('pay', null, { id: 'pay-1' })
    for (const name of ['audit', 'digest'])
      await node.workflows.schedule('chat', name, { cron: '0 2 29 2 *', timeZone: 'Europe/Berlin' })
    await node.workflows.pauseSchedule('chat', 'audit')
    app.get('/orders', () => node.measure('bank', refuse))
    const url = await app.listen({ host: '127.0.0.1', port: 0 })
    await (await fetch(`${url}/missing`)).text()
    const order = async () => (await fetch(`${url}/orders`)).text()
    load = setInterval(() => void order().catch(() => {}), 100)
    const failures = async () =>
      (await shop.json('/mgmt/v1/work?kind=route')).body.work[0]?.failures
    await vi.waitFor(async () => expect(await failures()).toBeGreaterThan(10), {
      ...PATIENCE,
      interval: 500,
    })
  }, 180_000)

  afterAll(async () => {
    clearInterval(load)
    await app.close()
    await shop?.stop()
  })

  it("has the harm, the chain and the next step on a phone's first screen", async () => {
    const harm = "100 % of requests for 'GET /products' fail, up from 0 %."
    const model = await at.model({ nodes: 5 }, ({ fabric }) => {
      const [problem] = fabric.problems as [Problem]
      fabric.problems[0] = {
        ...{ ...problem, id: 'lock', waits: CHAIN, remedy: CHAIN.remedy },
        summary: `${harm} ${CHAIN.summary}`,
        consequences: Array.from({ length: 16 }, (_, page) => ({
          ...problem,
          summary: harm.replace('products', `page-${page}`),
        })),
      }
    })
    const page = await at.window.open(model, 'problems/lock')
    await page.getByText('16 consequences').waitFor()
    expect(await page.locator('.what').innerText()).toBe(harm)
    expect(await page.locator('.waits li').count()).toBe(4)
    expect(await page.locator('.waits .cause').innerText()).toContain('metabase')
    expect(await page.locator('.hence:visible').count()).toBe(3)
    await expectReadable(page)
    expect((await page.locator('.do').boundingBox())?.y).toBeLessThan(700)
    await page.getByText('13 more').click()
    expect(await page.locator('.hence:visible').count()).toBe(16)
  })

  it('shows a problem on the page and in the menu entry of the routes that it affects', async () => {
    const model = await at.model({ nodes: 5 }, ({ fabric }) => {
      const [problem] = fabric.problems as [Problem]
      const consequences = [{ ...problem, work: { kind: 'route', name: 'GET /products' } }]
      fabric.problems[0] = { ...problem, summary: 'The bank is down.', consequences } as Problem
    })
    const page = await at.window.open(model, 'routes')
    await page.locator('main').getByText('The bank is down.').waitFor()
    await page.getByRole('link', { name: /^Routes.*1/ }).waitFor()
  })

  it('marks the path and the origin of a problem, on its page and on the map', async () => {
    const model = await at.model({ nodes: 5 }, ({ fabric }) => {
      const origin = { is: 'work', step: PATH.at(-1) }
      fabric.problems[0] = { ...fabric.problems[0], path: PATH, origin } as Problem
      for (const [index, node] of fabric.nodes.entries())
        fabric.nodes[index] = { ...node, service: PATH[index % 3]?.service ?? null }
    })
    const page = await at.window.open(model, `problems/${model.fabric.problems[0]?.id}`)
    const path = page.locator('.problem-path')
    await path.locator('.origin', { hasText: 'pg:5432' }).waitFor()
    expect(await path.getByRole('link').allInnerTexts()).toEqual(PATH.map(({ name }) => name))
    const route = path.getByRole('link', { name: 'GET /stock' })
    expect(await route.getAttribute('href')).toContain('service=inventory')
    const lengths = new Set<string | null>()
    await page.route('**/work/graph?*', (asked) => {
      lengths.add(new URL(asked.request().url()).searchParams.get('last'))
      return asked.fulfill({ json: graphOfShop() })
    })
    await page.setViewportSize({ width: 1_300, height: 950 })
    await page.locator('main').getByRole('link', { name: 'Call map' }).click()
    const map = page.locator('.system-map')
    await map.locator('.box.origin', { hasText: 'pg:5432' }).waitFor()
    const affected = await map.locator('.box.affected a').allInnerTexts()
    expect(affected).toEqual(['storefront', 'orders', 'inventory'])
    expect(await map.locator('path.troubled').count()).toBe(3)
    await map.getByRole('row', { name: /^orders → pay\.test 5/ }).waitFor()
    const routes = page.locator('.call-map').last()
    const hidden =
      "[...document.querySelectorAll('.call-map')].map((map) => map.scrollWidth - map.clientWidth)"
    await expect.poll(() => page.evaluate(hidden), PATIENCE).toEqual([0, 0])
    expect([...lengths]).toEqual(['300'])
    expect(await routes.locator('.box.origin a').allInnerTexts()).toEqual(['pg:5432'])
    expect(await routes.locator('path.troubled').count()).toBe(5)
    await expectReadable(page)
  })

  it('nests the branches of a run, and names the signals that it waits for', async () => {
    const page = await open('queues/shop/workflow.chat/jobs/chat-1')
    await page.getByText("This run waits for signal 'message' or signal 'close'").waitFor()
    const talk = page.getByRole('list', { name: 'talk' })
    await talk.getByRole('list', { name: 'turn' }).getByText('draft').waitFor()
    await page.getByRole('list', { name: 'deadline' }).getByText('sla').waitFor()
    await expectReadable(page)
  })

  it('counts only the attempts of the steps of a run', async () => {
    const page = await open('queues/shop/workflow.pay/jobs/pay-1')
    await page.getByText(/^Failed at/).waitFor()
    const text = await page.locator('main').innerText()
    expect(text.match(/\d+ attempts?|Attempt\b/g)).toEqual(['3 attempts'])
    await expectReadable(page)
  })

  it.each(['workflows/shop/chat', 'queues/shop/workflow.chat'])(
    'lists the schedules at %s',
    async (address) => {
      const page = await open(address)
      await page
        .getByRole('row', { name: /^digest 0 2 29 2 \* Europe\/Berlin .*, in \d/ })
        .waitFor()
      await page.getByRole('row', { name: /^audit .* Paused/ }).waitFor()
      await expectReadable(page)
    },
  )

  it('lists what is running, with its wait and a link to the run', async () => {
    const page = await open('running')
    const row = page.getByRole('row', { name: /chat.*signal/i })
    await row.waitFor()
    await expectReadable(page)
    await row.getByRole('link', { name: 'chat-1', exact: true }).click()
    await page.getByRole('heading', { name: 'chat-1' }).waitFor()
  })

  it.each([
    ['routes', 'GET /orders'],
    ['dependencies', 'bank'],
  ])('says which %s fail now', async (address, name) => {
    const page = await open(address)
    await page.getByRole('row', { name: `${name} 100 % failed in the last minute` }).waitFor()
    await expectReadable(page)
  })

  it('shows the kinds of answer of a dependency', async () => {
    const page = await open('dependencies')
    await page
      .getByRole('row', { name: /^127\.0\.0\.1:\d+ .*% HTTP 404/ })
      .first()
      .waitFor()
    await expectReadable(page)
  })

  it('draws the chain of an investigation', async () => {
    const page = await open('investigate/run/chat?id=chat-1')
    await page.locator('.waits li', { hasText: 'signal' }).waitFor()
    expect(await page.locator('.verdict').innerText()).toContain("'message'")
    await expectReadable(page)
  })

  it('charts the routes and runs, and does not reassure while every request fails', async () => {
    const page = await open('')
    await page.getByText(/In the last minute, [\d,]{2,} of [\d,]+ requests failed/).waitFor()
    await page.getByRole('img', { name: /^Failed requests, %: now 100/ }).waitFor()
    await page.getByRole('img', { name: /^Open runs/ }).waitFor()
    await page.getByText('Failed calls').waitFor({ state: 'detached' })
    expect(await page.locator('main').innerText()).not.toMatch(/Healthy|does its work/)
    await expectReadable(page)
  })

  it('folds away the pages that the application does not use', async () => {
    const page = await open('')
    const menu = page.getByRole('navigation', { name: 'Pages', exact: true })
    await menu.getByText('Not in use').waitFor()
    for (const name of ['Routes', 'Workflows', 'Dependencies'])
      await menu.getByRole('link', { name }).waitFor()
    expect(await menu.getByRole('link', { name: /Cache|Clusters|Services/ }).count()).toBe(0)
    await menu.getByText('Not in use').click()
    await menu.getByRole('link', { name: 'Cache' }).click()
    await page.getByRole('heading', { level: 1, name: 'Cache' }).waitFor()
  })
})
