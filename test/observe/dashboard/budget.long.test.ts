/**
 * Measures the cost of the dashboard for a fabric of 2,000 nodes. Run it alone on the machine,
 * because it measures times and frame rates.
 */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { pageFolder } from '../../../src/node/management/common/page-folder.ts'
import { skipBrowser, startChromium } from '../../support/chromium.ts'
import { endLeftovers, startProgram } from '../../support/run-mpreg.ts'
import { modelViews, serving } from '../monitoring/model-views.ts'
import { runMonitor } from '../monitoring/running.ts'
import { type ModelServer, startModel } from './model-server.ts'
import { downloadedBytes, FIRST_LOAD_BYTES_MAX, visit } from './visitor.ts'

const NODES_BYTES_MAX = 50_000
const NODES_CPU_MS_MAX = 5
const ASKED = 200
/**
 * A script that sends a number of requests one after another, as a browser does, and prints the
 * size of a response in bytes.
 */
const ASKING = `
  const http = require('node:http')
  const [url, times] = process.argv.slice(1)
  const agent = new http.Agent({ keepAlive: true })
  const ask = (left) => http.get(url, { agent, headers: { 'Accept-Encoding': 'gzip, deflate, br, zstd' } }, (response) => {
    let bytes = 0
    response.on('data', (part) => (bytes += part.length))
    response.on('end', () => (left > 1 ? ask(left - 1) : (console.log(bytes), agent.destroy())))
  })
  ask(Number(times))`
const run = promisify(execFile)
const USABLE_MS_MAX = 1_000
const FRAME_MS = { median: 17, p95: 34 }
const TRIES = 5
/** The number of heartbeats per second from 2,000 nodes. */
const BEATS = 67
const OPEN_PAGE_PERCENT_MAX = 1
const WATCHED_SECONDS = 10
const GROWTH_BYTES_MAX = 5_000_000

const PLAIN_ROWS = `<!doctype html><style>div { height: 28px; border-bottom: 1px solid; font: 13px / 27px sans-serif }</style>
  ${Array.from({ length: 2_000 }, (_, i) => `<div>web-${i} eu-web ${i} 0.02 12.5 2.1 30 160 0 3 h 20 min</div>`).join('')}`

interface Frames {
  readonly median: number
  readonly p95: number
}

/** Scrolls by nine rows per frame, and returns the times between frames in milliseconds. */
async function scrolled(page: Page): Promise<Frames> {
  const frames = await page.evaluate<number[]>(`new Promise((resolve) => {
    const frames = []
    let last = performance.now()
    const step = (now) => {
      frames.push(now - last)
      last = now
      scrollBy(0, 240)
      if (frames.length < 240) requestAnimationFrame(step)
      else resolve(frames.slice(5))
    }
    requestAnimationFrame(step)
  })`)
  const sorted = frames.sort((a, b) => a - b)
  const [median, p95] = [0.5, 0.95].map(
    (part) => sorted[Math.floor(sorted.length * part)] as number,
  ) as [number, number]
  return { median, p95 }
}

