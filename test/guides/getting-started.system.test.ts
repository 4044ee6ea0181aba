/** Follows docs/build/getting-started.md through a crash, to a second service and a browser. */
import { afterAll, describe, expect, it } from 'vitest'
import { skipBrowser, startChromium } from '../support/chromium.ts'
import { PageProject } from './page-project.ts'

const VITE_PORT = 5173
const PATIENCE = { timeout: 60_000 }
const project = await PageProject.open('docs/build/getting-started.md', [7400, VITE_PORT])
const command = (words: string) => project.shell(project.block('sh', words).replace('npx ', ''))
const showRun = () => command('workflow show')

async function startShop() {
  const shop = project.start('node', 'shop.mts')
  await expect.poll(() => shop.stderr, PATIENCE).toContain('development is on')
  return shop
}

afterAll(() => project.close())

describe('the shop of the first guide', () => {
  it('finishes an order after a crash, and charges only once', async () => {
    const killed = await startShop()
    await command('workflow start')
    await expect.poll(showRun, PATIENCE).toContain('pack')
    killed.process.kill('SIGKILL')
    await killed.finished

    const restarted = await startShop()

    await expect.poll(showRun, PATIENCE).toContain('sold for 75 cents')
    expect((killed.stdout + restarted.stdout).match(/charging for the fig/g)).toHaveLength(1)
  })

  it('serves the buyer', async () => {
    expect(await project.run('node', 'buyer.mts')).toBe('100\nsold for 100 cents\n')
  })

  it.skipIf(skipBrowser)('shows earlier sales in a browser, and then a new one', async () => {
    const port = `${project.port(VITE_PORT)}`
    const vite = project.start('../node_modules/.bin/vite', '--host', '127.0.0.1', '--port', port)
    await vite.printed(/ready in/)
    await using browser = await startChromium()
    const page = await browser.newPage()
    await page.goto(`http://127.0.0.1:${port}/`)
    const earlier = 'fig for 75 cents. pear for 100 cents.'
    await expect.poll(() => page.innerText('body')).toBe(earlier)

    await project.run('node', 'buyer.mts')

    await expect.poll(() => page.innerText('body')).toBe(`${earlier} pear for 100 cents.`)
  })
})
