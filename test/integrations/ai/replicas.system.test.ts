/** A chat over plain HTTP, on replicas that share PostgreSQL and get its requests in turn. */
import { getRequestListener } from '@hono/node-server'
import { tool } from 'ai'
import { expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { type ChatOptions, serveChat } from '../../../src/ai.ts'
import { dialOverHttp } from '../../../src/core/client/http-connection.ts'
import { connectWith, createHandler, createNode, defineContract } from '../../../src/index.ts'
import { createPostgresServer, isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { OWN_GLOBALS } from '../../node/web/web-world.ts'
import { serve } from '../../support/http-server.ts'
import { asJson, memoryStore, openPage, QUIET, startSite, textsOf } from './chat-site.ts'
import { NEVER, type Script, startProvider } from './mock-provider.ts'

it.runIf(isPostgresNeeded)(
  'hands an answer to another replica in a deploy, and stops it there',
  async () => {
    const database = await createPostgresServer()
    onTestFinished(() => database.dispose())
    await database.start()
    const deployed = Promise.withResolvers<void>()
    const { closedEarly, model, requests } = (await startProvider())('responses', [
      { blocks: [{ thought: 'Hmm' }, { text: 'Looking. ' }, { tool: 'report', input: {} }] },
      { blocks: [{ text: 'It says' }], until: NEVER },
    ])
    const store = memoryStore()
    const calls: string[] = []
    async function startReplica(name: string) {
      const node = await createNode({ ...QUIET, databaseUrl: database.url })
      const report = tool({
        inputSchema: z.object({}),
        async execute() {
          calls.push(`${name} tool`)
          await deployed.promise
          return '\u0000🌧'.repeat(100_000)
        },
      })
      const worker = serveChat(node, {
        store,
        answer: { model, tools: { report }, instructions: name },
      })
      const authenticate = () => ({ id: 'ada', call: ['chat.*'], jobs: ['workflow.chat'] })
      const listener = getRequestListener(createHandler(node, { authenticate }), OWN_GLOBALS)
      await node.start()
      onTestFinished(() => node.stop())
      return { listener, worker }
    }
    const old = await startReplica('old')
    const listeners = [old.listener]
    let turn = 0
    const { url } = await serve((...exchange) =>
      listeners[turn++ % listeners.length]?.(...exchange),
    )
    await using client = await connectWith(dialOverHttp('ada'), { url: `${url}/mpreg` })
    const page = await openPage(client, 'first')
    const sent = page.sendMessage({ text: 'Well?' })
    await expect.poll(() => calls).toContain('old tool')

    listeners.push((await startReplica('new')).listener)
    const stopped = old.worker.stop()
    deployed.resolve()
    await stopped
    await expect.poll(() => textsOf(page.messages)).toEqual(['Well?', 'Looking. It says'])
    await page.cancel()
    await sent
    expect(calls).toEqual(['old tool'])
    expect(requests.map(({ input }) => (input as unknown[])[0])).toMatchObject([
      { content: 'old' },
      { content: 'new' },
    ])
    expect(JSON.stringify(requests[1]).split('🌧')).toHaveLength(100_001)
    await expect.poll(() => closedEarly).toEqual([1])
    expect((await openPage(client, 'first')).messages).toEqual(asJson(page.messages))
  },
)

it.runIf(isPostgresNeeded)('shows a waiting question that follows a refused one', async () => {
  const database = await createPostgresServer()
  onTestFinished(() => database.dispose())
  await database.start()
  const { model } = (await startProvider())('chat', [
    { blocks: [{ text: 'Busy' }], until: NEVER },
    { blocks: [{ text: 'One' }] },
  ])
  const contract = defineContract({ richValues: true })
  const settings = { ...QUIET, databaseUrl: database.url } as const
  const { client, node, open } = await startSite(
    { answer: { model }, queue: { maxOpenPerKey: 1 } },
    await createNode(settings, { contract }),
  )
  const [first, busy] = [await open(), await openPage(client, 'other')]
  await first.sendMessage()
  expect(first.error?.message).toMatch(/no message/)
  void busy.sendMessage({ text: 'Busy?' })
  await expect.poll(() => textsOf(busy.messages)).toEqual(['Busy?', 'Busy'])
  const sent = first.sendMessage({ text: 'First?' })
  const list = () => node.jobs.list('workflow.chat', { state: 'suspended' })
  await expect.poll(async () => (await list()).jobs).toHaveLength(1)
  const reloaded = await open()
  expect(textsOf(reloaded.messages)).toEqual(['First?'])
  await busy.cancel()
  await Promise.all([sent, reloaded.resumed])
  for (const { messages } of [first, reloaded]) expect(textsOf(messages)).toEqual(['First?', 'One'])
})

it.runIf(isPostgresNeeded)(
  'closes what each replica has opened, while a limit moves answers between them',
  async () => {
    const database = await createPostgresServer()
    onTestFinished(() => database.dispose())
    await database.start()
    const scriptOf = await startProvider()
    const call = { blocks: [{ tool: 'find', input: {} }] }
    const scripts = Array.from({ length: 6 }, () =>
      scriptOf('chat', [call, { status: 500 }, call, { blocks: [{ text: 'Found.' }] }]),
    )
    const clients: { closings: number }[] = []
    const events = scripts.map((): string[] => [])
    const options: ChatOptions = {
      store: memoryStore(),
      concurrency: 1,
      modelSteps: { limit: { name: 'model', perSecond: 10 }, retryDelayMs: 1 },
      answer({ chatId }) {
        const client = { closings: 0 }
        clients.push(client)
        const note = (event: string) => void events[Number(chatId)]?.push(event)
        const execute = () => note(client.closings ? 'closed tool' : 'tool')
        return {
          model: (scripts[Number(chatId)] as Script).model,
          tools: { find: tool({ inputSchema: z.object({}), execute }) },
          timeout: { totalMs: 900_000, stepMs: 800_000 },
          onStart: () => note('start'),
          onError: () => note('error'),
          onAbort: () => note('abort'),
          onEnd: ({ steps }) => note(`end ${steps.length}`),
          onClose: () => client.closings++,
        }
      },
    }
    const startReplica = async () =>
      startSite(options, await createNode({ ...QUIET, databaseUrl: database.url }))
    const [{ worker }] = [await startReplica(), await startReplica()]
    await Promise.all(
      scripts.map((_, at) => worker.ask({ user: { id: 'ada' }, chatId: `${at}`, text: 'Where?' })),
    )
    expect(events).toEqual(scripts.map(() => ['start', 'tool', 'tool', 'end 3']))
    await expect.poll(() => clients).toEqual(clients.map(() => ({ closings: 1 })))
  },
)
