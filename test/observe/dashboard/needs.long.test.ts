/**
 * Tests the first tasks of a user who has never seen the dashboard. They run on real nodes, signed
 * in with a token, and always on the dashboard of a different node from the one that they affect.
 * Each test records how many clicks and keystrokes the task takes, starting from the overview.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import type { Locator, Page } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type Client, connect } from '../../../src/client-node.ts'
import { createNodeFromFile, type Node } from '../../../src/node/app/index.ts'
import { addQueue } from '../../support/add-queue.ts'
import { skipBrowser } from '../../support/chromium.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { mpreg } from '../../support/run-mpreg.ts'
import { looking } from './looking.ts'
import { signIn, type Visitor, visit } from './visitor.ts'

const TOKEN = 'a-token-of-admins'

/** Simulates the user of the dashboard, and counts clicks and keystrokes. */
class Person {
  readonly #page: Page
  #clicks = 0
  #keys = 0
  #startedAtMs = 0

  constructor(page: Page) {
    this.#page = page
  }

  async click(target: Locator): Promise<void> {
    this.#begin()
    this.#clicks++
    await target.click()
  }

  /** Types into the field, clicking it first unless it already has the focus. */
  async type(field: Locator, text: string): Promise<void> {
    this.#begin()
    await field.waitFor()
    const isThere = await field.evaluate(
      (one: { ownerDocument: { activeElement: unknown } } & HTMLElement) =>
        one === one.ownerDocument.activeElement,
    )
    if (!isThere) await this.click(field)
    this.#keys += text.length
    await this.#page.keyboard.type(text)
  }

  async press(key: string): Promise<void> {
    this.#begin()
    this.#keys++
    await this.#page.keyboard.press(key)
  }

