/**
 * A bad deploy on real nodes, as the API, Prometheus, the command line and the dashboard show it.
 * The history advances every ten seconds of real time, so the tests share one fabric.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Browser } from 'playwright-core'
import { Value } from 'typebox/value'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { type Client, connect } from '../../../src/client-node.ts'
import { managementAnswers } from '../../../src/core/wire/index.ts'
import { pageFolder } from '../../../src/node/management/common/page-folder.ts'
import { skipBrowser, startChromium } from '../../support/chromium.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { mpreg } from '../../support/run-mpreg.ts'
import { visit } from './visitor.ts'

const PATIENCE = { timeout: 60_000, interval: 500 }
const CALLS = 20

const folder = mkdtempSync(path.join(tmpdir(), 'mpreg-investigation-'))
let web: MonitoredNode
let api: MonitoredNode
let shop: Client

const ask = async (where: string) => (await web.json(`/mgmt/v1${where}`)).body
const quotes = async (): Promise<number> => (await ask('/work?name=price.quote')).work[0]?.count
const counted = (total: number) =>
  vi.waitFor(async () => expect(await quotes()).toBe(total), PATIENCE)
const run = async (...words: string[]) =>
  (await mpreg(words, { MPREG_MONITORING_URL: web.url })).stdout

function startApi(name: string, version: string, isStored: boolean): Promise<MonitoredNode> {
  const persistenceConfig = { mode: 'sqlite', dataDir: folder } as const
  async function quote(item: number): Promise<void> {
    await sleep(version === '1.0.0' ? 1 : 100)
    if (version !== '1.0.0' && item % 4 === 0) throw new TypeError(`no price for ${item}`)
  }
  return startMonitored(
    { name, peers: [web.node.url], ...(isStored && { persistenceConfig }) },
    (node) => node.register('price.quote', quote, { version }),
  )
}

/** Calls the function until the history has counted `total` calls. */
async function load(version: string, total: number): Promise<void> {
  const offered = async () => (await ask('/catalog?type=functions')).functions[0]?.versions
  await vi.waitFor(async () => expect(await offered()).toEqual([version]), PATIENCE)
  await Promise.allSettled(
    Array.from({ length: CALLS }, (_, item) => shop.call('price.quote', item)),
  )
  await shop.publish('order.created', {})
  await counted(total)
}

beforeAll(async () => {
  web = await startMonitored({ name: 'web' })
  shop = await connect({
    url: web.node.url,
    program: { program: 'storefront', pid: 1, host: 'app' },
  })
  const old = await startApi('api-1', '1.0.0', false)
  await load('1.0.0', CALLS)
  await old.stop()
  api = await startApi('api-2', '1.1.0', true)
  await load('1.1.0', 2 * CALLS)
  await api.stop()
  api = await startApi('api-2', '1.1.0', true)
  await counted(2 * CALLS)
}, 240_000)

afterAll(async () => {
  await shop?.close()
  await api?.stop()
  await web?.stop()
  rmSync(folder, { recursive: true, force: true })
})

describe('after a bad deploy and a restart', () => {
  it('the API has the calls of the replaced node and of the restarted one, where they ran', async () => {
    const { work } = await ask('/work?name=price.quote&by=node')
    expect(
      work.toSorted((a: { failures: number }, b: { failures: number }) => a.failures - b.failures),
    ).toMatchObject([
      { label: 'api-1', count: CALLS, failed_percent: 0 },
      { label: 'api-2', count: CALLS, failed_percent: 25 },
    ])
  })

  it.each([
    '/work',
    '/work/series',
    '/work/graph',
    '/work/changes',
    '/work/resources',
    '/work/moment',
    '/investigation',
  ] as const)('%s answers as its schema says', async (where) => {
    const answer = await ask(where === '/work/series' ? `${where}?kind=call&by=version` : where)
    expect([...Value.Errors(managementAnswers[where], answer)]).toEqual([])
  })

  it('the API says what is wrong with a question', async () => {
    expect((await ask('/work/series')).error.message).toMatch(/kind is missing/)
    expect((await ask('/work?by=colour')).error.message).toMatch(/one of node, version/)
    expect((await ask(`/work/moment?at=${Date.now()}`)).error.message).toMatch(/Unix seconds/)
    expect((await ask('/investigation?id=1')).error.message).toMatch(/need the name/)
    expect((await ask('/investigation?problem=none')).error.message).toMatch(/no problem 'none'/)
  })

  it('the command line investigates a function by its name', async () => {
    const found = JSON.parse(await run('investigate', 'price.quote', '--format', 'json'))
    expect(found.subject).toEqual({ kind: 'call', name: 'price.quote' })
    expect(await run('investigate', 'price.quote')).toMatch(/calls of 'price.quote'/i)
  })

  it('the command line gives no all-clear for a mistyped name', async () => {
    expect(await run('work', 'open', 'price.quote')).toContain('No such work is unfinished.')
    const typo = await mpreg(['work', 'open', 'price.qoute'], { MPREG_MONITORING_URL: web.url })
    expect(typo.stderr).toContain("Did you mean 'price.quote'?")
  })

  it('the command line and the console compare the versions, and say what happened', async () => {
    const byVersion = /1\.1\.0 +│ [\d.]+ +│ 25 /
    expect(await run('work', 'show', 'price.quote', '--by', 'version')).toMatch(byVersion)
    expect(await run('console', '-c', 'show history price.quote by version')).toMatch(byVersion)
    const time = new Date().toTimeString().slice(0, 5)
    const deploy = 'price.quote 1.1.0 started on api-2'
    expect(await run('what', 'happened', 'at', time)).toContain(deploy)
    expect(await run('console', '-c', `what happened at ${time}`)).toContain(deploy)
  })

  it('the command line shows levels in tables, and in JSON only on request', async () => {
    expect(await run('work', 'show', 'price.quote')).toMatch(/size of each .* latest \d+/)
    expect(await run('work', 'show', 'heap')).toMatch(/MB .* latest [\d.]+, limit \d+/)
    expect(await run('work', 'list', '--format', 'json')).not.toContain('heap')
    expect(await run('work', 'list', '--format', 'json', '--all')).toContain('heap')
  })
})

