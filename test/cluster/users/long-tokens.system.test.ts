/** Tokens that list many groups come close to the size limits of HTTP headers. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect as connectInBrowser } from '../../../src/client.ts'
import type * as Mpreg from '../../../src/index.ts'
import { connect } from '../../../src/index.ts'
import { startNode } from '../../node/web/web-world.ts'
import { skipBrowser, startChromium } from '../../support/chromium.ts'
import { nginx, startNginx } from '../../support/nginx.ts'
import { startSite } from './users-world.ts'

const tokenOfLength = (length: number): string => 'eyJ.a-b_c'.padEnd(length, 'x')

/** Admits exactly this token. */
const admitting = (expected: string): Mpreg.AttachOptions => ({
  authenticate: ({ token }) => (token === expected ? { id: 'ada', call: ['echo'] } : undefined),
})

describe("a browser's client with a long token", () => {
  it.each([3_999, 4_001, 15_000])('logs in with %i characters of any kind', async (length) => {
    const token = `(ü/+=%41, "a")${tokenOfLength(length - 14)}`
    const { url } = await startSite(admitting(token))
    const client = await connectInBrowser({ url, authToken: () => token })
    expect(await client.call('echo', 1)).toBe(1)
    await client.close()
    await expect(connectInBrowser({ url, authToken: () => `${token}!` })).rejects.toMatchObject({
      status: 401,
    })
  })
})

describe('a token that is too long', () => {
  it('is named as the cause, by a web server and by the port of a node', async () => {
    const authToken = () => tokenOfLength(20_000)
    for (const { url } of [await startSite(), await startNode()]) {
      await expect(connect({ url, authToken })).rejects.toMatchObject({
        status: 431,
        message: expect.stringContaining('20000 characters'),
      })
      await expect(connectInBrowser({ url, authToken })).rejects.toThrow('20000 characters')
    }
  })
})

describe.skipIf(nginx === undefined)('behind nginx with its default buffers', () => {
  async function startBehindNginx(token: string): Promise<string> {
    const { host } = await startSite(admitting(token))
    return startNginx({ '/app': `http://${host}` })
  }

  it('a token beyond its limit is named as the cause', async () => {
    const authToken = tokenOfLength(9_000)
    const url = `ws://${await startBehindNginx(authToken)}/app/mpreg`
    await expect(connect({ url, authToken })).rejects.toThrow('9000 characters')
  })

  it.skipIf(skipBrowser)('Chromium logs in with a token of 8,000 characters', async () => {
    const { rolldown } = await import('rolldown')
    const bundle = await rolldown({ input: `${import.meta.dirname}/../../../src/lite.ts` })
    const [{ code }] = (await bundle.generate({ format: 'iife', name: 'mpreg' })).output
    const token = tokenOfLength(8_000)
    const address = await startBehindNginx(token)
    const browser = await startChromium()
    onTestFinished(() => browser.close())
    const page = await browser.newPage()
    await page.goto(`http://${address}/app/`)
    await page.addScriptTag({ content: code })
    const outcomeWith = (given: string) =>
      page.evaluate(`mpreg.connect({ url: 'ws://${address}/app/mpreg', authToken: () => '${given}' })
        .then((client) => client.call('echo', 'admitted'), (error) => error.status)`)
    expect([await outcomeWith(token), await outcomeWith(`${token}!`)]).toEqual(['admitted', 401])
  })
})
