/** A worker in Chromium runs generated programs with the same effects and results as on Node.js. */
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import type * as mpreg from '../../../src/index.ts'
import { browserBundle } from '../../support/browser-bundle.ts'
import { skipBrowser, startChromium } from '../../support/chromium.ts'
import { sampleOf } from '../../support/sampled.ts'
import { differences, observeOnNode, startNodeForPrograms } from './generated/compare.ts'
import type { observe } from './generated/observe.ts'
import { generateProgram } from './generated/programs.ts'

interface Exposed {
  readonly bundle: Pick<typeof mpreg, 'connect'> & { readonly observe: typeof observe }
}

const SOURCE = `import { connect } from 'mpreg/client'
  import { observe } from './test/core/browser/generated/observe.ts'
  globalThis.bundle = { connect, observe }`

describe.skipIf(skipBrowser)('a worker in a browser', () => {
  const site = createServer()
  let browser: Awaited<ReturnType<typeof startChromium>>

  beforeAll(async () => {
    const { code } = await browserBundle(SOURCE)
    site.on('request', ({ url }, response) => {
      response.setHeader('content-type', url === '/' ? 'text/html' : 'text/javascript')
      response.end(url === '/' ? '<script type="module" src="/bundle.js"></script>' : code)
    })
    await new Promise<void>((resolve) => site.listen(0, '127.0.0.1', resolve))
    browser = await startChromium()
  })

  afterAll(async () => {
    await browser?.close()
    site.close()
  })

  async function open() {
    const node = await startNodeForPrograms()
    const page = await browser.newPage()
    onTestFinished(() => page.close())
    await page.goto(`http://127.0.0.1:${(site.address() as AddressInfo).port}/`)
    return { page, url: node.url }
  }

  it('agrees with Node.js', async () => {
    const programs = sampleOf(Array.from({ length: 200 }, (_, at) => generateProgram(1 + at)))
    const { page, url } = await open()
    const seen = await page.evaluate(async (text) => {
      const { connect, observe } = (globalThis as unknown as Exposed).bundle
      const { programs, ...options } = JSON.parse(text)
      return JSON.stringify(await observe(await connect(options as { url: string }), programs))
    }, JSON.stringify({ url, programs }))
    const expected = await observeOnNode(programs)
    expect(differences(programs, expected, JSON.parse(seen))).toEqual([])
  })

  it('starts the next run from the hook of one that has failed', async () => {
    const { page, url } = await open()
    const result = await page.evaluate(async (url) => {
      const client = await (globalThis as unknown as Exposed).bundle.connect(url)
      const next = Promise.withResolvers<unknown>()
      const onFailed = async ({ id }: { id: string }) => {
        await new Promise((resolve) => setTimeout(resolve))
        const options = { id, signal: 'go', value: 'again' }
        next.resolve((await client.workflows.startOrSignal('chat', false, options)).result())
      }
      const chat = (run: mpreg.RunContext, fails: boolean) =>
        fails ? Promise.reject(new Error('broken')) : run.waitFor('go')
      await client.workflow('chat', chat, { onFailed, onError() {} }).ready
      await client.workflows.start('chat', true, { id: 'ada' })
      return next.promise
    }, url)
    expect(result).toBe('again')
  })
})