describe.skipIf(skipBrowser)('the dashboard with 2,000 nodes', () => {
  let browser: Browser
  let model: ModelServer

  beforeAll(async () => {
    browser = await startChromium()
    model = await startModel((await pageFolder()) as string, { nodes: 2_000 })
  })
  afterAll(async () => {
    endLeftovers()
    await browser?.close()
    await model?.stop()
  })

  it('is usable within a second, and downloads little data', async ({ annotate }) => {
    const times: number[] = []
    let bytes = 0
    for (let i = 0; i < TRIES; i++) {
      const { leave, page } = await visit(browser, `${model.url}settings`)
      await page.goto(model.url)
      await page.locator('.members .squares').first().waitFor()
      times.push(await page.evaluate<number>('performance.now()'))
      bytes = await downloadedBytes(page)
      await leave()
    }
    const median = times.sort((a, b) => a - b)[Math.floor(TRIES / 2)] as number
    await annotate(
      `usable after ${Math.round(median)} ms; files of the page: ${bytes} bytes compressed`,
    )
    expect(bytes).toBeGreaterThan(0)
    expect(bytes).toBeLessThan(FIRST_LOAD_BYTES_MAX)
    expect(median).toBeLessThan(USABLE_MS_MAX)
  })

  it('lists all nodes at little cost to the serving node', async ({ annotate }) => {
    const { url } = await runMonitor({}, serving(modelViews(2_000).views))
    const rounds: number[] = []
    let bytes = 0
    for (let round = 0; round < TRIES; round++) {
      const before = process.cpuUsage()
      // The requests come from another process, so that the cost of reading the responses is not
      // charged to the node.
      const { stdout } = await run(process.execPath, [
        '-e',
        ASKING,
        `${url}/mgmt/v1/nodes?as=columns&limit=10000`,
        String(ASKED),
      ])
      const { system, user } = process.cpuUsage(before)
      rounds.push((user + system) / 1_000 / ASKED)
      bytes = Number(stdout)
    }
    // Other work on the machine only adds time, so the minimum is the best estimate.
    const least = Math.min(...rounds)
    await annotate(`all nodes: ${bytes} bytes compressed, ${least.toFixed(1)} ms of a processor`)
    expect(bytes).toBeGreaterThan(0)
    expect(bytes).toBeLessThan(NODES_BYTES_MAX)
    expect(least).toBeLessThan(NODES_CPU_MS_MAX)
  })

  it('costs its node less than 1 % of a CPU while it is open', async ({ annotate }) => {
    const node = startProgram(fileURLToPath(new URL('./model-node.ts', import.meta.url)))
    const [url] = await node.printed(/http:\S+/)
    /**
     * Waits for the node to report the given number of further seconds, and returns the CPU time
     * that it has used by then, in milliseconds.
     */
    async function taken(seconds: number): Promise<number> {
      const second = node.stdout.split('\n').length - 2 + seconds
      const [, ms] = await node.printed(new RegExp(`second ${second}: (\\S+) ms`))
      return Number(ms)
    }
    const share = async (): Promise<number> =>
      (-(await taken(1)) + (await taken(WATCHED_SECONDS))) / 10 / WATCHED_SECONDS
    await taken(3)
    const without = await share()
    const { leave, page } = await visit(browser, `${url}/ui/`)
    await page.locator('.members .squares').first().waitFor()
    await taken(3)
    const open = (await share()) - without
    node.process.kill()
    await annotate(`an open page: ${open.toFixed(2)} % of a processor`)
    expect(open).toBeLessThan(OPEN_PAGE_PERCENT_MAX)
    await leave()
  })

  it('scrolls smoothly', async ({ annotate }) => {
    const { leave, page } = await visit(browser, `${model.url}nodes`)
    await page.locator('.long tbody tr').first().waitFor()
    // Without a GPU, each frame is painted in software. A page of plain text gives the baseline
    // cost, which is not the fault of the dashboard.
    const plainPage = await page.context().newPage()
    await plainPage.setContent(PLAIN_ROWS)
    const inWords = ({ median, p95 }: Frames): string =>
      `median ${median.toFixed(1)} ms, p95 ${p95.toFixed(1)} ms`
    // Other work on the machine only makes frames slower, so one smooth attempt is enough.
    for (let left = TRIES; ; left--) {
      await plainPage.bringToFront()
      const plain = await scrolled(plainPage)
      await page.bringToFront()
      const frames = await scrolled(page)
      await annotate(`frames: ${inWords(frames)}; of a page of plain text: ${inWords(plain)}`)
      const isSmooth =
        frames.median <= Math.max(FRAME_MS.median, plain.median) &&
        frames.p95 <= Math.max(FRAME_MS.p95, plain.p95)
      if (isSmooth) break
      expect(left, inWords(frames)).toBeGreaterThan(1)
      await page.evaluate('scrollTo(0, 0)')
      await plainPage.evaluate('scrollTo(0, 0)')
    }
    await leave()
  })

  it('uses no more memory after an hour of metric updates', async ({ annotate }) => {
    const { leave, page } = await visit(browser, `${model.url}nodes`)
    await page.locator('.long tbody tr').first().waitFor()
    const session = await page.context().newCDPSession(page)
    const heap = async (): Promise<number> => {
      await session.send('HeapProfiler.collectGarbage')
      return (await session.send('Runtime.getHeapUsage')).usedSize
    }
    const ids = model.fabric.nodes.map(({ node_id }) => node_id)
    const beat = (calls: number, from: number): void => {
      const beating = Array.from(
        { length: BEATS },
        (_, i) => ids[(from + i) % ids.length] as string,
      )
      const columns = {
        node_id: beating,
        observed_at: beating.map(() => Date.now() / 1000),
        calls_per_second: beating.map(() => calls),
      }
      model.report('numbers', { columns })
    }
    // Sends one heartbeat for each node, so that every node has had its first update.
    for (let i = 0; i < ids.length; i += BEATS) beat(1, i)
    await page.getByText('1.0', { exact: true }).first().waitFor()
    const before = await heap()
    for (let second = 0; second < 3_600; second++) beat(second, second * BEATS)
    for (let i = 0; i < ids.length; i += BEATS) beat(7_654, i)
    await page.getByText('7,654', { exact: true }).first().waitFor()
    const grown = (await heap()) - before
    await annotate(
      `${Math.round(before / 1e6)} MB, and ${Math.round(grown / 1e5) / 10} MB more after an hour`,
    )
    expect(grown).toBeLessThan(GROWTH_BYTES_MAX)
    await leave()
  })
})