  effort(): string {
    const seconds = ((performance.now() - this.#startedAtMs) / 1_000).toFixed(1)
    return `${this.#clicks} clicks, ${this.#keys} keys, ${seconds} s`
  }

  #begin(): void {
    if (this.#startedAtMs === 0) this.#startedAtMs = performance.now()
  }
}

describe.skipIf(skipBrowser)('the dashboard for a new user', () => {
  const at = looking()
  const folder = mkdtempSync(path.join(tmpdir(), 'mpreg-needs-'))
  let desk: MonitoredNode
  let depot: Node
  let visitor: Visitor
  let mailer: Client

  const keyFile = path.join(folder, 'token.key')
  const settingsFile = path.join(folder, 'depot.json')

  /** Writes the settings file of the other node. */
  function writeSettings(more: object): void {
    const settings = {
      ...{ name: 'depot', cluster_id: 'alpha', host: '127.0.0.1', peers: [desk.node.url] },
      ...{ enable_default_queue: true, gossip_interval: 0.25, log_level: 'CRITICAL' },
      ...{ mgmt_enabled: true, monitoring_token: TOKEN, token_key_files: keyFile },
    }
    writeFileSync(settingsFile, JSON.stringify({ ...settings, ...more }))
  }

  beforeAll(async () => {
    writeFileSync(keyFile, 'the key with which these nodes sign their tokens')
    desk = await startMonitored({
      ...{ name: 'desk', clusterId: 'alpha', mgmtEnabled: true, tokenKeyFiles: keyFile },
      ...{ monitoringRequireToken: true, monitoringToken: TOKEN },
    })
    writeSettings({})
    depot = await createNodeFromFile(settingsFile)
    await depot.start()
    mailer = await connect({
      url: depot.url,
      program: { program: 'mailer.js', pid: 4711, host: 'host-3' },
    })
    visitor = await visit(at.browser, `${desk.url}/ui/settings`)
    await signIn(visitor, TOKEN)
  })

  afterAll(async () => {
    await visitor?.leave()
    await mailer?.close()
    await depot?.stop()
    await desk?.stop()
    rmSync(folder, { recursive: true, force: true })
  })

  /** Creates a queue on the other node, with waiting messages and dead letters. */
  async function fill(
    name: string,
    waiting: number,
    errors: readonly string[] = [],
  ): Promise<void> {
    const queues = depot.queues
    await addQueue(depot, name, { dead_letter_max_receives: 1 })
    for (const [at, detail] of errors.entries()) {
      await queues?.sendAnywhere(name, { to: `ada+${at}@example.org` })
      const [message] = (await queues?.get(name)?.receive({ subscriberId: 'mailer' })) ?? []
      await queues
        ?.get(name)
        ?.durably.reject(message?.message_id ?? '', 'mailer', { detail, requeue: false })
    }
    for (let number = 0; number < waiting; number++) await queues?.sendAnywhere(name, { number })
  }

  /** Opens the overview and waits until it shows both nodes. */
  async function arrive(): Promise<readonly [page: Page, person: Person]> {
    const { page } = visitor
    await page.goto(`${desk.url}/ui/`)
    await node(page).waitFor()
    return [page, new Person(page)]
  }

  /** Runs a command that must succeed, and returns its output. */
  async function said(...words: readonly string[]): Promise<string> {
    const env = { MPREG_MONITORING_URL: desk.url, MPREG_MONITORING_TOKEN: TOKEN }
    const { code, stderr, stdout } = await mpreg(words, env)
    expect([words, code, code === 0 ? '' : stderr]).toEqual([words, 0, ''])
    return stdout
  }

  const link = (page: Page, name: string) => page.getByRole('link', { name }).first()
  /** Finds the link in the list of nodes, because the list of problems also mentions the node. */
  const node = (page: Page) => page.getByRole('row', { name: /depot/ }).getByRole('link')
  const button = (page: Page, name: string) =>
    page.getByRole('button', { name, exact: true }).first()
  const inDialog = (page: Page, name: string) =>
    page.getByRole('dialog').getByRole('button', { name, exact: true })

  it('shows why messages were dead-lettered, and redrives them', async ({ annotate }) => {
    await fill('mails', 0, ['SMTP 550 mailbox unavailable', 'SMTP 550 mailbox unavailable'])
    const [page, person] = await arrive()
    await person.click(link(page, 'Queues'))
    await person.click(link(page, 'mails'))
    await page.getByText('SMTP 550 mailbox unavailable').first().waitFor()
    await page.getByText('ada+0@example.org').waitFor()
    await person.click(button(page, 'Send back…'))
    await page.getByRole('dialog').getByText('2 messages go back to mails.').waitFor()
    await person.click(inDialog(page, 'Send back'))
    await page.getByText('2 messages wait').waitFor()
    await annotate(`dead letters: ${person.effort()}`)
  })

  it('drains a node, and undrains it', async ({ annotate }) => {
    const [page, person] = await arrive()
    await person.click(node(page))
    await person.click(button(page, 'Drain…'))
    await page.getByRole('dialog').getByText('depot gets no new work').waitFor()
    await person.click(inDialog(page, 'Drain'))
    await page.getByText('Out of service since').waitFor()
    await person.click(button(page, 'Undrain…'))
    await person.click(inDialog(page, 'Undrain'))
    await button(page, 'Drain…').waitFor()
    await annotate(`drain and undrain: ${person.effort()}`)
  })

  it('pauses a queue, and resumes it', async ({ annotate }) => {
    await fill('bills', 3)
    const [page, person] = await arrive()
    await person.click(link(page, 'Queues'))
    await person.click(link(page, 'bills'))
    await person.click(button(page, 'Pause…'))
    await page.getByRole('dialog').getByText('3 messages wait').waitFor()
    await person.click(inDialog(page, 'Pause'))
    await person.click(button(page, 'Resume…'))
    await person.click(inDialog(page, 'Resume'))
    await button(page, 'Pause…').waitFor()
    await annotate(`pause and resume: ${person.effort()}`)
  })

  it('shows the connected clients, and disconnects one', async ({ annotate }) => {
    await fill('orders', 1)
    mailer.consume('orders', () => new Promise(() => {}), { onError: () => {} })
    const [page, person] = await arrive()
    await person.click(link(page, 'Clients'))
    const row = page.getByRole('row', { name: /mailer\.js 4711 on host-3/ })
    await row.getByText('1 of orders').waitFor()
    await person.click(row.getByRole('button', { name: 'Disconnect…' }))
    await person.click(inDialog(page, 'Disconnect'))
    await page.getByRole('status').getByText('mailer.js').waitFor()
    await annotate(`clients: ${person.effort()}`)
  })

  it('moves, deletes and purges messages', async ({ annotate }) => {
    await fill('parcels', 4)
    await fill('letters', 0)
    const [page, person] = await arrive()
    await person.click(link(page, 'Queues'))
    await person.click(link(page, 'parcels'))
    await person.click(button(page, 'Move messages…'))
    const dialog = page.getByRole('dialog')
    await person.type(dialog.getByLabel('To', { exact: true }), 'letters')
    await dialog.getByText('4 messages go from parcels to letters.').waitFor()
    await person.press('Enter')
    await page.getByText('No message waits').waitFor()
    await annotate(`move messages: ${person.effort()}`)
    const again = new Person(page)
    await again.click(link(page, 'Queues'))
    await again.click(link(page, 'letters'))
    await again.click(button(page, 'Purge…'))
    await dialog.getByText('4 messages of letters are deleted.').waitFor()
    await again.type(dialog.getByLabel(/^This cannot be undone/), 'letters')
    await again.press('Enter')
    await page.getByText('No message waits').waitFor()
    await annotate(`purge: ${again.effort()}`)
  })

  it('turns on debug logging on a node for ten minutes, and shows its log', async ({
    annotate,
  }) => {
    const [page, person] = await arrive()
    await person.click(node(page))
    await person.click(button(page, 'Change the log…'))
    await page.getByRole('dialog').getByText('for 10 minutes').waitFor()
    await person.click(inDialog(page, 'Change the log'))
    await page.getByText(/^The node logs lines from DEBUG on until/).waitFor()
    await annotate(`log: ${person.effort()}`)
    await button(page, 'Undo').click()
    await page.getByText('The node logs lines from CRITICAL on.').waitFor()
  })

  it('issues a token, and revokes it', async ({ annotate }) => {
    const [page, person] = await arrive()
    await person.click(link(page, 'Tokens'))
    await person.type(page.getByLabel('New token for'), 'anna')
    await person.click(button(page, 'Create a token…'))
    await page.getByRole('dialog').getByText('anna gets a token as reader for 30 days.').waitFor()
    await person.click(inDialog(page, 'Create a token'))
    await page.getByText('Copy it now').waitFor()
    await person.click(
      page.getByRole('row', { name: /anna/ }).getByRole('button', { name: 'Revoke…' }),
    )
    await person.click(inDialog(page, 'Revoke'))
    await page.getByRole('cell', { name: /^revoked \d/ }).waitFor()
    await annotate(`token: ${person.effort()}`)
  })

  it('undoes a change', async ({ annotate }) => {
    await fill('stock', 0)
    await said('act', 'queue', 'pause', 'stock', '--yes', '--reason', 'a new consumer')
    const [page, person] = await arrive()
    await person.click(link(page, 'Changes'))
    const row = page.getByRole('row', { name: /\(a new consumer\)/ })
    await person.click(row.getByRole('button', { name: 'Undo…' }))
    await person.click(inDialog(page, 'Resume'))
    await page.getByRole('status').getByText('queue stock was resumed.').waitFor()
    expect(depot.queues?.get('stock')?.isPaused).toBe(false)
    await annotate(`undo a change: ${person.effort()}`)
  })

  it('acknowledges a problem with a note and an expiry', async ({ annotate }) => {
    for (let time = 0; time < 3; time++) await mailer.call('price.of').catch(() => {})
    const [page, person] = await arrive()
    const problem = page.locator('.problem', { hasText: 'price.of' })
    await problem.waitFor()
    await person.click(problem.getByRole('link', { name: 'Evidence' }))
    await person.click(button(page, 'Acknowledge…'))
    await person.type(page.getByLabel('Minutes'), '60')
    await person.type(page.getByRole('textbox', { name: /^Reason/ }), 'ada looks')
    await page.getByRole('dialog').getByText('for 1 h').waitFor()
    await person.press('Enter')
    await problem.getByText(/^Acknowledged by monitoring_token, .* until .*: ada looks$/).waitFor()
    await annotate(`acknowledge: ${person.effort()}`)
  })

  it('silences a node for planned maintenance', async ({ annotate }) => {
    const [page, person] = await arrive()
    await person.click(node(page))
    await person.click(button(page, 'Silence this node…'))
    await person.type(page.getByRole('textbox', { name: /^Reason/ }), 'new disk')
    await page.getByRole('dialog').getByText('for 1 h').waitFor()
    await person.press('Enter')
    await page
      .getByText(/^Silenced until .*: new disk$/)
      .first()
      .waitFor()
    await annotate(`silence: ${person.effort()}`)
  })

  it('shows the settings of a node, reloads them, and reports the differences', async ({
    annotate,
  }) => {
    writeSettings({ fabric_route_tags: ['fast'], cache_region: 'eu' })
    const [page, person] = await arrive()
    await person.click(node(page))
    await person.click(page.locator('summary', { hasText: 'Settings' }))
    await page.getByRole('row', { name: /^gossip_interval 0.25/ }).waitFor()
    await person.click(button(page, 'Read the settings again…'))
    await page.getByRole('dialog').getByText('These need a restart: cache_region').waitFor()
    await person.click(inDialog(page, 'Read the settings again'))
    await page.getByRole('row', { name: /^fabric_route_tags \["fast"\]/ }).waitFor()
    await person.click(link(page, 'What differs between nodes'))
    await page.getByRole('row', { name: /^fabric_route_tags \["fast"\]/ }).waitFor()
    await annotate(`settings: ${person.effort()}`)
  })

  it('can be operated with the keyboard alone', async ({ annotate }) => {
    const [page, person] = await arrive()
    await person.press('n')
    await page.getByRole('heading', { name: 'Nodes' }).waitFor()
    await person.press('j')
    await person.press('Enter')
    await button(page, 'Drain…').waitFor()
    await person.press('Tab')
    await person.press('Enter')
    await person.type(page.getByRole('textbox', { name: /^Reason/ }), 'new disk')
    await page.getByRole('dialog').getByText('depot gets no new work').waitFor()
    await person.press('Enter')
    await page.getByText('Out of service since').waitFor()
    // The focus moves to the button that replaces the one that was pressed.
    await page.getByRole('button', { name: 'Undrain…' }).and(page.locator(':focus')).waitFor()
    await person.press('Enter')
    await page.getByRole('dialog').getByText('depot takes work again').waitFor()
    await person.press('Enter')
    await button(page, 'Drain…').waitFor()
    await annotate(`drain and undrain with keys: ${person.effort()}`)
  })

  it('shows in each dialog a command that does the same', async () => {
    await fill('hints', 2, ['timeout'])
    await fill('notes', 0)
    const { page } = visitor
    const run = async (address: string, names: readonly string[]): Promise<void> => {
      await page.goto(`${desk.url}/ui/${address}`)
      for (const name of names) {
        // The dashboard shows the effect of the previous command without a reload.
        await button(page, `${name}…`).click()
        const dialog = page.getByRole('dialog')
        if (name === 'Move messages') await dialog.getByLabel('To', { exact: true }).fill('notes')
        const command = await dialog.locator('.command code').innerText()
        await page.keyboard.press('Escape')
        const [program, ...words] = command.split(' ')
        expect(program).toBe('mpreg')
        // `mpreg act` asks for confirmation at a terminal, so the test passes `--yes`.
        await said(...words, ...(words[0] === 'act' ? ['--yes'] : []))
      }
    }
    await said('act', 'node', 'silence', 'depot', '--reason', 'new disk', '--yes')
    await run('nodes/depot', ['End the silence', 'Silence this node', 'Change the log'])
    await said('act', 'node', 'restore-log', 'depot', '--yes')
    await run('queues/alpha/hints', ['Pause', 'Resume', 'Send back', 'Move messages'])
    await run('queues/alpha/notes', ['Purge', 'Delete queue'])
    await page.getByRole('heading', { name: 'No queue alpha/notes' }).waitFor()
  })
})