describe.skipIf(skipBrowser)('the dashboard after a bad deploy', () => {
  let browser: Browser
  beforeAll(async () => {
    ;[browser] = await Promise.all([startChromium(), pageFolder()])
  })
  afterAll(() => browser?.close())

  it('leads from the map to the charts of a function, by version and with the deploy marked', async () => {
    const { complaints, page } = await visit(browser, `${web.url}/ui/call-map`)
    await page.locator('.call-map').getByRole('link', { name: 'price.quote' }).click()
    await page.getByRole('link', { name: 'version', exact: true }).click()
    await page.getByRole('row', { name: /^1\.1\.0 [\d.]+ 25\.00/ }).waitFor()
    await page
      .getByRole('cell', { name: /price\.quote 1\.1\.0 started on api-2/ })
      .first()
      .waitFor()
    await page.locator('.plot canvas').nth(3).waitFor()
    expect(await page.locator('.plot:has(.change-mark)').count()).toBe(4)
    await page.locator('.plot').first().hover()
    await page.locator('.readout').first().getByText('1.1.0', { exact: true }).waitFor()
    expect(complaints).toEqual([])
  })

  it('leads from a function to its investigation', async () => {
    const { complaints, page } = await visit(browser, `${web.url}/ui/functions/price.quote`)
    await page.getByRole('link', { name: 'Investigate' }).click()
    await page.locator('.verdict', { hasText: 'price.quote' }).waitFor()
    expect(complaints).toEqual([])
  })

  it('shows each number of a node in one chart', async () => {
    const { complaints, page } = await visit(browser, `${web.url}/ui/nodes/api-2`)
    await page.locator('.plot canvas').nth(5).waitFor()
    expect(await page.locator('figcaption').allInnerTexts()).toEqual(
      ['Event loop', 'Memory', 'Per second', 'Latency', 'Failed', 'Lost'].map((title) =>
        expect.stringMatching(`^${title}`),
      ),
    )
    expect(complaints).toEqual([])
  })

  it('shows the whole call map on a phone', async () => {
    const viewport = { width: 390, height: 800 }
    const { page } = await visit(browser, `${web.url}/ui/call-map`, { viewport })
    const map = page.locator('.call-map')
    await map.getByRole('link', { name: 'price.quote' }).waitFor()
    const hidden =
      "((map) => map.scrollWidth - map.clientWidth)(document.querySelector('.call-map'))"
    expect(await page.evaluate(hidden)).toBe(0)
  })

  it('charts a topic that nobody hears and the program that publishes it, also on a phone', async () => {
    const viewport = { width: 390, height: 800 }
    const { complaints, page } = await visit(browser, `${web.url}/ui/topics`, { viewport })
    await page.getByRole('link', { name: 'order.created' }).click()
    await page.getByRole('img', { name: /^Lost a second: .* at most 0\.[1-9]/ }).waitFor()
    await page.getByRole('link', { name: 'storefront' }).click()
    await page.getByRole('link', { name: 'price.quote' }).waitFor()
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(viewport.width)
    expect(complaints).toEqual([])
  })
})

it('leads from the measurements to the trace of a call that took less than a second', async () => {
  await shop.call('price.quote', 1)
  await counted(2 * CALLS + 1)
  const shown = await run('work', 'show', 'price.quote')
  const id = [...shown.matchAll(/ms: mpreg trace show (\S+)/g)].at(-1)?.[1] ?? ''
  expect(await run('trace', 'show', id)).toMatch(/price\.quote +│ api-2/)
})

it('counts a call at the node that ran it, in its vitals, in top and for Prometheus', async () => {
  const calling = setInterval(() => void shop.call('price.quote', 1).catch(() => {}), 100)
  try {
    const rate = async (name: string) => (await ask(`/nodes/${name}`)).node.calls_per_second
    await expect.poll(() => rate('api-2'), PATIENCE).toBeGreaterThan(0)
    expect(await rate('web')).toBe(0)
    const top = (await run('top', '--once')).split('\n')
    const rateInTop = ({ node }: MonitoredNode) =>
      Number(top.find((line) => line.startsWith(`${node.url} `))?.split(/ +/)[3])
    expect(rateInTop(api)).toBeGreaterThan(0)
    expect(rateInTop(web)).toBe(0)
    const scraped = await (await api.get('/metrics/prometheus')).text()
    expect(scraped).toMatch(
      /^mpreg_function_duration_seconds_count\{function="price.quote"\} [1-9]/m,
    )
  } finally {
    clearInterval(calling)
  }
})
