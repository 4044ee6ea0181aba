/** Tests what the dashboard downloads, and what happens if a later download fails. */
import { expect, it, onTestFinished } from 'vitest'
import type { Looking } from './looking.ts'
import { downloadedBytes, enter, FIRST_LOAD_BYTES_MAX, type Visitor } from './visitor.ts'

const OTHER_PAGES = '**/assets/other-pages-*.js'

export function testLoading(at: Looking): void {
  async function newVisitor(): Promise<Visitor> {
    const visitor = await enter(at.browser)
    onTestFinished(() => visitor.leave())
    return visitor
  }

  it('shows the overview with its charts from less than 80 kB', async () => {
    const { page } = await newVisitor()
    // On a slow machine, the download in the background could begin before the measurement.
    await page.route(OTHER_PAGES, () => {})
    await page.goto(at.large.url)
    await page.locator('.members .squares').first().waitFor()
    await page.locator('.uplot canvas').first().waitFor()
    const bytes = await downloadedBytes(page)
    expect(bytes).toBeGreaterThan(0)
    expect(bytes).toBeLessThan(FIRST_LOAD_BYTES_MAX)
  })

  it('fetches the other pages in the background, and shows them when the node is gone', async () => {
    const { page } = await newVisitor()
    const fetched = page.waitForResponse(OTHER_PAGES)
    await page.goto(at.large.url)
    await (await fetched).finished()
    await page.context().setOffline(true)
    await page.getByRole('link', { name: 'Nodes' }).first().click()
    await page.getByRole('heading', { level: 1, name: 'Nodes' }).waitFor()
  })

  it('offers a reload if an upgrade has replaced the files of pages and charts', async () => {
    const { page } = await newVisitor()
    const errors: Error[] = []
    page.on('pageerror', (error) => errors.push(error))
    await page.route(/other-pages-|plot-canvas-/, (route) => route.fulfill({ status: 404 }))
    await page.goto(at.large.url)
    await page.getByText('This chart could not be loaded').first().waitFor()
    await page.getByRole('link', { name: 'Nodes' }).first().click()
    await page.getByText('This page could not be loaded').waitFor()
    await page.unrouteAll()
    await page.getByRole('button', { name: 'Reload the dashboard' }).click()
    await page.getByRole('heading', { level: 1, name: 'Nodes' }).waitFor()
    expect(errors).toEqual([])
  })
}
