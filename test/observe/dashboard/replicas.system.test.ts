/** The dashboard of three replicas, behind a load balancer, agrees with what a random load did. */
import { randomInt } from 'node:crypto'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest'
import type { Node } from '../../../src/index.ts'
import { pageFolder } from '../../../src/node/management/common/page-folder.ts'
import {
  createPostgresServer,
  isPostgresNeeded,
  type PostgresServer,
} from '../../node/storage/postgres-server.ts'
import { skipBrowser, startChromium } from '../../support/chromium.ts'
import { OPERATOR, WAIT } from '../monitoring/job-browser.ts'
import { applyLoad, randomLoad, startBalancer, startReplica } from './replica-load.ts'
import { visit } from './visitor.ts'

const seed = randomInt(2 ** 31)
const load = await randomLoad(seed)
const suspended = load.approval + load.asleep + load.parent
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

/** Returns the second column by the first. */
const pairs = async (key: string, value: string) => Object.fromEntries(await columns(key, value))

async function act(title: string, fields: Record<string, string> = {}): Promise<void> {
  await page.getByRole('button', { name: `${title}…` }).click()
  const dialog = page.getByRole('dialog')
  for (const [name, text] of Object.entries(fields))
    await dialog.getByRole('textbox', { name }).fill(text)
  await page.locator('.do-it:enabled').click()
  await dialog.waitFor({ state: 'detached' })
}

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

  beforeEach(async () => {
    if ((await page.request.get(`${balancer.url}/mgmt/v1/whoami`)).ok()) return
    await open('')
    await page.getByLabel('Token').fill(OPERATOR)
    await Promise.all([page.waitForResponse(/session$/), page.keyboard.press('Enter')])
  })

  it('signs in once for all replicas', async () => {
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

  it('shows the consumers of all replicas', async () => {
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

  it('counts the dead letters, sends and attempts of a queue', async () => {
    const { bounced, held, later, refused, sent } = load
    const dead = bounced + refused
    const ofLetters = [`All ${dead}`, `bounced-\\d ${bounced}`, `refused-\\d ${refused}`]
    for (const text of [...ofLetters, `Dead letters ${dead}`, `Messages waiting ${later}`])
      await eventually(() => textOf('main')).toMatch(new RegExp(`${text} `))
    // The charts show rates, which depend on the time, so this checks the counts behind them.
    const work = async () =>
      (await (await page.request.get(`${balancer.url}/mgmt/v1/work?kind=message`)).json()).work
    for (const row of [
      { operation: 'send', count: sent + dead + held + later },
      { operation: 'handle', count: sent + dead, failures: dead },
    ])
      await eventually(work).toContainEqual(expect.objectContaining({ name: 'mails', ...row }))
  })

  it('groups failed jobs by their error', async () => {
    await page.getByRole('link', { name: 'Failed jobs' }).click()
    await eventually(() => columns('Error', 'Failed').then((rows) => rows.sort())).toEqual([
      [expect.stringContaining('bounced'), load.bounced],
      [expect.stringContaining('refused'), load.refused],
    ])
    await page.getByRole('link', { name: 'was bounced' }).click()
    await eventually(() => columns('Job')).toHaveLength(load.bounced)
  })

  it('counts the runs of a workflow by state, wait, step and error', async () => {
    const { approval, asleep, busy, declined, done, parent } = load
    await open('workflows')
    await eventually(() =>
      columns('Workflow', 'Waiting', 'Running', 'Suspended', 'Workers'),
    ).toEqual([['order', 0, busy, suspended, 3]])
    await page.getByRole('main').getByRole('link', { name: 'order' }).click()
    await eventually(() => textOf('.run-states')).toBe(
      `Waiting 0 Running ${busy} Suspended ${suspended} Completed ${done} Failed ${declined} Cancelled 0`,
    )
    expect(await pairs('Waiting for', 'Runs')).toEqual({
      "Signal 'approved'": approval,
      'A timer': asleep,
      "Job of queue 'labels'": parent,
      'A running step': busy,
    })
    expect(await columns('Error', 'Failed')).toEqual([
      [expect.stringContaining('the card was declined'), declined],
    ])
    await eventually(() => columns('Attempts', 'Failures')).toEqual([
      [suspended + busy + done + declined, declined],
    ])
  })

  it('hides the jobs that relay outcomes to runs', async () => {
    await open('queues/shop/workflow.order')
    await eventually(() => textOf('.lead')).toContain(`${suspended} runs suspended`)
    expect(await textOf('main')).not.toMatch(/mpreg-relay|blocked job/)
    await open('queues/shop/workflow.order/jobs/parent-0')
    await page.locator('.relatives a').click()
    await page.getByText('This job is waiting').waitFor()
    expect(await textOf('main')).not.toContain('mpreg-relay')
  })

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

  it('has the database on the call map', async () => {
    await open('call-map')
    await eventually(() => textOf('main')).toContain('(nodes) → PostgreSQL')
  })

  it('signals, cancels and retries a run, and shows its input and release', async () => {
    await open('queues/shop/workflow.order/jobs/approval-0')
    await act('Send signal', { Signal: 'approved', Value: '{"by":"Ada"}' })
    await eventually(() => textOf('main')).toMatch(
      /Completed at.*Release 2026\.12\.4.*Input.*{"fate":"approval"} Result.*{"by":"Ada"}/,
    )
    await open('queues/shop/workflow.order/jobs/asleep-0')
    await act('Cancel job')
    await page.getByText(/^Cancelled at/).waitFor()
    await act('Retry')
    await page.getByText('This run sleeps or waits').waitFor()
  })

  it('forks a run at a step, after showing what happens again', async () => {
    const [replica] = replicas as [Node]
    const ran: string[] = []
    await using _ = replica.workflow('invoice', async (run) => {
      for (const name of ['price', 'charge', 'mail']) await run.step(name, () => ran.push(name))
    })
    await (await replica.workflows.start('invoice', null, { id: 'first' })).result()
    await open('queues/shop/workflow.invoice/jobs/first')
    const lane = page.getByRole('listitem').filter({ hasText: 'charge' })
    await lane.getByRole('button', { name: 'Fork…' }).click()
    const dialog = page.getByRole('dialog')
    await dialog.getByText("with new idempotency keys: step 'charge', step 'mail'.").waitFor()
    expect(ran).toHaveLength(3)
    await dialog.getByRole('textbox', { name: 'Fork id' }).fill('second')
    await page.locator('.do-it:enabled').click()
    await dialog.waitFor({ state: 'detached' })
    await replica.workflows.get('invoice', 'second').result()
    expect(ran.slice(3)).toEqual(['charge', 'mail'])
    await eventually(async () =>
      (await page.request.get(`${balancer.url}/mgmt/v1/audit`)).text(),
    ).toContain("forked at step 'charge' as run second")
  })

  it('no longer lists the consumer of a replica that has left', async () => {
    const listed = async () => (await columns('Connected to')).flat().sort()
    const hosts = (nodes: Node[]) => nodes.map(({ url }) => new URL(url).host).sort()
    const leaving = await startReplica(server.url, Promise.resolve())
    try {
      await open('queues/shop/mails')
      await eventually(listed).toEqual(hosts([...replicas, leaving]))
    } finally {
      await leaving.stop()
    }
    await eventually(listed).toEqual(hosts(replicas))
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

  it('signs in with a link that another replica has made, and only once', async () => {
    const [maker, other] = replicas.map(({ monitoringUrl }) => `${monitoringUrl}/mgmt/v1/session`)
    const headers = { authorization: `Bearer ${OPERATOR}` }
    const { code } = await (await page.request.post(`${maker}/code`, { headers })).json()
    const tries = [other, other].map((url) =>
      fetch(`${url}/enter?code=${code}`, { redirect: 'manual' }),
    )
    const answers = [
      ...(await Promise.all(tries)),
      await fetch(`${maker}/enter?code=${code}`, { redirect: 'manual' }),
    ]
    expect(answers.map((one) => one.headers.has('set-cookie')).sort()).toEqual([false, false, true])
    expect(answers[2]?.headers.has('set-cookie')).toBe(false)
  })
})
