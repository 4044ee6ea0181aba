import path from 'node:path'
import type { Browser, Page } from 'playwright-core'
import { afterAll, describe, expect, it } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { connect } from '../../src/client-node.ts'
import { skipBrowser, startChromium } from '../support/chromium.ts'
import { endLeftovers, startProgram } from '../support/run-mpreg.ts'

const PATIENCE = { timeout: 300_000 }

afterAll(() => endLeftovers())

async function startChat(port = '0') {
  const server = startProgram(path.join(root, 'examples', 'chat', 'server.ts'), [port])
  const [url = ''] = await server.printed(/^http:\S+$/m)
  return { server, url }
}

async function join(browser: Browser, url: string, name: string): Promise<Page> {
  const page = await browser.newPage()
  page.setDefaultTimeout(PATIENCE.timeout)
  await page.goto(url)
  await page.getByLabel('Your name').fill(name)
  await page.getByRole('button', { name: 'Join' }).click()
  await page.getByLabel('Message').waitFor()
  return page
}

const listOn = (page: Page, id: 'members' | 'log') =>
  expect.poll(() => page.locator(`#${id} li`).allTextContents(), PATIENCE)

describe('the chat example', () => {
  it.skipIf(skipBrowser)(
    'shows members and messages in a browser, also after a restart',
    async () => {
      const { server, url } = await startChat()
      await using browser = await startChromium()
      const eva = await join(browser, url, 'eva')
      const max = await join(browser, url, '<b>max</b>')
      await listOn(max, 'members').toEqual(['eva', '<b>max</b>'])

      await max.getByLabel('Message').fill('hello')
      await max.getByRole('button', { name: 'Send' }).click()
      await listOn(max, 'log').toContain('<b>max</b>: hello')
      await max.close()
      await listOn(eva, 'log').toEqual([
        'eva joins',
        '<b>max</b> joins',
        '<b>max</b>: hello',
        '<b>max</b> leaves',
      ])

      server.process.kill('SIGTERM')
      expect(await server.finished).toMatchObject({ code: 0, stderr: '' })
      await startChat(new URL(url).port)
      const ida = await join(browser, url, 'ida')
      for (const page of [eva, ida])
        await listOn(page, 'members').toEqual(expect.arrayContaining(['eva', 'ida']))
    },
  )

  it('restricts its browser token to the chat rooms', async () => {
    const { url } = await startChat()
    await using page = await connect({ url: `ws${url.slice(4)}mpreg`, authToken: 'public' })

    expect(await page.presence('chat.lobby')).toEqual([])
    await expect(page.presence('staff')).rejects.toThrow(/may not subscribe/)
    await expect(page.call('list_peers')).rejects.toMatchObject({ code: 'forbidden' })
  })
})
