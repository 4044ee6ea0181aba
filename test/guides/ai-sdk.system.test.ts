/** Runs the files of docs/build/ai-sdk.md, with the SDK's mock model and `useChat` in Chromium. */
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import path from 'node:path'
import { tool, type UIMessage } from 'ai'
import { MockLanguageModelV4 } from 'ai/test'
import { rolldown } from 'rolldown'
import { describe, expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { createNode } from '../../src/index.ts'
import { skipBrowser, startChromium } from '../support/chromium.ts'
import { TcpProxy } from '../support/tcp-proxy.ts'
import { PageProject } from './page-project.ts'

const ENTRY = `
import { connect } from 'mpreg/client'
import { StrictMode } from 'react'
import { createRoot } from 'react-dom/client'
import { Chat } from './chat.tsx'
import { openChat } from './chat-transport.mts'
const chat = await openChat(await connect({ url: 'ws://' + location.host + '/mpreg', authToken: 'ada' }), 'first')
createRoot(document.querySelector('main')).render(<StrictMode><Chat {...chat} /></StrictMode>)
`

/** Returns a mock model whose calls stream what the test tells them to. */
function createModel() {
  const streams: ReadableStreamDefaultController[] = []
  const model = new MockLanguageModelV4({
    doStream: async ({ abortSignal }) => ({
      stream: new ReadableStream({
        start(stream) {
          streams.push(stream)
          stream.enqueue({ type: 'text-start', id: 't' })
          abortSignal?.addEventListener('abort', () => stream.error(abortSignal.reason))
        },
      }),
    }),
  })
  async function call(index: number) {
    await expect.poll(() => streams.length).toBe(index + 1)
    const stream = streams[index] as ReadableStreamDefaultController
    return {
      ...model.doStreamCalls[index],
      stream,
      say: (delta: string) => stream.enqueue({ type: 'text-delta', id: 't', delta }),
      end(unified: string, ...parts: object[]) {
        const finish = {
          type: 'finish',
          finishReason: { unified },
          usage: { inputTokens: {}, outputTokens: {} },
        }
        for (const part of [{ type: 'text-end', id: 't' }, ...parts, finish]) stream.enqueue(part)
        stream.close()
      },
    }
  }
  return { call, model }
}

function createChats() {
  let chat: { messages: UIMessage[]; runId?: string } = { messages: [] }
  return {
    load: async () => chat,
    async saveQuestion(_user: string, _id: string, messages: UIMessage[], runId: string) {
      chat = { messages, runId }
    },
    async saveAnswer(_user: string, _id: string, answer: UIMessage) {
      if (chat.runId === answer.id) chat = { messages: [...chat.messages, answer] }
    },
  }
}

async function serve(model: MockLanguageModelV4, tools: object): Promise<string> {
  const project = await PageProject.open('docs/build/ai-sdk.md', [])
  onTestFinished(() => project.close())
  const input = path.join(project.folder, 'entry.jsx')
  writeFileSync(input, ENTRY)
  await using bundle = await rolldown({ input, platform: 'browser', logLevel: 'silent' })
  const [{ code }] = (await bundle.generate()).output
  const server = createServer(({ url }, response) =>
    url === '/app.js'
      ? response.setHeader('content-type', 'text/javascript').end(code)
      : response.end('<!doctype html><main></main><script type="module" src="/app.js"></script>'),
  )
  const node = await createNode({ port: 0, monitoringEnabled: false, logLevel: 'CRITICAL' })
  const { serveChat } = await import(path.join(project.folder, 'chat-server.mts'))
  serveChat(node, model, tools, createChats())
  node.attach(server, {
    authenticate: () => ({ id: 'ada', call: ['chat.*'], jobs: ['workflow.chat'] }),
  })
  await node.start()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => node.stop().finally(() => server.close()))
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

describe.skipIf(skipBrowser)('the recipe for the AI SDK', () => {
  it('resumes an answer, shows no failed attempt, and aborts the model on Stop', async () => {
    const { call, model } = createModel()
    let lookups = 0
    const track = tool({ inputSchema: z.object({}), execute: () => `lookup ${++lookups}` })
    await using network = await TcpProxy.start(await serve(model, { track }))
    await using browser = await startChromium()
    const page = await browser.newPage()
    const errors: Error[] = []
    page.on('pageerror', (error) => errors.push(error))
    onTestFinished(() => expect(errors).toEqual([]))
    const shows = (...texts: string[]) =>
      expect.poll(() => page.locator('p, [role=alert]').allTextContents()).toEqual(texts)
    const isIdle = () => expect.poll(() => page.getByText('Send').isEnabled()).toBe(true)
    async function send(text: string) {
      await page.getByLabel('Message').fill(text)
      await page.getByText('Send').click()
    }
    await page.goto(network.url)

    await send('Where?')
    const first = await call(0)
    first.say('Looking. ')
    first.end('tool-calls', { type: 'tool-call', toolCallId: '1', toolName: 'track', input: '{}' })
    const failing = await call(1)
    failing.say('In Rome')
    await shows('Where?', 'Looking. In Rome')
    failing.end('error', { type: 'error', error: new Error('overloaded') })
    const broken = await call(2)
    broken.say('In Bern')
    await shows('Where?', 'Looking. In Bern')
    await page.reload()
    await shows('Where?', 'Looking. In Bern')

    network.cut()
    broken.stream.error(new Error('connection reset'))
    const last = await call(3)
    expect(last.prompt?.map(({ role }) => role)).toEqual(['user', 'assistant', 'tool'])
    last.say('In Oslo.')
    network.restore()
    const turn = ['Where?', 'Looking. In Oslo.']
    await shows(...turn)
    last.end('stop')
    await isIdle()
    expect(lookups).toBe(1)
    await page.reload()
    await shows(...turn)

    await send('Why?')
    const stopped = await call(4)
    stopped.say('Because')
    await page.reload()
    await shows(...turn, 'Why?', 'Because')
    expect(stopped.abortSignal?.aborted).toBe(false)
    await page.getByText('Stop').click()
    await isIdle()
    expect(stopped.abortSignal?.aborted).toBe(true)
    await shows(...turn, 'Why?', 'Because')
  })
})
