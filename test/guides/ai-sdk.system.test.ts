/**
 * Runs the files of docs/build/ai-sdk.md, with a real provider package and `useChat` in Chromium.
 */
import { writeFileSync } from 'node:fs'
import path from 'node:path'
import { rolldown } from 'rolldown'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createNode } from '../../src/index.ts'
import { QUIET } from '../integrations/ai/chat-site.ts'
import { NEVER, startProvider } from '../integrations/ai/mock-provider.ts'
import { skipBrowser, startChromium } from '../support/chromium.ts'
import { serve } from '../support/http-server.ts'
import { TcpProxy } from '../support/tcp-proxy.ts'
import { PageProject } from './page-project.ts'

const DEFAULT_PROVIDER = "import { anthropic } from '@ai-sdk/anthropic'"
const ENTRY = `
import { connect } from 'mpreg/client'
import { StrictMode } from 'react'
import { createRoot } from 'react-dom/client'
import { ChatPage } from './chat.tsx'
const client = await connect({ url: 'ws://' + location.host + '/mpreg', authToken: 'ada' })
createRoot(document.querySelector('main')).render(<StrictMode><ChatPage client={client} id="first" /></StrictMode>)
`

/** Returns the URL of the guide's page. */
async function serveGuide(providerUrl: string): Promise<string> {
  const project = await PageProject.open('docs/build/ai-sdk.md', [])
  const folder = process.cwd()
  process.chdir(project.folder)
  onTestFinished(async () => {
    process.chdir(folder)
    await project.close()
  })
  const input = path.join(project.folder, 'entry.jsx')
  writeFileSync(input, ENTRY)
  await using bundle = await rolldown({ input, platform: 'browser', logLevel: 'silent' })
  const [{ code, imports, moduleIds }] = (await bundle.generate()).output
  expect([
    ...imports,
    ...moduleIds.filter((id) => /src.(?:integrations.ai|node.(?!client)\w+)[\\/]/.test(id)),
  ]).toEqual([])
  const { server, url } = await serve(({ url }, response) =>
    url === '/app.js'
      ? response.setHeader('content-type', 'text/javascript; charset=utf-8').end(code)
      : response.end('<!doctype html><main></main><script type="module" src="/app.js"></script>'),
  )
  // The package's default provider has its address from the time of its first import.
  const source = project.block('ts', 'addChat')
  expect(source).toContain(DEFAULT_PROVIDER)
  const mocked = `import { createAnthropic } from '@ai-sdk/anthropic'
const anthropic = createAnthropic({ baseURL: '${providerUrl}', apiKey: 'mock' })`
  const file = path.join(project.folder, 'chat-server.mts')
  writeFileSync(file, source.replace(DEFAULT_PROVIDER, mocked))
  const { addChat } = await import(file)
  const node = await createNode(QUIET)
  addChat(node)
  node.attach(server, {
    authenticate: () => ({ id: 'ada', call: ['chat.*'], jobs: ['workflow.chat'] }),
  })
  await node.start()
  onTestFinished(() => node.stop())
  return url
}

describe.skipIf(skipBrowser)('the guide for the AI SDK', () => {
  it('resumes an answer, shows no failed attempt, and aborts the model on Stop', async () => {
    const failure = Promise.withResolvers<void>()
    const cut = Promise.withResolvers<void>()
    const end = Promise.withResolvers<void>()
    const script = (await startProvider())('anthropic', [
      { blocks: [{ text: 'Looking. ' }, { tool: 'track', input: { order: 7 } }] },
      { blocks: [{ text: 'In Rome' }], until: failure.promise, fault: 'error' },
      { blocks: [{ text: 'In Bern' }], until: cut.promise, fault: 'cut' },
      { blocks: [{ text: 'In Oslo.' }], until: end.promise },
      { blocks: [{ text: 'Because' }], until: NEVER },
    ])
    await using network = await TcpProxy.start(await serveGuide(script.url))
    await using browser = await startChromium()
    const page = await browser.newPage()
    const errors: Error[] = []
    page.on('pageerror', (error) => errors.push(error))
    const shows = (...texts: string[]) =>
      expect.poll(() => page.locator('p, [role=alert]').allTextContents()).toEqual(texts)
    const isIdle = () => expect.poll(() => page.getByText('Send').isEnabled()).toBe(true)
    async function send(text: string) {
      await page.getByLabel('Message').fill(text)
      await page.getByText('Send').click()
    }
    await page.goto(network.url)

    await send('Where?')
    await shows('Where?', 'Looking. In Rome')
    failure.resolve()
    await shows('Where?', 'Looking. In Bern')
    await page.reload()
    await shows('Where?', 'Looking. In Bern')

    network.cut()
    cut.resolve()
    await expect.poll(() => JSON.stringify(script.requests[3] ?? '')).toContain('7 is in Oslo')
    network.restore()
    const turn = ['Where?', 'Looking. In Oslo.']
    await shows(...turn)
    end.resolve()
    await isIdle()
    await page.reload()
    await shows(...turn)

    await send('Why?')
    await shows(...turn, 'Why?', 'Because')
    await page.reload()
    await shows(...turn, 'Why?', 'Because')
    expect(script.closedEarly).toEqual([])
    await page.getByText('Stop').click()
    await isIdle()
    await expect.poll(() => script.closedEarly).toEqual([4])
    await page.reload()
    await shows(...turn, 'Why?', 'Because')
    expect(errors).toEqual([])
  })
})
