/** An operator finds, understands and repairs a failed job in the dashboard of a real node. */
import type { Browser } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { type Client, connect } from '../../../src/index.ts'
import { pageFolder } from '../../../src/node/management/common/page-folder.ts'
import { bridgedTo } from '../../../src/tools/testing/index.ts'
import { CAUSE } from '../../jobs/queue/job-errors.ts'
import { skipBrowser, startChromium } from '../../support/chromium.ts'
import type { MonitoredNode } from '../../support/monitored-node.ts'
import {
  failJobs,
  failStep,
  OPERATOR,
  SECRET,
  startManaged,
  startOrder,
  WAIT,
} from '../monitoring/job-browser.ts'
import { signIn, unnamed, visit } from './visitor.ts'

const PHONE = { viewport: { width: 390, height: 800 } }

describe.skipIf(skipBrowser)('the job browser in the dashboard', { shuffle: false }, () => {
  let browser: Browser
  let ada: MonitoredNode
  let client: Client

  beforeAll(async () => {
    ;[browser] = await Promise.all([startChromium(), pageFolder()])
    ada = await startManaged('ada')
    client = await connect({ url: ada.node.url, program: { program: 'ocr', pid: 7, host: 'h1' } })
    await failJobs(client, 'pages')
  }, 180_000)

  afterAll(async () => {
    await browser?.close()
    await client?.close()
    await ada?.stop()
  })

  it('shows a visitor why a job failed, as text and without its payload, on a phone', async () => {
    const { complaints, page } = await visit(browser, `${ada.url}/ui/queues/shop/pages`, PHONE)
    await page.getByRole('link', { name: 'Failed jobs' }).click()
    await page.getByRole('link', { name: 'odd/#?' }).waitFor()
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(390)
    expect(await unnamed(page)).toEqual([])
    await page.getByRole('link', { name: 'odd/#?' }).click()
    await page.getByRole('row', { name: /^2 ocr 7 on h1.*<img src=x/ }).waitFor()
    await page.getByText('shown only to operators').waitFor()
    expect(await page.content()).not.toContain(SECRET)
    // A notice of the queue's problem may appear beside the job, with the form of its error.
    expect(await page.locator('main').innerHTML()).not.toContain(CAUSE)
    expect(await page.getByRole('button', { name: 'Retry…' }).count()).toBe(0)
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(390)
    expect(complaints).toEqual([])
  })

  it('shows the run of a workflow as a timeline of steps, waits and signals', async () => {
    await startOrder(client)
    const list = `${ada.url}/ui/queues/shop/workflow.order/jobs`
    const { complaints, page } = await visit(browser, list, PHONE)
    await page.getByRole('link', { name: 'Suspended' }).click()
    await page.getByRole('link', { name: 'order-7' }).click()
    const steps = page.getByRole('list', { name: 'Steps' })
    await steps.getByText(/^Waiting until/).waitFor()
    expect(await steps.innerText()).toMatch(/charge 2 attempts.*the bank is down.*cool off sleep/s)
    expect(await steps.locator('.critical, .signal').count()).toBe(2)
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(390)
    expect(complaints).toEqual([])
  })

  it('lists the latest runs, folds repeated steps, and shows the open wait first', async () => {
    await client.workflow('import', async (run) => {
      for (let row = 1; row <= 30; row++) await run.step(`validate-${row}`, () => row)
      await run.waitFor('decision', { timeoutMs: 7 * 86_400_000 })
    }).ready
    await client.workflows.start('import', null, { id: 'import-1' })
    const { complaints, page } = await visit(browser, `${ada.url}/ui/workflows/shop/import`, PHONE)
    await page.locator('.latest-runs').getByRole('link', { name: 'import-1' }).click()
    const steps = page.getByRole('list', { name: 'Steps' })
    await steps.getByText(/^Waiting until \d+ \w+ .* \(in [67] d/).waitFor()
    expect(await steps.innerText()).toMatch(/^decision.*validate-\* 30 steps[^v]*$/s)
    await steps.getByText('validate-*').click()
    await steps.getByText('validate-30').waitFor()
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(390)
    expect(complaints).toEqual([])
  })

  it('shows an operator the stack traces of a job and of a step, on a phone', async () => {
    await failStep(client)
    const visitor = await visit(browser, `${ada.url}/ui/settings`)
    const { complaints, page } = visitor
    await signIn(visitor, OPERATOR)
    await page.setViewportSize(PHONE.viewport)
    const trace = page.getByText(/^TypeError: <img src=x.*at chargeCard.*Caused by: RangeError/s)
    await page.goto(`${ada.url}/ui/queues/shop/pages/jobs/${encodeURIComponent('odd/#?')}`)
    await trace.waitFor()
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(390)
    await page.goto(`${ada.url}/ui/queues/shop/runs/jobs/run-1`)
    await page.getByRole('list', { name: 'Steps' }).getByText('Stack trace').click()
    await trace.waitFor()
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(390)
    expect(complaints).toEqual([])
  })

  it('leads an operator from a job to all with its tag, and cancels them', async () => {
    await client.declareQueue('mails')
    const job = await client.submit('mails', 0, { messageId: 'own', tags: { customer: 'c-17' } })
    await client.submit('mails', 0, { messageId: 'foreign' })
    const visitor = await visit(browser, `${ada.url}/ui/settings`)
    const { complaints, page } = visitor
    await signIn(visitor, OPERATOR)
    await page.goto(`${ada.url}/ui/queues/shop/mails/jobs`)
    await page.getByRole('link', { name: 'foreign' }).waitFor()
    await page.getByRole('searchbox', { name: 'Tags' }).fill('customer=c-17')
    await page.keyboard.press('Enter')
    await page.getByRole('link', { name: 'foreign' }).waitFor({ state: 'detached' })
    await page.getByRole('link', { name: 'own', exact: true }).click()
    await page.getByRole('link', { name: 'customer=c-17' }).click()
    await page.getByRole('button', { name: 'Cancel all jobs…' }).click()
    await page.getByText('1 job of mails will be cancelled').waitFor()
    await page.getByRole('dialog').getByRole('button', { name: 'Cancel all' }).click()
    await expect(job.result()).rejects.toThrow('cancelled')
    expect(complaints).toEqual([])
  })

  it("does not link the tags of another cluster's job to the actions of its own cluster", async () => {
    const eu = await startManaged('eu', bridgedTo('eu', ['us']))
    onTestFinished(() => eu.stop())
    const us = await startManaged('us', { ...bridgedTo('us', ['eu']), peers: [eu.node.url] })
    onTestFinished(() => us.stop())
    await eu.node.declareQueue('mails')
    await eu.node.submit('mails', 0, { messageId: 'own', tags: { customer: 'c-17' } })
    const path = '/queues/eu/mails/jobs?tags=customer%3Dc-17'
    await expect
      .poll(async () => (await us.json(`/mgmt/v1${path}`)).body.jobs, WAIT)
      .toHaveLength(1)
    for (const [{ url }, links] of [
      [eu, 1],
      [us, 0],
    ] as const) {
      const { leave, page } = await visit(browser, `${url}/ui${path}`)
      const countLinks = () => page.locator('a[href*="workflows?tags="]').count()
      const job = page.getByRole('link', { name: 'own', exact: true })
      await job.waitFor()
      await expect.poll(countLinks, WAIT).toBe(links)
      await job.click()
      await page.getByText('customer=c-17', { exact: true }).waitFor()
      expect(await countLinks()).toBe(links)
      await leave()
    }
  })

  it('erases one job, and all with a tag, after a preview', async () => {
    await client.declareQueue('letters')
    const visitor = await visit(browser, `${ada.url}/ui/settings`)
    const { page } = visitor
    await signIn(visitor, OPERATOR)
    for (const [messageId, path, name] of [
      ['one', 'queues/shop/letters/jobs', 'letters'],
      ['all', 'workflows?tags=customer%3Dc-18', 'customer=c-18'],
    ] as const) {
      const job = await client.submit('letters', 0, { messageId, tags: { customer: 'c-18' } })
      await page.goto(`${ada.url}/ui/${path}`)
      if (messageId === 'one') await page.getByRole('link', { name: 'one', exact: true }).click()
      await page.getByRole('button', { name: /^Erase/ }).click()
      const dialog = page.getByRole('dialog')
      await dialog.getByText('deletes 1 job').waitFor()
      if (messageId === 'one')
        expect(await dialog.getByRole('heading').innerText()).toBe('Erase: one')
      await dialog.getByLabel('To confirm').fill(name)
      await dialog.getByRole('button', { name: /^Erase/ }).click()
      await expect.poll(() => job.status(), { timeout: 30_000 }).toMatchObject({ state: 'unknown' })
      if (messageId === 'one') await page.getByText('It never existed, was erased').waitFor()
    }
  })

  it('follows the output of a job as text, and drops that of a failed attempt', async () => {
    const seen = Promise.withResolvers<void>()
    await client.declareQueue('chat', { retryBackoffSeconds: 0 })
    await using _ = client.consume(
      'chat',
      async ({ attempt, output }) => {
        await Promise.all([output.write('<b>try '), output.write(`${attempt}`), seen.promise])
        if (attempt === 1) throw new Error('broken')
      },
      { onError() {} },
    )
    const { id } = await client.submit('chat', null)
    const visitor = await visit(browser, `${ada.url}/ui/settings`)
    await signIn(visitor, OPERATOR)
    await visitor.page.goto(`${ada.url}/ui/queues/shop/chat/jobs/${id}`)
    await visitor.page.getByText('<b>try 1', { exact: true }).waitFor().finally(seen.resolve)
    await visitor.page.getByText('<b>try 2', { exact: true }).waitFor()
    expect(visitor.complaints).toEqual([])
  })

  it('links a job to its trace', async () => {
    const trace = '0af7651916cd43dd8448eb211c80319c'
    const headers = { traceparent: `00-${trace}-b7ad6b7169203331-01` }
    await client.submit('pages', {}, { messageId: 'traced', headers })
    const { page } = await visit(browser, `${ada.url}/ui/queues/shop/pages/jobs/traced`)
    const href = await page.getByRole('link', { name: trace }).getAttribute('href')
    expect(href).toBe(`/ui/calls/${trace}`)
  })

  it('lets an operator search, follow links, retry what matches and cancel a job', async () => {
    const visitor = await visit(browser, `${ada.url}/ui/settings`)
    const { complaints, page } = visitor
    const act = async (title: string, preview: RegExp) => {
      await page.getByRole('button', { name: `${title}…` }).click()
      await page.getByRole('dialog').getByText(preview).waitFor()
      await page.locator('.do-it:enabled').click()
      await page.getByRole('dialog').waitFor({ state: 'detached' })
    }
    await signIn(visitor, OPERATOR)
    await page.goto(`${ada.url}/ui/queues/shop/pages`)
    await page.getByRole('button', { name: 'Send back…' }).waitFor()
    expect(await page.getByRole('button', { name: /^(Retry|Cancel job)…/ }).count()).toBe(0)
    await page.getByRole('link', { name: 'Failed jobs' }).click()
    await page.getByRole('link', { name: 'book' }).click()
    await page.getByRole('link', { name: 'slow-1' }).click()
    await page.getByText(SECRET).waitFor()
    await page.getByRole('main').getByRole('link', { name: 'pages', exact: true }).click()
    await page.getByRole('link', { name: 'Failed', exact: true }).click()
    await page.getByLabel('Error contains').fill('timeout 2')
    await expect.poll(() => page.locator('.jobs tbody tr').count(), WAIT).toBe(1)
    await act('Retry', /job slow-2 of pages runs again/)
    await page.getByRole('link', { name: 'Show all jobs' }).click()
    await page.getByRole('link', { name: 'slow-2' }).click()
    await act('Cancel job', /job slow-2 of pages is cancelled/)
    await page.getByText(/^Cancelled at .*an operator cancelled it/).waitFor()
    expect(complaints).toEqual([])
  })
})
