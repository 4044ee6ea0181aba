/** The dashboard of three replicas, behind a load balancer, agrees with what a random load did. */
import { randomInt } from 'node:crypto'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { Node } from '../../src/index.ts'
import { pageFolder } from '../../src/management/common/page-folder.ts'
import { OPERATOR, WAIT } from '../monitoring/job-browser.ts'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../storage/postgres-server.ts'
import { skipBrowser, startChromium } from '../support/chromium.ts'
import { applyLoad, randomLoad, startBalancer, startReplica } from './replica-load.ts'
import { visit } from './visitor.ts'

const seed = randomInt(2 ** 31)
const load = randomLoad(seed)
const held = Promise.withResolvers<void>()
const replicas: Node[] = []
let server: PostgresServer
let balancer: Awaited<ReturnType<typeof startBalancer>>
let browser: Browser
let page: Page

const open = (path: string) => page.goto(`${balancer.url}/ui/${path}`)
const eventually = <T>(read: () => Promise<T>) => expect.poll(read, WAIT)

/** Returns some columns of the table that has them all. Whole numbers become numbers. */
async function columns(...titles: string[]): Promise<(string | number)[][]> {
  const tables = await page.evaluate<string[][][]>(
    `[...document.querySelectorAll('table')].map(({ rows }) =>
      [...rows].map(({ cells }) => [...cells].map((cell) => cell.innerText.trim())))`,
  )
  const [head = [], ...rows] = tables.find(([one]) => titles.every((t) => one?.includes(t))) ?? []
  const parsed = (text = '') => (/^\d+$/.test(text) ? Number(text) : text)
  return rows.map((row) => titles.map((title) => parsed(row[head.indexOf(title)])))
}

const textOf = async (selector: string) =>
  (await page.locator(selector).allInnerTexts()).join(' ').replace(/\s+/g, ' ')

const suite = describe.runIf(isPostgresNeeded && !skipBrowser)

suite(`the dashboard on replicas, seed ${seed}`, { shuffle: false, timeout: 180_000 }, () => {
  beforeAll(async () => {
    ;[browser, server] = await Promise.all([startChromium(), createPostgresServer(), pageFolder()])
    await server.start()
    while (replicas.length < 3) replicas.push(await startReplica(server.url, held.promise))
    balancer = await startBalancer(replicas)
    await applyLoad(replicas, load)
    ;({ page } = await visit(browser, `${balancer.url}/ui/`))
  }, 180_000)

  afterAll(async () => {
    held.resolve()
    await browser?.close()
    balancer?.close()
    await Promise.all(replicas.map((node) => node.stop()))
    await server?.dispose()
  })

  it('signs in once for all replicas', async () => {
    await page.getByLabel('Token').fill(OPERATOR)
    await Promise.all([page.waitForResponse(/session$/), page.keyboard.press('Enter')])
    for (const _ of replicas)
      expect((await page.request.get(`${balancer.url}/mgmt/v1/whoami`)).status()).toBe(200)
    await page.getByText(/^Seen by 127\.0\.0\.1:\d+/).waitFor()
  })

  it('lists each queue once', async () => {
    await open('queues')
    await eventually(() => columns('Queue', 'Waiting', 'In flight', 'Consumers', 'Dead')).toEqual(
      expect.arrayContaining([
        ['labels', load.parent, 0, 0, 0],
        ['mails', load.later, load.held, 3, load.bounced + load.refused],
        ['workflow.order', 0, load.busy, 3, load.declined],
      ]),
    )
    expect(await columns('Queue')).toHaveLength(3)
  })

  it('shows the consumers of all replicas, and the dead letters of a queue', async () => {
    await open('queues/shop/mails')
    await eventually(() => textOf('.lead')).toContain(
      `${load.later} messages wait, ${load.held} in flight`,
    )
    const inFlight = async () => (await columns('In flight')).flat().map(Number)
    await eventually(async () => (await inFlight()).reduce((a, b) => a + b, 0)).toBe(load.held)
    const { jobs } = replicas[0] as Node
    const sent = Array.from({ length: load.sent }, (_, at) => jobs.details('mails', `sent-${at}`))
    const workers = new Set((await Promise.all(sent)).map((job) => job?.attempt_log[0]?.worker))
    const times = (await columns('Last acknowledged')).flat()
    expect(times).toHaveLength(3)
    expect(times.filter((time) => /\d:\d\d/.test(`${time}`))).toHaveLength(workers.size)
  })

  //WORKFLOWS

  it('counts shared messages once on the overview, and names the release', async () => {
    await open('')
    const waiting = load.later + load.parent
    // Until all replicas have reported, even a sum of their counts could be right.
    const rows = page.getByRole('row').filter({ hasText: '2026.12.4' })
    const reported = rows.filter({ has: page.getByText(`${waiting}`, { exact: true }) })
    await eventually(() => reported.count()).toBe(3)
    const answer = await page.request.get(`${balancer.url}/mgmt/v1/topology?level=cluster`)
    expect((await answer.json()).clusters).toMatchObject([{ nodes: 3, messages_waiting: waiting }])
    await eventually(() => textOf('main')).toContain(`Messages waiting ${waiting} `)
  })

  //ACTIONS

  it('no longer lists the consumer of a replica that has left', async () => {
    held.resolve()
    await replicas.shift()?.stop()
    await open('queues/shop/mails')
    await eventually(async () => (await columns('Connected to')).flat().sort()).toEqual(
      replicas.map(({ url }) => new URL(url).host).sort(),
    )
  })

  it('signs out of all replicas', async () => {
    const cookies = await page.context().cookies()
    await open('settings')
    await page.getByRole('button', { name: 'Sign out' }).click()
    await page.getByRole('button', { name: 'Open' }).waitFor()
    await page.context().addCookies(cookies)
    for (const _ of replicas)
      expect((await page.request.get(`${balancer.url}/mgmt/v1/whoami`)).status()).toBe(401)
  })
})
