/** Tests the dashboard in a real browser, behind an nginx that removes a prefix. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { skipBrowser, startChromium } from '../../support/chromium.ts'
import { nginx, startNginx } from '../../support/nginx.ts'
import { connected, listen, pagesServer, startNode } from './web-world.ts'

describe.skipIf(skipBrowser || nginx === undefined)('behind nginx with a prefix', () => {
  it('clients connect, and both dashboards sign in and request nothing outside the prefix', async () => {
    const node = await startNode({
      name: 'oak',
      monitoringEnabled: true,
      monitoringPort: 0,
      monitoringToken: 'of-admins',
    })
    node.register('one', () => 1)
    const server = pagesServer()
    node.attach(server, { dashboard: '/admin' })
    const address = await startNginx({
      '/shop': `http://${await listen(server)}`,
      '/ops': `${node.monitoringUrl}`,
    })
    const browser = await startChromium()
    onTestFinished(() => browser.close())

    expect(await (await connected(`ws://${address}/shop/mpreg`)).call('one')).toBe(1)
    for (const root of [`http://${address}/shop/admin`, `http://${address}/ops`]) {
      const page = await browser.newPage()
      page.setDefaultTimeout(120_000)
      const asked: string[] = []
      page.on('request', (request) => asked.push(request.url()))
      await page.goto(`${root}/ui`)
      await page.getByLabel('Token').fill('of-admins')
      await page.getByRole('button', { name: 'Open' }).click()
      await page.getByRole('link', { name: 'Nodes' }).first().click()
      await page.reload()
      await page.getByRole('link', { name: 'oak' }).first().waitFor()
      expect(asked.filter((url) => !url.startsWith(root))).toEqual([])
    }
  })
})
