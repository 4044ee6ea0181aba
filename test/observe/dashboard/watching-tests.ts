/**
 * Tests how the dashboard behaves while it is open and the fabric changes. It must never claim that
 * all is well before it knows, and nothing may move under the pointer.
 */
import { expect, it } from 'vitest'
import type { FunctionRow, Problem, QueueRow } from '../../../src/core/wire/index.ts'
import { breakIt, type Looking, mend } from './looking.ts'
import { PATIENCE } from './visitor.ts'

export function testWatching(at: Looking): void {
  it('says that it asks, until the node has answered', async () => {
    const model = await at.model({ nodes: 5 })
    const { page } = at.window
    const { promise: released, resolve: release } = Promise.withResolvers<void>()
    await at.window.open(model, 'settings')
    await page.route('**/mgmt/v1/problems*', async (route) => {
      await released
      await route.continue()
    })
    for (const address of ['', 'problems']) {
      await page.goto(model.url + address, { waitUntil: 'commit' })
      await page.getByText('Asking the node…').first().waitFor()
      expect(await page.locator('body').innerText()).not.toMatch(
        /nothing is wrong|none now|healthy/i,
      )
      expect(await page.locator('main .dot').count()).toBe(0)
      expect(await page.title()).toMatch(/^(?:Overview|Problems) – MPREG$/)
    }
    release()
    await page.getByText(/^2 problems now/).waitFor()
    await expect.poll(() => page.title(), PATIENCE).toBe('(2) Problems – MPREG')
  })

  it('does not call a fabric healthy of which nodes have not been heard', async () => {
    const model = await at.model({ nodes: 5, isTroubled: false }, ({ fabric }) => {
      Object.assign(fabric.health, { nodes_pending: 2 })
    })
    const page = await at.window.open(model)
    await page.getByRole('heading', { name: 'Asking 2 of 5 nodes…' }).waitFor()
    expect(await page.locator('h1 .dot').count()).toBe(0)
    await at.window.follow(model, 'problems')
    await page.getByText('None is known yet. Asking 2 nodes…').waitFor()
    expect(await page.getByText(/nothing is wrong/i).count()).toBe(0)
  })

  it('moves nothing under the pointer, and tells of a new problem all the same', async () => {
    const model = await at.model({ nodes: 5, isTroubled: false })
    const page = await at.window.open(model)
    const plot = page.locator('.plot').first()
    await plot.locator('canvas').waitFor()
    const top = async () => (await plot.boundingBox())?.y
    const before = await top()
    await plot.hover()
    const problem = breakIt(model, 'Node alpha-02 of cluster alpha is gone.')
    await page.getByRole('alert').getByText('Node alpha-02 of cluster alpha is gone.').waitFor()
    await page.getByRole('heading', { name: /^Not healthy since/ }).waitFor()
    expect(await top()).toBe(before)

    // The problem appears as soon as the pointer moves away, and it keeps its place after it is
    // resolved.
    await page.mouse.move(0, 0)
    const item = page.locator('.problem')
    await item.waitFor()
    const below = await top()
    expect(below).toBeGreaterThan(before as number)
    await plot.hover()
    mend(model, problem)
    await item.getByText(/^over after/).waitFor()
    expect(await top()).toBe(below)
    await page.mouse.move(0, 0)
    await item.waitFor({ state: 'detached' })
  })

  it('keeps what is acknowledged apart from what still waits for somebody', async () => {
    const model = await at.model({ nodes: 5 })
    const page = await at.window.open(model, 'problems')
    const summary = model.fabric.problems[0]?.summary as string
    await page.getByRole('link', { name: 'Now 2' }).waitFor()
    await page.getByRole('button', { name: 'Acknowledge…' }).first().click()
    await page.getByLabel('Reason').fill('a disk is on its way')
    await page.getByRole('button', { name: 'Acknowledge', exact: true }).click()
    await page.getByText(/^Acknowledged by this machine.*: a disk is on its way/).waitFor()
    await page.getByRole('link', { name: 'Now 1' }).waitFor()
    await expect.poll(() => page.title(), PATIENCE).toBe('(1) Problems – MPREG')
    await page.mouse.move(0, 0)
    await page.getByText(/^Acknowledged by this machine/).waitFor({ state: 'detached' })
    await page.getByRole('link', { name: 'Acknowledged 1' }).click()
    await page.locator('.what', { hasText: summary }).waitFor()
    await page.getByRole('link', { name: 'Overview' }).click()
    await page.getByText(/^1 warning\. 1 acknowledged\./).waitFor()
    await page.getByRole('link', { name: '1 acknowledged' }).click()
    await page.getByRole('button', { name: 'Withdraw…' }).click()
    await page.getByRole('dialog').getByRole('button', { name: 'Withdraw', exact: true }).click()
    await page.getByRole('link', { name: 'Now 2' }).waitFor()
  })

  it('tells two queues of one name apart by their nodes', async () => {
    const model = await at.model({ nodes: 5, isTroubled: false }, ({ fabric }) => {
      const [queue] = fabric.queues as [QueueRow]
      const nodes = [fabric.nodes[0]?.node_id as string]
      fabric.queues.push({ ...queue, nodes, waiting: 130, consumers: 0 })
    })
    const page = await at.window.open(model, 'queues')
    await page
      .getByRole('row', { name: /orders on alpha-01/ })
      .getByRole('link')
      .click()
    await page.getByText(/130 messages wait/).waitFor()
    await page.goBack()
    await page
      .getByRole('row', { name: /orders on alpha-02/ })
      .getByRole('link')
      .click()
    await page.getByText(/No message waits/).waitFor()
  })

  it('holds still while it is paused, and then catches up', async () => {
    const model = await at.model({ nodes: 5, isTroubled: false })
    const page = await at.window.open(model)
    await page.getByRole('heading', { name: /^Healthy since/ }).waitFor()
    await page.keyboard.press('Space')
    await page.getByText(/Paused at/).waitFor()
    // Open a second event stream. It receives each event after the dashboard's own stream does.
    await page.evaluate(`new Promise((resolve) => {
      const events = new EventSource('/mgmt/v1/events')
      events.addEventListener('hello', resolve)
      globalThis.told = new Promise((resolve) => events.addEventListener('problem', resolve))
    })`)
    breakIt(model)
    await page.evaluate('told')
    expect(await page.getByRole('heading', { level: 1 }).innerText()).toMatch(/^Healthy since/)
    await page.getByRole('button', { name: 'Go on' }).click()
    await page.getByRole('heading', { name: /^Not healthy since/ }).waitFor()
    await page.locator('.what', { hasText: 'Something broke.' }).waitFor()
  })

  it('says that the node asked is silent, leads to other nodes, and comes back without a reload', async () => {
    const model = await at.model({ nodes: 5, isTroubled: false })
    const page = await at.window.open(model, '?range=1h')
    await page.evaluate('globalThis.isSamePage = true')
    const mark = () =>
      page.evaluate<string>("getComputedStyle(document.querySelector('h1 .dot')).backgroundColor")
    const green = await mark()
    const title = page.getByRole('heading', { level: 1 })
    const place = await title.boundingBox()
    model.freeze()
    await page.getByText(/alpha-01 has not answered since/).waitFor()
    expect((await title.boundingBox())?.y).toBe(place?.y)
    expect(await page.getByRole('heading', { level: 1 }).innerText()).toMatch(
      /^At \d\d:\d\d: healthy since/,
    )
    expect(await mark()).not.toBe(green)
    const elsewhere = page.getByRole('link', { name: 'alpha-02', exact: true }).first()
    expect(await elsewhere.getAttribute('href')).toBe('http://10.0.0.11:50000/ui/?range=1h')
    breakIt(model)
    model.thaw()
    await page.getByRole('heading', { name: /^Not healthy since/ }).waitFor()
    await page.getByText(/has not answered since/).waitFor({ state: 'detached' })
    expect(await page.locator('.problem').count()).toBe(1)
    expect(await page.evaluate('globalThis.isSamePage')).toBe(true)
    expect(at.window.complaints.filter((one) => !/ERR_|Failed to load/.test(one))).toEqual([])
  })

  it('marks nothing as healthy that fails or has a problem, and shows the error itself', async () => {
    const text = 'SMTP 550 mailbox unavailable'
    const model = await at.model({ nodes: 5, isTroubled: false }, ({ fabric }) => {
      const [first] = fabric.functions as [FunctionRow]
      const node_id = fabric.nodes[0]?.node_id as string
      fabric.functions[0] = {
        ...first,
        ...{ name: 'mail.send', status: 'critical', failed_percent: 100 },
        last_error: { at: Date.now() / 1000, node_id, text },
      }
      const [queue] = fabric.queues as [QueueRow]
      const [example] = fabric.past as [Problem]
      const id = `${queue.cluster_id}/${queue.name}`
      const subjects = [{ kind: 'queue' as const, id, text: queue.name }]
      fabric.problems.push({ ...example, summary: `Queue ${queue.name} fails.`, subjects })
    })
    const page = await at.window.open(model, 'functions')
    const row = page.getByRole('row', { name: /mail\.send/ })
    await row.getByRole('img', { name: 'critical' }).waitFor()
    await row.getByRole('cell', { name: text }).waitFor()
    await row.getByRole('link').click()
    await page.getByRole('heading', { level: 1, name: 'mail.send' }).waitFor()
    await expect.poll(() => page.title(), PATIENCE).toContain('mail.send – MPREG')
    await page.getByText(/, 100 % of them fail/).waitFor()
    await page.locator('.last-error', { hasText: text }).waitFor()
    await page.getByRole('img', { name: 'served, and fails' }).waitFor()
    await at.window.follow(model, 'queues')
    await page.getByRole('row', { name: /^degraded orders/ }).waitFor()
    // A hanging consumer is identified by its application name, and a slightly misspelled address
    // links to the right page.
    const [queue] = model.fabric.queues as [QueueRow]
    model.fabric.queues[0] = { ...queue, status: 'critical' }
    await at.window.follow(model, 'queues/alpha/ordres')
    await page.getByRole('link', { name: 'alpha/orders' }).click()
    const consumer = page.getByRole('row', {
      name: /^acknowledges nothing orders\.mjs 4711 on oak/,
    })
    await consumer.getByText(/^Holds messages since/).waitFor()
  })
}
