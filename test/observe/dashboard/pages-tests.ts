/**
 * Tests the pages of the dashboard against a model of a fabric, for conditions that a real node
 * cannot produce on demand.
 */
import { expect, it } from 'vitest'
import type { FunctionRow, NodeRow, Problem, QueueRow } from '../../../src/core/wire/index.ts'
import { breakIt, type Looking } from './looking.ts'
import { paleTexts } from './pale-texts.mjs'
import { PATIENCE } from './visitor.ts'

export function testPages(at: Looking): void {
  it('keeps filters, order and range in the address, and restores them and the place on the page', async () => {
    const page = await at.window.open(at.large, 'nodes')
    const names = () => page.locator('.long tbody td:first-child > a').allInnerTexts()
    await page.getByRole('searchbox').fill('web')
    await page.getByRole('link', { name: 'Cluster', exact: true }).click()
    await page.getByRole('link', { name: '24 h' }).click()
    expect(new URL(page.url()).search).toBe('?q=web&sort=cluster&range=24h')
    const address = page.url()
    const shown = await names()

    await page.evaluate('scrollTo(0, 900)')
    await expect.poll(() => page.evaluate('history.state?.y'), PATIENCE).toBe(900)
    await page.getByRole('link', { name: /^Queues/ }).click()
    await page.getByRole('heading', { name: 'Queues' }).waitFor()
    expect(page.url()).toContain('range=24h')
    await page.goBack()
    await page.getByRole('heading', { name: 'Nodes' }).waitFor()
    await expect.poll(() => page.evaluate('scrollY'), PATIENCE).toBe(900)
    expect(await page.getByRole('searchbox').inputValue()).toBe('web')
    await page.goForward()
    await page.getByRole('heading', { name: 'Queues' }).waitFor()

    await page.evaluate('localStorage.clear(), sessionStorage.clear()')
    await page.goto(address)
    await expect.poll(names, PATIENCE).toEqual(shown)
  })

  it('shows the rows of a long list one below the other, wherever it is scrolled to', async () => {
    const page = await at.window.show(at.large, 'nodes', 'Nodes')
    const rows = page.locator('.long tbody tr')
    const steps = async (): Promise<number[]> => {
      const tops = await page.evaluate<number[]>(
        "[...document.querySelectorAll('.long tbody tr')].map((row) => row.getBoundingClientRect().top)",
      )
      return [...new Set(tops.slice(1).map((top, i) => top - (tops[i] as number)))]
    }
    await rows.first().waitFor()
    expect(await steps()).toEqual([28])
    await page.evaluate('scrollTo(0, 4_000)')
    await expect
      .poll(() => rows.first().getAttribute('aria-rowindex').then(Number), PATIENCE)
      .toBeGreaterThan(100)
    expect(await steps()).toEqual([28])
  })

  it('can be used with keys only', async () => {
    const model = await at.model({ nodes: 300 })
    const page = await at.window.open(model)
    await page.keyboard.press('Tab')
    expect(await page.evaluate('document.activeElement.textContent.trim()')).toBe('To the content')
    await page.keyboard.press('n')
    await page.getByRole('heading', { name: 'Nodes' }).waitFor()
    await page.keyboard.press('j')
    await page.keyboard.press('j')
    // In the link's accessible name, the status mark and the node name are separate words.
    const focused = page.locator('a:focus')
    const row = page.getByRole('link', { name: 'degraded us-media-11', exact: true })
    expect(await focused.getAttribute('href')).toBe(await row.getAttribute('href'))
    await page.keyboard.press('Enter')
    await page.getByRole('heading', { name: 'us-media-11' }).waitFor()
    await page.locator('main:focus').waitFor()
    await page.goBack()
    await focused.getByText('us-media-11').waitFor()
    await page.keyboard.press('/')
    await page.getByRole('dialog').waitFor()
    await page.keyboard.type('invo')
    await page.getByRole('dialog').getByText('invoices', { exact: true }).waitFor()
    expect(await page.evaluate(`(${paleTexts})()`)).toEqual([])
    const field = page.getByRole('combobox', { name: 'Search' })
    const hits = await page.getByRole('option').allInnerTexts()
    const queue = hits.findIndex((hit) => hit.startsWith('queue'))
    for (let i = 0; i < queue; i++) await page.keyboard.press('ArrowDown')
    // The focus stays in the search field, whose `aria-activedescendant` identifies the selected
    // result.
    const picked = page.locator(`#${await field.getAttribute('aria-activedescendant')}`)
    expect(await picked.getAttribute('aria-selected')).toBe('true')
    expect(await picked.innerText()).toContain('invoices')
    await page.keyboard.press('Enter')
    await page.getByRole('heading', { name: 'invoices' }).waitFor()
    await page.keyboard.press('t')
    expect(await page.evaluate('document.documentElement.dataset.theme')).toBe('dark')
    await page.keyboard.press('w')
    await page
      .getByRole('navigation', { name: 'Pages', exact: true })
      .waitFor({ state: 'detached' })
    await page.getByRole('heading', { name: /^Not healthy since/ }).waitFor()
    await page.keyboard.press('Escape')
    await page.getByRole('navigation', { name: 'Pages', exact: true }).waitFor()
  })

  it('shows names as text, whatever stands in them', async () => {
    const markup = '<img src=x onerror=alert(1)>'
    const reversed = 'safe\u202eexe.\u0007bat'
    const other = await at.model({ nodes: 5 }, ({ fabric }) => {
      const [node] = fabric.nodes as [NodeRow]
      fabric.nodes[0] = {
        ...node,
        name: reversed,
        cluster_id: markup,
        reason: markup,
        status: 'degraded',
      }
      const [call] = fabric.functions as [FunctionRow]
      fabric.functions[0] = { ...call, name: markup, doc: markup, clusters: [markup] }
      const [problem] = fabric.problems as [Problem]
      const subjects = [{ kind: 'function' as const, id: markup, text: markup }]
      fabric.problems[0] = {
        ...problem,
        summary: `${reversed} asks for ${markup}.`,
        subjects,
        evidence: [markup],
        command: markup,
        machine: markup,
      }
    })
    const page = await at.window.open(other, '')
    const { complaints } = at.window
    for (const address of [
      '',
      'problems',
      'nodes',
      'clusters',
      'functions',
      `functions/${encodeURIComponent(markup)}`,
      'nodes/none',
      'changes',
    ]) {
      await at.window.follow(other, address)
      await page.locator('h1').waitFor()
      await expect.poll(() => page.getByText(/Asking the node/).count(), PATIENCE).toBe(0)
      expect(await page.locator('img, script:not([src])').count(), address).toBe(0)
      const text = await page.locator('body').innerText()
      expect(text.includes('\u202e') || text.includes('\u0007'), address).toBe(false)
    }
    await at.window.follow(other, '')
    await page.locator('.what', { hasText: 'safe\\u202eexe.\\u0007bat asks for' }).waitFor()
    await page.getByRole('link', { name: markup }).first().waitFor()
    expect(complaints).toEqual([])
  })

  it('shows readers what they may read, and lets operators acknowledge', async () => {
    const other = await at.model({ nodes: 5, role: 'reader' })
    const reading = await at.window.open(other, 'problems')
    await reading.getByText(/^Read-only: with/).waitFor()
    expect(await reading.getByRole('button', { name: 'Acknowledge…' }).count()).toBe(0)
    expect(await reading.getByRole('link', { name: 'Changes' }).count()).toBe(0)

    const page = await at.window.open(await at.model({ nodes: 5 }), 'problems')
    await page.getByRole('button', { name: 'Acknowledge…' }).first().click()
    await page.getByRole('button', { name: 'Acknowledge', exact: true }).click()
    await page.getByText(/^Acknowledged by this machine/).waitFor()
  })

  it('lists who changed what, with attempts that were refused, and finds a person', async () => {
    const page = await at.window.show(at.large, 'changes', 'Changes')
    await page.getByRole('link', { name: 'By people' }).click()
    const rows = page.locator('tbody tr')
    await rows.filter({ hasText: 'Refused' }).filter({ hasText: 'monitoring_read_token' }).waitFor()
    await page.getByPlaceholder('Text, cluster, person').fill('admin')
    await rows.filter({ hasText: 'Refused' }).waitFor({ state: 'detached' })
    expect(await rows.count()).toBe(1)
  })

  it('shows equal calls as one line with a count, or each of them', async () => {
    const page = await at.window.show(at.large, 'calls', 'Calls')
    const refused = page.getByRole('row', { name: /shop\.price .*refused 8 / })
    await refused.waitFor()
    expect(await refused.count()).toBe(1)
    await page.getByRole('link', { name: 'Each call' }).click()
    await expect.poll(() => page.getByRole('row', { name: /refused 1 / }).count(), PATIENCE).toBe(8)
  })

  it('keeps what a node that is gone reported last, and what others saw of its end', async () => {
    const page = await at.window.show(at.large, 'nodes/eu-pay-03', 'eu-pay-03')
    await page.getByText('Memory, last').waitFor()
    await page.getByText('1,900 MB').waitFor()
    const seen = page.locator('section', { hasText: 'What was seen' }).getByRole('row')
    expect(await seen.allInnerTexts()).toEqual([
      expect.stringContaining('found dead'),
      expect.stringContaining('the link broke without a word'),
    ])
  })

  it('marks consumers that acknowledge nothing, lists what is held or blocked, and says why a queue out of reach has no charts', async () => {
    const since = Date.now() / 1000 - 600
    const other = await at.model({ nodes: 5, isTroubled: false }, ({ fabric }) => {
      const [queue] = fabric.queues as [QueueRow]
      fabric.queues.splice(
        0,
        fabric.queues.length,
        { ...queue, name: 'mails', status: 'degraded', summary: 'every message fails', since },
        { ...queue, name: 'away', status: 'unavailable', summary: 'its node is gone', since },
      )
    })
    const { cluster_id: cluster, nodes } = other.fabric.queues[0] as QueueRow
    const page = await at.window.open(other, `queues/${cluster}/mails`)
    await page.getByRole('img', { name: 'acknowledges nothing' }).first().waitFor()
    expect(await page.getByRole('img', { name: 'here' }).count()).toBe(0)
    await page.getByRole('row', { name: /^acme max_in_flight_per_key.* 12$/ }).waitFor()
    await page.getByRole('row', { name: /^digest report of away and 2 more$/ }).waitFor()
    await at.window.follow(other, `queues/${cluster}/away`)
    const reason = page.getByText(/charts of a queue are kept by its node, which does not answer/)
    const holder = other.fabric.nodes.find(({ node_id: id }) => id === nodes[0])?.name ?? ''
    await reason.getByRole('link', { name: holder }).waitFor()
    expect(await page.getByRole('button', { name: 'Move messages…' }).count()).toBe(0)
  })

  it('asks for a time that was dragged over a chart, and "back" undoes it', async () => {
    const page = await at.window.show(at.large, '', /^Not healthy since/)
    const plot = page.locator('.plot').first()
    const box = await plot.boundingBox()
    if (box === null) throw new Error('the chart is not there')
    await page.mouse.move(box.x + 60, box.y + 30)
    await page.mouse.down()
    await page.mouse.move(box.x + 140, box.y + 30, { steps: 4 })
    await page.mouse.up()
    await page.waitForURL(/since=\d+&until=\d+/)
    // The heading includes the day if the time falls on the previous day.
    await page
      .getByRole('heading', { level: 2, name: / to (?:[A-Z][a-z]{2} )?\d\d:\d\d$/ })
      .waitFor()
    await page.goBack()
    await page.getByRole('heading', { level: 2, name: 'Last 3 hours' }).waitFor()
  })

  it('says whether the cache helps, where it does not and why, and which nodes have an entry', async () => {
    const other = await at.model({ nodes: 5, isTroubled: false })
    const page = await at.window.open(other, 'cache')
    await page.getByText(/^\d+ % of reads hit in the last minute on 2 nodes\./).waitFor()
    expect(await page.locator('tbody tr').first().innerText()).toContain('alpha-02')
    breakIt(other, 'The cache of alpha-02 is too small.', 'cache_evicts_unread')
    await page.locator('.what', { hasText: 'alpha-02 is too small' }).waitFor()
    await page.getByLabel('Key').fill('quotes:eurusd')
    await page.keyboard.press('Enter')
    await page.getByRole('status').getByText('alpha-01 has it, written 12 s ago').waitFor()
    expect(new URL(page.url()).searchParams.get('key')).toBe('quotes:eurusd')

    const without = await at.model({ nodes: 5 }, ({ fabric }) => fabric.caches.splice(0))
    await at.window.open(without, 'cache')
    await page.getByText('No node has a cache: start one with --enable-cache.').waitFor()
  })

  it('draws what systems declare: their tables, their problems, and why something in them is as it is', async () => {
    const other = await at.model({ nodes: 5, isTroubled: false }, ({ fabric }) => {
      fabric.systems.forEach((system, at) => {
        if (system.path === 'proposals') fabric.systems[at] = { ...system, in_use: false }
      })
    })
    const page = await at.window.open(other, '')
    await page.getByRole('link', { name: 'Services' }).click()
    await page
      .getByRole('row', { name: /search\.shop .*left out: port 8080 does not answer/ })
      .waitFor()
    // Rows that need attention come first.
    expect(await page.locator('tbody tr').first().innerText()).toContain('search.shop')
    breakIt(other, 'Service search.shop is not announced.', 'service_unhealthy')
    await page.locator('.what', { hasText: 'search.shop is not announced' }).waitFor()
    await page.getByRole('link', { name: /^Services .*1$/ }).waitFor()
    await page.getByRole('searchbox').fill('market')
    await page.getByRole('row', { name: /search\.shop/ }).waitFor({ state: 'detached' })
    await page.getByRole('link', { name: 'feed.market' }).click()
    await page.getByRole('status').getByText('feed.market cannot be reached from').waitFor()
    await page.getByRole('cell', { name: 'dials again in 12 s' }).waitFor()
    expect(new URL(page.url()).searchParams.get('service')).toBe('feed.market')

    // A system that no node runs is absent from the menu, and its page explains how to enable it.
    expect(await page.getByRole('link', { name: 'Proposals' }).count()).toBe(0)
    await page.goto(`${other.url}proposals`)
    await page.getByText('No node has this: set enable_proposals').waitFor()
  })

  it('says of a member of a group whose node is gone that it is', async () => {
    const other = await at.model({ nodes: 5 }, ({ fabric }) => {
      const [, , node] = fabric.nodes as [NodeRow, NodeRow, NodeRow]
      fabric.nodes[2] = { ...node, status: 'unavailable', reason: 'gone' }
    })
    const page = await at.window.open(other, 'coordination')
    await page.getByRole('row', { name: /^gone .* its node is gone/ }).waitFor()
  })

  it('finds the rows of every table that a system declares, troubled ones first', async () => {
    const page = await at.window.show(at.large, '', /^Not healthy since/)
    const finding = async (text: string, hit: RegExp): Promise<void> => {
      await page.keyboard.press('/')
      await page.keyboard.type(text)
      await page.getByRole('option', { name: hit }).click()
    }
    await finding('nightly', /^lock nightly/)
    await page.getByRole('heading', { level: 1, name: 'Coordination' }).waitFor()
    await page.getByRole('row', { name: /nightly clean-up/ }).waitFor()
    await page.getByRole('status').getByText('nightly cannot be reached from').waitFor()
    await finding('oslo', /^vote New hub in Oslo ended, but not counted/)
    await page.getByRole('heading', { level: 1, name: 'Ledger' }).waitFor()
    expect(await page.getByRole('searchbox').inputValue()).toBe('New hub in Oslo')
    await finding('bergen', /^cluster bergen/)
    await page.getByRole('heading', { level: 1, name: 'Clusters' }).waitFor()
    expect(await page.getByRole('searchbox').inputValue()).toBe('bergen')
  })
}
