/** Tests the parts of the dashboard through which operators take actions. */
import { expect, it } from 'vitest'
import type { NodeRow, QueueRow } from '../../../src/core/wire/index.ts'
import type { Looking } from './looking.ts'
import type { ModelServer } from './model-server.ts'
import { PATIENCE } from './visitor.ts'

export function testActing(at: Looking): void {
  /**
   * Gives the first queue eight dead letters, two of which have a different error from the rest.
   */
  function fail({ fabric }: ModelServer): void {
    const [queue] = fabric.queues as [QueueRow]
    fabric.queues[0] = { ...queue, name: 'mails', cluster_id: 'alpha', dead_letters: 8, waiting: 3 }
  }

  it('says what will happen, does it, and undoes it', async () => {
    const model = await at.model({ nodes: 5, isTroubled: false })
    const page = await at.window.open(model, 'nodes/alpha-02')
    await page.getByRole('button', { name: 'Drain…' }).click()
    const dialog = page.getByRole('dialog', { name: 'Drain: alpha-02' })
    await dialog.getByText('alpha-02 gets no new work, and ends what it has begun.').waitFor()
    await dialog.getByText('mpreg node drain').waitFor()
    expect(model.actions.taken).toEqual([])
    await dialog.getByLabel('Reason').fill('new disk')
    await page.keyboard.press('Enter')
    await dialog.waitFor({ state: 'detached' })
    await page.getByText('It cannot be stopped yet: 2 calls.').waitFor()
    expect(model.actions.taken).toEqual([{ reason: 'new disk' }])
    await page.getByRole('button', { name: 'Undo' }).click()
    await page.getByRole('button', { name: 'Drain…' }).waitFor()
    await page.getByText('It cannot be stopped yet').waitFor({ state: 'detached' })
  })

  it('silences a kind of problem by keyboard, for a reason that all see, and ends that in the list', async () => {
    const model = await at.model({ nodes: 5 })
    const page = await at.window.open(model, 'problems', 390)
    await page.getByRole('button', { name: 'Silence this kind…' }).first().press('Enter')
    const dialog = page.getByRole('dialog')
    await dialog.getByText(/notify nobody\.$/).waitFor()
    const button = dialog.getByRole('button', { name: 'Silence this kind' })
    expect(await button.isDisabled()).toBe(true)
    await dialog.getByLabel('Minutes').fill('60')
    await dialog.getByLabel('Reason').fill('new disk')
    await expect.poll(() => button.isEnabled(), PATIENCE).toBe(true)
    await page.keyboard.press('Enter')
    await dialog.waitFor({ state: 'detached' })
    expect(model.actions.taken).toEqual([{ minutes: 60, reason: 'new disk' }])
    await page.getByText(/^Silenced until .* by this machine: new disk$/).waitFor()
    await page.getByText(/^1 problem now/).waitFor()
    const list = page.locator('section', { hasText: 'Problems of the kind' })
    await list.getByRole('button', { name: 'End the silence…' }).click()
    await page.getByRole('button', { name: 'End the silence', exact: true }).click()
    await list.waitFor({ state: 'detached' })
    await page.getByText(/^2 problems now/).waitFor()
  })

  it('says why a node is needed, and lets administrators drain it all the same', async () => {
    const model = await at.model({ nodes: 5, isTroubled: false, role: 'admin' })
    const page = await at.window.open(model, 'nodes/alpha-01')
    await page.getByRole('button', { name: 'Drain…' }).click()
    const dialog = page.getByRole('dialog')
    await dialog.getByText('alpha-01: it has the only link to cluster beta').waitFor()
    expect(await dialog.getByRole('button', { name: 'Drain', exact: true }).isDisabled()).toBe(true)
    await dialog.getByRole('checkbox', { name: 'Force this action' }).check()
    await dialog.getByText('alpha-01 gets no new work').waitFor()
    await dialog.getByRole('button', { name: 'Drain', exact: true }).click()
    await dialog.waitFor({ state: 'detached' })
    expect(model.actions.taken).toEqual([{ force: true }])
  })

  it('undoes a listed change, with its reason', async () => {
    const model = await at.model({ nodes: 5, isTroubled: false })
    model.actions.act('/node/ws://10.0.0.11:7400/drain', false, { reason: 'new disk' })
    const page = await at.window.open(model, 'changes')
    const row = page.getByRole('row', { name: /\(new disk\)/ })
    await row.getByRole('button', { name: 'Undo…' }).click()
    const dialog = page.getByRole('dialog', { name: 'Let it work again: alpha-02' })
    await dialog.getByText('alpha-02 takes work again.').waitFor()
    await page.keyboard.press('Enter')
    await dialog.waitFor({ state: 'detached' })
    await page.getByRole('status').getByText('alpha-02 takes work again.').waitFor()
    expect(model.actions.taken).toHaveLength(2)
    await row
      .getByText(/^Undone by ada at/)
      .last()
      .waitFor()
    expect(await row.getByRole('button').count()).toBe(0)
  })

  it('shows the settings of a node, and reads its file again', async () => {
    const model = await at.model({ nodes: 5, isTroubled: false })
    const page = await at.window.open(model, 'nodes/alpha-02')
    await page.locator('summary', { hasText: /^Settings$/ }).click()
    await page.getByRole('cell', { name: '/etc/mpreg/alpha-02.toml, line 9' }).waitFor()
    expect(await page.getByText('gossip_interval').count()).toBe(0)
    await page.getByRole('checkbox', { name: 'Also defaults' }).check()
    await page.getByText('gossip_interval').waitFor()
    await page.getByRole('button', { name: 'Read the settings again…' }).click()
    await page.getByRole('dialog').getByText('alpha-02 takes up log_level.').waitFor()
    await page.keyboard.press('Enter')
    await page.getByRole('dialog').waitFor({ state: 'detached' })
    expect(model.actions.taken).toEqual([{}])
  })

  it('shows that a node restarts, and that it is back', async () => {
    const model = await at.model({ nodes: 5, isTroubled: false })
    const [, node] = model.fabric.nodes as [NodeRow, NodeRow]
    const become = (change: Partial<NodeRow>): void => {
      model.fabric.nodes[1] = { ...node, ...change }
    }
    become({ status: 'drained', reason: 'restarts' })
    const page = await at.window.open(model, 'nodes/alpha-02')
    await page.getByText('It restarts after: 2 calls.').waitFor()
    become({ status: 'unavailable' })
    await page.getByText('It is restarting, and is not back yet.').waitFor()
    become({ started_at: Date.now() / 1000 })
    await page.getByText(/^It was restarted, and is back since/).waitFor()
  })

  it('asks for what an action needs, and moves messages to another queue', async () => {
    const model = await at.model({ nodes: 5, isTroubled: false }, fail)
    const page = await at.window.open(model, 'queues/alpha/mails')
    await page.getByRole('button', { name: 'Move messages…' }).first().click()
    const dialog = page.getByRole('dialog')
    await dialog.getByText('Fill in the fields to see what will happen.').waitFor()
    expect(await dialog.getByRole('textbox').count()).toBe(2)
    await dialog.getByLabel('To', { exact: true }).fill('letters')
    await dialog.getByText('3 messages go to letters.').waitFor()
    await page.keyboard.press('Enter')
    await dialog.waitFor({ state: 'detached' })
    expect(model.actions.taken).toEqual([{ to: 'letters' }])
  })

  it('sends back dead letters that are ticked, those with one error, or all', async () => {
    const model = await at.model({ nodes: 5, isTroubled: false }, fail)
    const page = await at.window.open(model, 'queues/alpha/mails')
    const sendBack = async (summary: string): Promise<void> => {
      await page.getByRole('button', { name: 'Send back…' }).click()
      await page.getByText(summary).waitFor()
      await page.getByRole('button', { name: 'Send back', exact: true }).click()
      await page.getByRole('dialog').waitFor({ state: 'detached' })
    }
    await page.getByRole('checkbox', { name: /^m-2:/ }).check()
    await sendBack('1 messages go back to mails.')
    await page.getByRole('checkbox', { name: /^m-2:/ }).waitFor({ state: 'detached' })
    await page.getByRole('button', { name: 'no such customer 2' }).click()
    await sendBack('2 messages go back to mails.')
    await page.getByRole('button', { name: 'All 5' }).click()
    await sendBack('5 messages go back to mails.')
    await page.getByText('There are none.').waitFor()
    expect(model.actions.taken).toEqual([
      { message_ids: ['m-2'] },
      { error: 'no such customer' },
      {},
    ])
  })

  it('deletes nothing before its name is typed', async () => {
    const model = await at.model({ nodes: 5, isTroubled: false, role: 'admin' }, fail)
    const page = await at.window.open(model, 'queues/alpha/mails')
    await page.getByRole('button', { name: 'Empty…' }).click()
    const dialog = page.getByRole('dialog', { name: 'Empty: mails' })
    await dialog.getByText('3 messages are deleted.').waitFor()
    const button = dialog.getByRole('button', { name: 'Empty' })
    expect(await button.isDisabled()).toBe(true)
    await dialog.getByLabel('Older than seconds').fill('60')
    await dialog.getByLabel('This cannot be undone').fill('mails')
    await button.click()
    await dialog.waitFor({ state: 'detached' })
    expect(model.actions.taken).toEqual([{ older_than_seconds: 60, confirm: 'mails' }])
  })

  it('gives somebody a token, shows it once, and revokes it', async () => {
    const model = await at.model({ nodes: 5, isTroubled: false, role: 'admin' })
    const page = await at.window.open(model, 'tokens')
    await page.getByText('No token has been created yet.').waitFor()
    await page.getByLabel('New token for').fill('anna')
    await page.getByRole('button', { name: 'Create a token…' }).click()
    await page.getByLabel('Role').selectOption('operator')
    await page.getByRole('button', { name: 'Create a token', exact: true }).click()
    await page.getByText('secret-of-anna').waitFor()
    const row = page.getByRole('row', { name: /valid anna operator/ })
    await row.getByRole('button', { name: 'Revoke…' }).click()
    await page.getByRole('button', { name: 'Revoke', exact: true }).click()
    await page.getByRole('cell', { name: /^revoked \d/ }).waitFor()
    expect(await page.getByText('secret-of-anna').count()).toBe(0)
    expect(model.actions.taken).toEqual([{ role: 'operator' }, {}])
  })

  it('leads from a consumer that hangs to its connection, and ends that', async () => {
    const model = await at.model({ nodes: 5, isTroubled: false })
    const page = await at.window.open(model, 'clients?q=mailer')
    await page.getByRole('cell', { name: /^3 of mails, for/ }).waitFor()
    await page.getByRole('button', { name: 'Disconnect…' }).click()
    await page.getByRole('dialog', { name: 'Disconnect: mailer 4711 on host-3' }).waitFor()
    await page.getByLabel('Reason').fill('hangs')
    await page.getByRole('button', { name: 'Disconnect', exact: true }).click()
    await page.getByText('No client matches the filter.').waitFor()
    expect(model.actions.taken).toEqual([{ reason: 'hangs' }])
  })

  it('offers what a system declares in the rows of its tables', async () => {
    const model = await at.model({ nodes: 5, isTroubled: false })
    const page = await at.window.open(model, 'services')
    await page
      .getByRole('row', { name: /web\.shop/ })
      .getByRole('button', { name: 'Withdraw…' })
      .click()
    await page.getByRole('dialog', { name: 'Withdraw: web.shop' }).waitFor()
    await page.getByText(/^withdraw alpha\/web\.shop\.$/).waitFor()
    await page.keyboard.press('Enter')
    await page.getByRole('dialog').waitFor({ state: 'detached' })
    expect(model.actions.taken).toEqual([{}])
  })

  it('offers on its own page what can be done to a cluster, and not in each row about it', async () => {
    const model = await at.model({ nodes: 300 })
    const page = await at.window.open(model, 'nodes?cluster=ml')
    // Once this button appears, the dashboard has loaded the list of available actions.
    await page.getByRole('button', { name: /silence/i }).waitFor()
    await at.window.follow(model, 'clusters')
    await page.getByRole('heading', { name: 'Recovery' }).waitFor()
    expect(await page.getByRole('row').getByRole('button').count()).toBe(0)
  })

  it('shows nobody what he may not do', async () => {
    const model = await at.model({ nodes: 5, isTroubled: false, role: 'reader' }, fail)
    const page = await at.window.open(model, 'queues/alpha/mails')
    await page.getByRole('heading', { name: 'Dead letters, by reason' }).waitFor()
    expect(await page.getByRole('button', { name: /…$/ }).count()).toBe(0)
  })

  it('works on a phone: nothing is cut off, and each button is high enough for a finger', async () => {
    const model = await at.model({ nodes: 5, isTroubled: false, role: 'admin' }, fail)
    const page = await at.window.open(model, 'queues/alpha/mails', 390)
    await page.getByRole('button', { name: 'Empty…' }).click()
    const dialog = page.getByRole('dialog')
    await dialog.getByText('3 messages are deleted.').waitFor()
    expect(
      await dialog.evaluate(
        (one: Record<'scrollWidth' | 'clientWidth', number> & HTMLElement) =>
          one.scrollWidth <= one.clientWidth,
      ),
    ).toBe(true)
    for (const button of await dialog.getByRole('button', { name: /^(Empty|Cancel)$/ }).all())
      expect((await button.boundingBox())?.height).toBeGreaterThanOrEqual(44)
  })
}
