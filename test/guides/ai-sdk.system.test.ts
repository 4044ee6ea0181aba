/** Runs the files of docs/build/ai-sdk.md, with the SDK's mock model and `useChat` in Chromium. */
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import path from 'node:path'
import { inspect } from 'node:util'
import { APICallError, tool, type UIMessage } from 'ai'
import { MockLanguageModelV4 } from 'ai/test'
import { rolldown } from 'rolldown'
import { describe, expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { connect, createNode } from '../../src/index.ts'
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

async function serve(model: MockLanguageModelV4, tools: object, chats = createChats()) {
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
  serveChat(node, model, tools, chats)
  node.attach(server, {
    authenticate: () => ({ id: 'ada', call: ['chat.*'], jobs: ['workflow.chat'] }),
  })
  await node.start()
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => node.stop().finally(() => server.close()))
  return { node, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` }
}

async function chatWith(tools: object, chats = createChats()) {
  const { call, model } = createModel()
  const { node, url } = await serve(model, tools, chats)
  const client = await connect({ url: `${url.replace('http', 'ws')}/mpreg`, authToken: 'ada' })
  onTestFinished(() => client.close())
  async function ask(text: string) {
    const messages = [{ id: text, role: 'user', parts: [{ type: 'text', text }] }]
    return client.job(
      'workflow.chat',
      (await client.call('chat.send', 'first', messages)) as string,
    )
  }
  return { ask, call, client, model, node }
}

describe('the server of the recipe for the AI SDK', () => {
  const inputSchema = z.object({})
  const search = { type: 'tool-call', toolCallId: '1', toolName: 'search', input: '{}' }

  it('saves the last of two questions with its answer, even if the first save is slow', async () => {
    const chats = createChats()
    const [saving, slow] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const { ask, call, model } = await chatWith(
      {},
      {
        ...chats,
        async saveQuestion(user, id, messages, runId) {
          saving.resolve()
          if (messages[0]?.id === 'one') await slow.promise
          await chats.saveQuestion(user, id, messages, runId)
        },
      },
    )
    const first = ask('one')
    await saving.promise
    const second = await ask('two')
    slow.resolve()
    await expect((await first).result()).rejects.toThrow(/replaceKey/)
    await expect.poll(chats.load).toMatchObject({ runId: second.id })
    await expect.poll(() => JSON.stringify(model.doStreamCalls.at(-1)?.prompt)).toContain('two')
    const answer = await call(model.doStreamCalls.length - 1)
    answer.end('stop')
    await second.result()
    expect(await chats.load()).toMatchObject({ messages: [{ id: 'two' }, { id: second.id }] })
  })

  it.each([
    ['has no execute', [search]],
    [
      'the provider has run',
      [
        { ...search, providerExecuted: true },
        { ...search, type: 'tool-result', result: 'r' },
      ],
    ],
  ])('does not call the model again after a tool that %s', async (_what, parts) => {
    const { ask, call } = await chatWith({ search: tool({ inputSchema }) })
    const run = await ask('Where?')
    const only = await call(0)
    only.end('tool-calls', ...parts)
    await expect.poll(() => run.status()).toMatchObject({ state: 'completed' })
  })

  it('fails at once if the result of a tool does not fit into a chunk', async () => {
    const execute = () => 'x'.repeat(100_000)
    const { ask, call } = await chatWith({ search: tool({ inputSchema, execute }) })
    const run = await ask('Where?')
    const only = await call(0)
    only.end('tool-calls', search)
    await expect.poll(() => run.status()).toMatchObject({ state: 'failed' })
    expect((await run.status()).error).not.toContain('the model failed')
  })

  it("refuses the SDK's approvals before a tool runs", async () => {
    const { client } = await chatWith({})
    const parts = [{ type: 'tool-pay', state: 'approval-responded', approval: { approved: true } }]
    await expect(client.call('chat.send', 'first', [{ role: 'assistant', parts }])).rejects.toThrow(
      /needsApproval/,
    )
  })

  it('does not blame the model for an invalid prompt', async () => {
    const { client, node } = await chatWith({})
    const messages = [{ role: 'system', parts: [{ type: 'text', text: 'Be brief' }] }]
    const id = (await client.call('chat.send', 'first', messages)) as string
    const run = node.workflows.get('chat', id)
    await expect(run.result()).rejects.toThrow(/Invalid prompt/)
  })

  it("hides the text of a tool's error", async () => {
    const execute = (): Promise<string> => Promise.reject(new Error('sk-mock'))
    const { ask, call, client } = await chatWith({ search: tool({ inputSchema, execute }) })
    const run = await ask('Where?')
    const first = await call(0)
    first.end('tool-calls', search)
    const second = await call(1)
    second.end('stop')
    const seen: unknown[] = []
    for await (const event of run.output()) seen.push(event)
    seen.push(await client.call('chat.load', 'first'))
    expect(JSON.stringify(seen)).not.toContain('sk-mock')
  })

  it('retries a stream that is cut off, and pauses for the Retry-After of a 429', async () => {
    const { ask, call, node } = await chatWith({})
    await ask('Where?')
    const cut = await call(0)
    cut.say('In')
    cut.stream.close()
    const refused = await call(1)
    const response = { statusCode: 429, responseHeaders: { 'retry-after': '600' } }
    refused.stream.error(
      new APICallError({ ...response, message: '', url: '', requestBodyValues: {} }),
    )
    await expect
      .poll(() => node.call('queue_limit_list'))
      .toMatchObject([{ pausedMs: expect.closeTo(600_000, -6) }])
  })

  it.each(['reported', 'thrown'])('neither retries nor shows a %s refusal', async (how) => {
    const { ask, call, client } = await chatWith({})
    const run = await ask('Where?')
    const only = await call(0)
    const error = new APICallError({
      message: 'wrong key sk-mock',
      statusCode: 401,
      url: '',
      requestBodyValues: {},
    })
    if (how === 'thrown') only.stream.error(error)
    else only.end('error', { type: 'error', error })
    await expect
      .poll(() => run.status())
      .toMatchObject({ error: "step 'model-0' failed: the model failed" })
    const kwargs = { queue_name: 'workflow.chat', job_id: run.id }
    const seen: unknown[] = await Promise.allSettled([
      run.status(),
      run.result(),
      client.jobs.details('workflow.chat', run.id),
      client.jobs.list('workflow.chat'),
      client.callWith({ kwargs }, 'queue_job_history'),
    ])
    for await (const event of run.output()) seen.push(event)
    expect(inspect(seen, { depth: null })).not.toContain('sk-mock')
  })
})

describe.skipIf(skipBrowser)('the recipe for the AI SDK', () => {
  it('resumes an answer, shows no failed attempt, and aborts the model on Stop', async () => {
    const { call, model } = createModel()
    let lookups = 0
    const track = tool({ inputSchema: z.object({}), execute: () => `lookup ${++lookups}` })
    await using network = await TcpProxy.start((await serve(model, { track })).url)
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
