/**
 * Follows the README to the first job, the first typed call and the first live update in a browser.
 */
import { afterAll, describe, expect, it } from 'vitest'
import { skipBrowser, startChromium } from '../support/chromium.ts'
import { PageProject } from './page-project.ts'

const VITE_PORT = 5173
const project = await PageProject.open('README.md', [7400, VITE_PORT])
const shop = project.start('node', 'shop.mts')

afterAll(() => project.close())

describe('the README samples', () => {
  it('run a job, and print nothing else', async () => {
    await shop.printed(/cents\n/)
    expect(shop.stdout).toBe('fig for 75 cents\n')
  })

  it.skipIf(skipBrowser)("show the job in a browser, and then the buyer's order", async () => {
    const port = `${project.port(VITE_PORT)}`
    const vite = project.start('../node_modules/.bin/vite', '--host', '127.0.0.1', '--port', port)
    await vite.printed(/ready in/)
    await using browser = await startChromium()
    const page = await browser.newPage()
    await page.goto(`http://127.0.0.1:${port}/`)
    await expect.poll(() => page.innerText('body')).toBe('fig for 75 cents.')

    expect(await project.run('node', 'buyer.mts')).toBe('100\n')

    await expect.poll(() => page.innerText('body')).toBe('fig for 75 cents. pear for 100 cents.')
  })
})
