/**
 * Tests every page of the dashboard on a wide screen, a small screen and a phone, in both the light
 * and the dark theme.
 */
import { expect, it } from 'vitest'
import type { Looking } from './looking.ts'
import { paleTexts } from './pale-texts.mjs'
import { smallTargets } from './small-targets.mjs'
import { PATIENCE, unnamed } from './visitor.ts'

const ADDRESSES: Readonly<Record<string, string>> = {
  '': 'Not healthy since',
  problems: 'Problems',
  'problems?state=over': 'Problems',
  nodes: 'Nodes',
  'nodes?region=eu&group=cluster': 'Nodes of region eu',
  'nodes/eu-pay-03': 'eu-pay-03',
  clusters: 'Clusters',
  'clusters?from=ap-stock&to=ml': 'Clusters',
  running: 'Running now',
  routes: 'Routes',
  dependencies: 'Dependencies',
  functions: 'Functions',
  'functions/shop.price?version=%3E%3D2': 'shop.price',
  topics: 'Topics',
  clients: 'Clients',
  queues: 'Queues',
  workflows: 'Workflows',
  'queues/eu-pay/invoices': 'invoices',
  cache: 'Cache',
  services: 'Services',
  'services?service=feed.market': 'Services',
  sources: 'Sources',
  proposals: 'Proposals',
  coordination: 'Coordination',
  ledger: 'Ledger',
  'cache?key=quotes%3Aeurusd': 'Cache',
  calls: 'Calls',
  'calls/req-91d1ed0f': 'image.resize',
  changes: 'Changes',
  settings: 'Settings',
  'settings/nodes': 'Settings of the nodes',
  'nodes/eu-pay-99': 'No node eu-pay-99',
}

/** A browser script that returns the low-contrast text in the light and the dark theme. */
const paleInBoth = `(() => {
  const { dataset } = document.documentElement
  const pale = ['light', 'dark'].flatMap((theme) => {
    dataset.theme = theme
    return (${paleTexts})().map((text) => theme + ', ' + text)
  })
  dataset.theme = 'light'
  return pale
})()`

/**
 * A browser script that returns the column headings that are cut off because their column is too
 * narrow.
 */
const cutHeadings =
  "[...document.querySelectorAll('main th')].filter((one) => one.scrollWidth > one.clientWidth + 1).map((one) => one.textContent)"

export function testScreens(at: Looking): void {
  it('shows each address, and nothing is cut off, pale, too small to tap or without a name', async () => {
    const page = await at.window.open(at.large)
    const cut: string[] = []
    for (const [address, title] of Object.entries(ADDRESSES)) {
      await at.window.follow(at.large, address)
      await page.getByRole('heading', { level: 1, name: title }).waitFor()
      await expect.poll(() => page.getByText(/Asking the node/).count(), PATIENCE).toBe(0)
      expect(await unnamed(page), address).toEqual([])
      expect(await page.evaluate(paleInBoth), address).toEqual([])
      for (const width of [1440, 1024, 390]) {
        if (width !== 1440) await page.setViewportSize({ width, height: 844 })
        const excess = await page.evaluate<number>(
          'document.documentElement.scrollWidth - innerWidth',
        )
        expect(excess, `${address} at ${width} px`).toBeLessThanOrEqual(0)
        for (const heading of await page.evaluate<string[]>(cutHeadings))
          cut.push(`${heading} of ${address} at ${width} px`)
      }
      // Poll, because tables are rendered again for a narrow screen.
      await expect
        .poll(() => page.evaluate(`(${smallTargets})()`), { ...PATIENCE, message: address })
        .toEqual([])
      await page.setViewportSize({ width: 1440, height: 900 })
    }
    expect(cut).toEqual([])
    await page.emulateMedia({ colorScheme: 'dark' })
    await page.locator('html[data-theme=dark]').waitFor()
    await page.emulateMedia({ colorScheme: 'light' })
    expect(at.window.complaints).toEqual([])
  })

  it('shows all of the overview on a big screen, however wide that is', async () => {
    const model = await at.model({ nodes: 5 })
    const page = await at.window.open(model, '?wall=1')
    await page.getByRole('row').first().waitFor()
    for (const width of [1024, 1440, 1720, 1920]) {
      await page.setViewportSize({ width, height: 1080 })
      const excess = await page.evaluate('document.documentElement.scrollWidth - innerWidth')
      expect(excess, `${width} px`).toBeLessThanOrEqual(0)
    }
  })

  it('names the nodes of a cluster wherever they have room, in place of squares', async () => {
    const small = await at.model({ nodes: 30 })
    const page = await at.window.open(small)
    await page.getByRole('link', { name: 'eu-web-03' }).waitFor()
    expect(await page.locator('.squares').count()).toBe(0)
    await page.setViewportSize({ width: 390, height: 844 })
    await page.locator('.squares').first().waitFor()
  })

  it('keeps the columns that tell why on a small screen', async () => {
    const page = await at.window.show(at.large, 'queues', 'Queues', 1024)
    const shown = async () => {
      await page.getByRole('columnheader').first().waitFor()
      return page.getByRole('columnheader').allInnerTexts()
    }
    expect(await shown()).toEqual(expect.arrayContaining(['Consumers', 'In flight', 'Oldest']))
    await at.window.follow(at.large, 'nodes')
    await page.getByRole('heading', { name: 'Nodes' }).waitFor()
    expect(await shown()).toEqual(
      expect.arrayContaining(['Release', 'Loop ms', 'CPU %', 'MB', 'Failed %']),
    )
  })

  it('says what happens in a queue on a small laptop, too', async () => {
    const page = await at.window.show(at.large, 'queues', 'Queues', 1280)
    const state = page
      .getByRole('row', { name: /invoices/ })
      .getByRole('cell', { name: /consumer/i })
    expect((await state.boundingBox())?.width).toBeGreaterThan(180)
  })

  it('has all pages on a phone, too', async () => {
    const page = await at.window.show(at.large, '', /^Not healthy since/, 390)
    await page.getByRole('button', { name: 'More' }).click()
    await page.getByRole('link', { name: '24 h' }).click()
    await page.waitForURL(/range=24h/)
    await page.getByRole('button', { name: 'More' }).click()
    await page.getByRole('button', { name: 'Pause' }).click()
    await page.getByRole('button', { name: 'Go on' }).click()
    await page.getByRole('link', { name: 'Functions' }).click()
    await page.getByRole('heading', { name: 'Functions' }).waitFor()
    expect(await page.getByRole('button', { name: 'More' }).getAttribute('aria-expanded')).toBe(
      'false',
    )
  })
}
