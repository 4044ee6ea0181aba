/** The dashboard leads from a failure on two real nodes to its trace, stack and log lines. */
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import type { CallSpan, Problem } from '../../../src/core/wire/index.ts'
import { skipBrowser } from '../../support/chromium.ts'
import { type FailingShop, MARKUP, OPERATOR, startFailingShop } from '../monitoring/failing-shop.ts'
import { looking } from './looking.ts'
import { paleTexts } from './pale-texts.mjs'
import { smallTargets } from './small-targets.mjs'
import { PATIENCE, signIn, unnamed, visit } from './visitor.ts'

describe.skipIf(skipBrowser)('traces and logs in the dashboard', { timeout: 180_000 }, () => {
  const at = looking()
  let shop: FailingShop
  const site = () => ({ url: `${shop.web.url}/ui/` })
  const show = (address: string, title: string) => at.window.show(site(), address, title)
  const read = async (path: string, init: RequestInit = {}) => {
    const headers = { authorization: `Bearer ${OPERATOR}` }
    return (await shop.web.json(`/mgmt/v1${path}`, { ...init, headers })).body
  }
  const rowsOf = (page: Page) =>
    expect.poll(() => page.locator('tbody tr').allInnerTexts(), PATIENCE)

  /** It leaves the window at the size of a phone. */
  async function expectReadable(page: Page): Promise<void> {
    expect(await unnamed(page)).toEqual([])
    expect(await page.evaluate(`(${paleTexts})()`)).toEqual([])
    await page.setViewportSize({ width: 390, height: 844 })
    await expect
      .poll(() => page.evaluate('document.documentElement.scrollWidth'), PATIENCE)
      .toBe(390)
    expect(await page.evaluate(`(${smallTargets})()`)).toEqual([])
    expect(await page.locator('main img').count()).toBe(0)
    expect(at.window.complaints).toEqual([])
  }

  beforeAll(async () => {
    shop = await startFailingShop()
    await at.window.open(site(), 'settings')
    await signIn(at.window, OPERATOR)
  }, 180_000)
  afterAll(() => shop?.stop())

  it("shows a signed-in operator the other node's stack, beside a good trace", async () => {
    const page = await show(`calls/${shop.traceId.slice(0, 8)}`, 'checkout')
    expect(await page.locator('.lead').innerText()).toMatch(
      /^checkout failed after .* on web-1 \(release r2\)/,
    )
    await page.getByRole('button', { name: `Copy: ${shop.traceId}` }).waitFor()
    const details = await page.getByRole('region', { name: 'Details' }).innerText()
    expect(details).toContain(`TypeError: ${MARKUP} is sold out`)
    expect(details).toMatch(/reserve on stock-2.*item=coffee.*at .*reserveItem/s)
    await page.getByRole('region', { name: 'Log' }).getByText('fabric.router').first().waitFor()
    await page.getByRole('region', { name: 'A good one' }).locator('.lane').first().waitFor()
    const [bad, good] = await page.locator('.axis').allInnerTexts()
    expect(good).toBe(bad)
    await expectReadable(page)
  })

  it('tells a visitor without a token which stacks are missing', async () => {
    const { leave, page } = await visit(at.browser, `${site().url}calls/${shop.traceId}`)
    onTestFinished(leave)
    await page.getByText(/The stacks, calling lines and attributes of .*stock-2/).waitFor()
    expect(await page.locator('main').innerText()).not.toContain('reserveItem')
  })

  it('shows routing decisions, statements, calling lines and the end of the view', async () => {
    const whole = await read(`/timelines/${shop.traceId}`)
    const [root, hop] = whole.spans as [CallSpan, CallSpan]
    const query = { ...hop, name: 'db:5432', depth: 2, error: '', stack: [], attributes: {} }
    const spans: CallSpan[] = [
      root,
      { ...hop, through: ['hub-1'], passed_over: [{ node: 'stock-1', why: 'was drained' }] },
      {
        ...{ ...query, summary: 'SELECT stock_level', answer: 'no row', line: 'src/stock.ts:41' },
        statement: 'SELECT count FROM stock_level WHERE item = ?',
      },
      { ...query, name: 'tax', depth: 1, node_name: 'py-1', end_of_view: 'no_reports' },
    ]
    const missing = [{ node_id: 'ws://a:1', node: 'stock-3', what: 'traces', reason: 'down' }]
    const json = { ...whole, spans, missing }
    await at.window.page.route('**/timelines/order-7?*', (route) => route.fulfill({ json }))
    const page = await show('calls/order-7', 'checkout')
    for (const text of [
      'It was sent to stock-2 through hub-1.',
      'stock-1 was passed over, because it was drained.',
      'SELECT count FROM stock_level WHERE item = ?',
      'Called at src/stock.ts:41',
      'The view ends here, because that is a Python node',
      'The traces of stock-3 are missing (down or unreachable).',
    ])
      await page.getByText(text).waitFor()
    await expectReadable(page)
  })

  it('searches traces with each part of the filter', async () => {
    const page = await show('traces', 'Traces')
    await page.getByLabel('Outcome').selectOption('failed')
    await rowsOf(page).toEqual([
      expect.stringMatching(/reserve.*stock-2/s),
      expect.stringContaining(MARKUP),
    ])
    await expectReadable(page)
    for (const [label, wanted, count] of [
      ['Name', 'check*, other', 1],
      ['Node', 'stock-2', 1],
      ['Cluster', 'other', 0],
      ['Release', 'r1', 0],
      ['Error contains', 'in stock', 0],
      ['Slower than ms', '600000', 0],
      ['Attribute', 'item=coffee', 1],
    ] as const) {
      await show('traces?outcome=failed', 'Traces')
      await rowsOf(page).toHaveLength(2)
      await page.getByLabel(label, { exact: true }).fill(wanted)
      await page.keyboard.press('Enter')
      await rowsOf(page).toHaveLength(count)
    }
    await page.locator('tbody a').first().click()
    await page.getByRole('heading', { level: 1, name: 'checkout' }).waitFor()
  })

  it('watches work as it ends, with the filter of the search', async () => {
    const page = await show('traces?name=checkout&outcome=failed', 'Traces')
    await page.getByRole('link', { name: 'Watch live' }).click()
    await page.getByText('No such work has ended yet').waitFor()
    await shop.client.call('checkout', 'tea')
    const ids = [await shop.fail(), await shop.fail()]
    await rowsOf(page).toHaveLength(2)
    expect(await page.locator('tbody a').first().getAttribute('href')).toBe(`/ui/calls/${ids[1]}`)
    await expectReadable(page)
  })

  it('says what a live view has lost, and keeps only its latest rows', async () => {
    const [work] = (await read('/traces?name=checkout')).traces
    const pages = [
      { observed_at: 1_000, traces: Array(501).fill(work), lost: { 'stock-2': 7 } },
      { observed_at: 1_060, traces: [{ ...work, name: 'latest' }], lost: {} },
    ]
    const quiet = { observed_at: 1_061, traces: [], lost: {} }
    await at.window.page.route('**/traces/tap?name=flood', (route) =>
      route.fulfill({ json: { cursors: {}, ...(pages.shift() ?? quiet) } }),
    )
    const page = await show('traces?name=flood&live=1', 'Traces')
    await page.getByText(/Work that ended from .* may be missing/).waitFor()
    await page.getByText(/stock-2 left out 7/).waitFor()
    expect(await page.locator('tbody tr').count()).toBe(500)
    expect(await page.locator('tbody tr').first().innerText()).toContain('latest')
  })

  it('says what a followed log has lost, and goes on where a missing node stopped', async () => {
    const log = await read('/logs?node=stock-2&limit=1', { method: 'POST', body: '{}' })
    const [node] = log.nodes
    const restarted = { ...node, cursor: { process: 'next', line: 3 }, lost: 4 }
    const down = {
      nodes: [],
      missing: [{ node_id: node.node_id, name: node.name, reason: 'down' }],
    }
    let change: object = {}
    await at.window.page.route('**/logs?text=lost&*', (route) =>
      route.fulfill({ json: { ...log, lines: [], omitted: 0, ...change } }),
    )
    const page = await show('logs?text=lost', 'Logs')
    await page.getByText('There are no such lines.').waitFor()
    change = down
    await page.getByText('The log lines of stock-2 are missing (down or unreachable).').waitFor()
    const next = await page.waitForRequest('**/logs?text=lost&*')
    expect(next.postDataJSON().after).toEqual({ [node.node_id]: node.cursor })
    change = { nodes: [restarted] }
    await page.getByText(/stock-2 had restarted/).waitFor()
    await page
      .getByText(/stock-2 had dropped 4 lines/)
      .first()
      .waitFor()
    expect(await page.getByText(/are missing/).count()).toBe(0)
  })

  it('follows the logs of all nodes, and keeps a scope on only while it is asked to', async () => {
    const scope = 'core.rpc_registry'
    const scopesOn = () =>
      expect.poll(async () => {
        const { nodes } = await read(`/logs?scope=${scope}`, { method: 'POST', body: '{}' })
        return nodes.map((node: { scopes_on: boolean }) => node.scopes_on)
      }, PATIENCE)
    const page = await show(`logs?scope=${scope}&text=fresh`, 'Logs')
    await page.getByText(/DEBUG lines of these scopes are off on stock-2, web-1/).waitFor()
    await page.getByLabel('Switch on').check()
    await scopesOn().toEqual([true, true])
    shop.web.node.register('fresh.first', () => 1)
    await rowsOf(page).toHaveLength(1)
    shop.stock.node.register('stale', () => 1)
    shop.stock.node.register('fresh.second', () => 1)
    await rowsOf(page).toEqual([
      expect.stringMatching(/stock-2.*fresh\.second/s),
      expect.stringMatching(/web-1.*fresh\.first/s),
    ])
    await expectReadable(page)
    await show('logs?scope=fabric.ruoter', 'Logs')
    await page.getByRole('alert').getByText('"fabric.router"').waitFor()
    await scopesOn().toEqual([false, false])
    at.window.complaints.splice(0)
  })

  it('finds the lines of a whole trace by the id of a nested call', async () => {
    const { lines, spans } = await read(`/timelines/${shop.traceId}`)
    const page = await show(`logs?id=${spans[1].id}`, 'Logs')
    await rowsOf(page).toHaveLength(lines.length)
    await page
      .getByRole('link', { name: shop.traceId.slice(0, 8) })
      .first()
      .click()
    await page.getByRole('heading', { level: 1, name: 'checkout' }).waitFor()
  })

  it('leads from the page of a job or run, and from a short id, to its trace', async () => {
    const { node } = shop.web
    const refuse = () => Promise.reject(new Error('the bank is down'))
    for (const name of ['pay', 'refund']) {
      await node.workflow(name, (run) => run.step('charge', refuse, { retries: 0 })).ready
      await node.workflows.start(name, null, { id: 'a/b' })
      await expect
        .poll(async () => (await read(`/traces?name=${name}&outcome=failed`)).traces, PATIENCE)
        .not.toEqual([])
    }
    const page = await show('queues/shop/workflow.pay/jobs/a%2Fb', 'a/b')
    await page.locator('.facts div', { hasText: 'Trace' }).getByRole('link').click()
    await page.getByRole('heading', { level: 1, name: 'pay' }).waitFor()
    await page.keyboard.press('/')
    await page.getByRole('combobox', { name: 'Search' }).fill('a/b')
    await page.keyboard.press('Enter')
    await page.getByRole('heading', { name: 'Other work with this id' }).waitFor()
    await show('calls/unknown', 'No trace unknown')
    await page.getByRole('link', { name: 'Log lines with this id' }).waitFor()
    await expectReadable(page)
  })

  it('leads from the cases of an investigation to their traces', async () => {
    const caseOf = async (outcome: string) => {
      const [work] = (await read(`/traces?name=reserve&outcome=${outcome}`)).traces
      return { ...work, ms: work.duration_ms, attributes: [] }
    }
    // An investigation has cases only after a good period, which would take minutes.
    const pair = { bad_case: await caseOf('failed'), good_case: await caseOf('ok') }
    const path = '/investigation?kind=call&name=reserve'
    await expect.poll(() => read(path), PATIENCE).toHaveProperty('verdict')
    const json = { ...(await read(path)), cases: { ...pair, symptom: 'failed', differences: [] } }
    await at.window.page.route('**/investigation?*name=reserve*', (route) =>
      route.fulfill({ json }),
    )
    const page = await show('investigate/call/reserve', 'reserve')
    await page.getByRole('link', { name: 'Compare the traces' }).click()
    await page.getByRole('region', { name: 'A good one' }).locator('.lane').first().waitFor()
    await page.getByRole('region', { name: 'Details' }).getByText('reserveItem').waitFor()
  })

  it('leads from a problem to its bad and good trace, or else to a search', async () => {
    const model = await at.model({ nodes: 5 }, ({ fabric }) => {
      const [problem] = fabric.problems as [Problem]
      const work = { kind: 'route', name: 'GET /a,b' }
      fabric.problems[0] = { ...problem, id: 'kept', traces: { bad: 'bad/1', good: 'good-1' } }
      fabric.problems.push({ ...problem, id: 'bare', code: 'other', since: 1_000, work })
    })
    const page = await at.window.open(model, 'problems/kept')
    const hrefOf = (name: string) => page.getByRole('link', { name }).getAttribute('href')
    expect(await hrefOf('A bad and a good trace')).toBe('/ui/calls/bad%2F1?good=good-1')
    await at.window.follow(model, 'problems/bare')
    expect(await hrefOf('Its traces')).toMatch(/^\/ui\/traces\?name=GET.*since=700/)

    const chosen = (await read('/traces?name=reserve&outcome=ok')).traces[0].trace_id
    await show(`calls/${shop.traceId}?good=${chosen}`, 'checkout')
    const good = page.getByRole('region', { name: 'A good one' })
    await good.locator(`a[href$="${chosen}"]`).waitFor()
    await show(`calls/${shop.traceId}?good=dropped`, 'checkout')
    await good.locator('.lane', { hasText: 'checkout' }).waitFor()
  })
})
