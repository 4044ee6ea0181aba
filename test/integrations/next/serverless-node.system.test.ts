/** The node of a serverless application, in the test's own process and without freezes. */

import { setTimeout as sleep } from 'node:timers/promises'
import { getRequestListener } from '@hono/node-server'
import { tool } from 'ai'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import { serveChat } from '../../../src/ai.ts'
import { dialOverHttp } from '../../../src/core/client/http-connection.ts'
import { connectWith } from '../../../src/index.ts'
import { createNextNode, type NextNodeOptions } from '../../../src/next.ts'
import { PostgresWorker } from '../../../src/node/worker/database-worker.ts'
import { listRuns } from '../../cluster/users/users-world.ts'
import { clientOf, newName, useDatabase } from '../../jobs/database-client/database.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { OWN_GLOBALS } from '../../node/web/web-world.ts'
import { serve } from '../../support/http-server.ts'
import { startMonitored } from '../../support/monitored-node.ts'
import { memoryStore, openPage, textsOf } from '../ai/chat-site.ts'
import { NEVER, type Reply, startProvider } from '../ai/mock-provider.ts'
import { APIS, type Api } from '../ai/wire-formats.ts'
import { useNewNextProcess } from './new-process.ts'

describe.runIf(isPostgresNeeded)('a serverless node', () => {
  const database = useDatabase()

  function deploy(setup: NextNodeOptions['setup'], forMs = 60_000) {
    const clusterId = newName()
    const tasks: (() => Promise<unknown>)[] = []
    useNewNextProcess()
    const mpreg = createNextNode({
      databaseUrl: database.url,
      settings: { clusterId, detectDependencies: false },
      serverless: { after: (task) => void tasks.push(task), secret: 'secret', forMs },
      authenticate: () => ({
        id: 'ada',
        call: ['chat.*'],
        jobs: ['workflow.chat'],
        list: ['workflow.list*'],
      }),
      setup,
    })
    onTestFinished(async () => (await mpreg.node()).stop())
    const finish = () => Promise.all(tasks.splice(0).map((task) => task()))
    return { clusterId, finish, mpreg }
  }

  async function chatWith(replies: Reply[], forMs?: number) {
    const { model } = (await startProvider())(APIS[0] as Api, replies)
    const calls: unknown[] = []
    const find = tool({ inputSchema: z.object({}), execute: (input) => calls.push(input) })
    const options = { store: memoryStore(), answer: { model, tools: { find } } }
    const app = deploy((node) => serveChat(node, options), forMs)
    const { url } = await serve(getRequestListener(app.mpreg.handlers.POST, OWN_GLOBALS))
    const client = await connectWith(dialOverHttp('ada'), { url: `${url}/mpreg` })
    onTestFinished(() => client.close())
    const tick = () => fetch(`${url}/mpreg/work`, { headers: { authorization: 'Bearer secret' } })
    return { ...app, calls, tick, open: () => openPage(client, 'first') }
  }

  it('schedules the messages of a queue, and refuses to manage it otherwise', async () => {
    const node = await deploy((node) => void node.consume('reports', () => {})).mpreg.node()
    await node.anywhere.queues.schedule('reports', 'yearly', { cron: '0 0 1 1 *' })
    expect(await node.anywhere.queues.unschedule('reports', 'yearly')).toBe(true)
    expect(() => node.anywhere.queues.remove).toThrow('node.anywhere.queues.remove needs a fabric')
  })

  it('leaves a run to the scheduler if its request has used up its time', async () => {
    const { finish, mpreg } = deploy((node) => {
      node.workflow('late', () => 1)
      node.register('chat.late', async () => {
        await sleep(3_000)
        await node.workflows.start('late', null, { id: 'a' })
      })
    }, 4_000)
    const { url } = await serve(getRequestListener(mpreg.handlers.POST, OWN_GLOBALS))
    const client = await connectWith(dialOverHttp('ada'), { url: `${url}/mpreg` })
    onTestFinished(() => client.close())
    await client.call('chat.late')
    await finish()
    expect((await (await mpreg.node()).job('workflow.late', 'a').status()).state).toBe('waiting')
  })

  it("lists a user's runs", async () => {
    const { finish, mpreg } = deploy((node) => void node.workflow('listed', () => 1))
    const { url } = await serve(getRequestListener(mpreg.handlers.POST, OWN_GLOBALS))
    const client = await connectWith(dialOverHttp('ada'), { url: `${url}/mpreg` })
    onTestFinished(() => client.close())
    const { workflows } = await mpreg.node()
    const { id } = await workflows.start('listed', null, { user: 'ada' })
    await workflows.start('listed', null, { user: 'bob' })
    await finish()
    using work = vi.spyOn(PostgresWorker.prototype, 'workWithin')
    const { runs } = await listRuns(client, { workflow: 'listed' })
    expect(runs).toMatchObject([{ id, state: 'completed' }])
    expect((await listRuns(client, { workflow: 'list-later' })).runs).toEqual([])
    // A list leaves only the tasks that close the connection.
    await finish()
    expect(work).not.toHaveBeenCalled()
  })

  it('streams the answer of a chat, resumes it after a reload, and stops it', async () => {
    const { finish, open } = await chatWith([
      { blocks: [{ text: 'Once upon' }], until: NEVER },
      { blocks: [{ text: 'Bye' }] },
    ])
    const page = await open()
    const sent = page.sendMessage({ text: 'Tell' })
    await expect.poll(() => textsOf(page.messages)).toEqual(['Tell', 'Once upon'])
    const reloaded = await open()
    await expect.poll(() => textsOf(reloaded.messages)).toEqual(['Tell', 'Once upon'])
    await page.cancel()
    await Promise.all([sent, reloaded.resumed, finish()])
    await page.sendMessage({ text: 'Enough' })
    expect(textsOf((await open()).messages)).toEqual(['Tell', 'Once upon', 'Enough', 'Bye'])
  })

  it('continues an answer in the next call, and repeats no tool and no text', async () => {
    const { calls, finish, open, tick } = await chatWith(
      [
        { blocks: [{ tool: 'find', input: {} }] },
        { blocks: [{ text: 'It is' }], until: NEVER },
        { blocks: [{ text: 'It is in Oslo' }] },
      ],
      10_000,
    )
    const page = await open()
    const sent = page.sendMessage({ text: 'Where?' })
    await expect.poll(() => textsOf(page.messages)).toEqual(['Where?', 'It is'])
    await finish()
    await Promise.all([tick(), sent])
    expect([textsOf(page.messages), calls]).toEqual([['Where?', 'It is in Oslo'], [{}]])
  })

  it('is needed for chats, which a plain worker refuses', async () => {
    const worker = await clientOf(database.url)
    const options = { store: memoryStore(), answer: () => NEVER }
    expect(() => serveChat(worker as never, options)).toThrow('serveChat needs a node')
  })

  it('stores what its steps measure', async () => {
    const { clusterId, finish, mpreg } = deploy((node) =>
      node.workflow('order', (run) => run.step('read', () => node.measure('orders-db', () => 7))),
    )
    const run = await (await mpreg.node()).workflows.start('order', null)
    await finish()
    expect(await run.result()).toBe(7)
    const laptop = await startMonitored({ clusterId, databaseUrl: database.url, port: 0 })
    onTestFinished(laptop.stop)
    const rows = async () => (await laptop.json('/mgmt/v1/work?kind=dependency')).body.work
    const row = expect.objectContaining({ name: 'orders-db', count: 1 })
    await expect.poll(rows, { interval: 500 }).toContainEqual(row)
  })

  it('gives up a setup that hangs, and tries again in the next request', async () => {
    let setups = 0
    const { mpreg } = deploy(() => ++setups === 1 && NEVER, 1_000)
    await expect(mpreg.node()).rejects.toThrow('setup has not returned')
    const node = await mpreg.node()
    expect(() => node.scope('other')).toThrow('node.scope')
  })
})
