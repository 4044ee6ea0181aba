/** The hook on each kind of worker, with real sockets and PostgreSQL. */

import { AsyncLocalStorage } from 'node:async_hooks'
import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { tool } from 'ai'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { z } from 'zod'
import { aroundWork, connect, connectCluster, createNode, type Node } from '../../../src/index.ts'
import { InjectMpreg, MPREG_NODE, MpregConsumer, MpregModule } from '../../../src/nestjs.ts'
import { createNextNode } from '../../../src/next.ts'
import * as postgres from '../../../src/postgres.ts'
import { startSite, textsOf } from '../../integrations/ai/chat-site.ts'
import { startProvider } from '../../integrations/ai/mock-provider.ts'
import { APIS, type Api } from '../../integrations/ai/wire-formats.ts'
import { useNewNextProcess } from '../../integrations/next/new-process.ts'
import { isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { newName, startNode, useDatabase } from '../database-client/database.ts'
import { ACME, failing, forever, QUIET, record } from './hooked-world.ts'

const PATIENTLY = { timeout: 60_000 }
const BUSY = Object.assign(new Error('busy'), { providerPauseMs: 10 })
const LINES = [
  'job mails 1: completed',
  'run order 1: completed',
  'step ask 1: completed',
  'step look 1: completed',
]

type Worker = Pick<Node, 'consume' | 'submit' | 'workflow' | 'workflows'>

/** Defines a run and a job that return their tenant. */
function define(worker: Worker) {
  const { lines, tenant } = record(worker)
  worker.consume('mails', tenant)
  worker.workflow('order', async (run) => [
    await run.step('look', tenant),
    await run.step('ask', () => worker.submit('mails', 1, ACME).then((job) => job.result())),
  ])
  return lines
}

async function check(worker: Worker, lines: string[], work?: () => Promise<unknown>) {
  const run = await worker.workflows.start('order', null, ACME)
  await work?.()
  expect(await run.result()).toEqual(['acme', 'acme'])
  await vi.waitFor(() => expect(lines.toSorted()).toEqual(LINES), PATIENTLY)
}

describe.runIf(isPostgresNeeded)('a hook', () => {
  const database = useDatabase()

  async function newNode() {
    const node = await startNode(database.url, { clusterId: newName() })
    onTestFinished(() => node.stop())
    return node
  }

  it.for(['client', 'cluster client'])('wraps the work of a %s', async (kind) => {
    const node = await newNode()
    await node.declareQueue('mails')
    await using client = await (kind === 'client'
      ? connect(node.url)
      : connectCluster({ seeds: [node.url] }))
    await check(client as unknown as Worker, define(client as unknown as Worker))
  })

  it('wraps the work of mpreg/postgres', async () => {
    await using worker = await postgres.connect({ databaseUrl: database.url, clusterId: newName() })
    const own = worker as unknown as Worker
    await check(own, define(own), () => worker.work({ forMs: 60_000 }))
  })

  it('sees no error if a step is continued in the next call of work', async () => {
    await using worker = await postgres.connect({ databaseUrl: database.url, clusterId: newName() })
    const { errors, lines } = record(worker)
    worker.workflow('import', (run) =>
      run.step('rows', (step) => step.checkpoint || step.saveCheckpoint(1).then(forever), {
        checkpoint: 0,
      }),
    )
    const run = await worker.workflows.start('import', null)
    while ((await run.status()).state !== 'completed')
      await worker.work({ forMs: 4_000 }).catch((error) => {
        if (error.code !== 'request_timeout') throw error
      })
    expect(lines).toContain('step rows 1: interrupted')
    expect(errors).toEqual([])
  })

  it.for([false, true])('wraps the work of mpreg/next (serverless: %s)', async (isServerless) => {
    const tasks: (() => Promise<unknown>)[] = []
    const after = (task: () => Promise<unknown>) => void tasks.push(task)
    let lines: string[] = []
    useNewNextProcess()
    const mpreg = createNextNode({
      databaseUrl: database.url,
      settings: { clusterId: newName(), port: 0, monitoringEnabled: false, logLevel: 'ERROR' },
      ...(isServerless && { serverless: { after, secret: 'secret', forMs: 60_000 } }),
      async setup(node) {
        lines = define(node)
        await node.declareQueue('mails')
      },
    })
    const node = await mpreg.node()
    onTestFinished(() => node.stop())
    await check(node, lines, () => Promise.all(tasks.map((task) => task())))
  })

  it('wraps the consumers of NestJS, if a provider adds it', async () => {
    class Mails {
      readonly #hook: ReturnType<typeof record>
      constructor(node: Node) {
        this.#hook = record(node)
      }
      send(): string | undefined {
        return this.#hook.tenant()
      }
    }
    InjectMpreg()(Mails, undefined, 0)
    const { prototype } = Mails
    MpregConsumer('mails')(prototype, 'send', { value: prototype.send })
    const root = class {}
    const settings = {
      port: 0,
      monitoringEnabled: false,
      enableDefaultQueue: true,
      logLevel: 'CRITICAL',
    } as const
    Module({ imports: [MpregModule.forRoot({ settings })], providers: [Mails] })(root)
    const app = await NestFactory.createApplicationContext(root, { logger: false })
    onTestFinished(() => app.close())
    const node = app.get<Node>(MPREG_NODE)
    await node.declareQueue('mails')
    expect(await (await node.submit('mails', 1, ACME)).result()).toBe('acme')
  })

  it.for(
    ['memory', 'postgres'].flatMap((storage) => [
      [storage, 'maxRetries'],
      [storage, 'deadLetterMaxReceives'],
    ]),
  )(
    'knows the last attempt of a job that was told to wait, in %s with %s',
    async ([storage, option]) => {
      const settings = { port: 0 } as const
      const node = await startNode('', {
        ...settings,
        clusterId: newName(),
        databaseUrl: storage === 'postgres' ? database.url : undefined,
      })
      onTestFinished(() => node.stop())
      const limit = option === 'maxRetries' ? { maxRetries: 1 } : { deadLetterMaxReceives: 2 }
      await node.declareQueue('mails', { ...limit, retryBackoffSeconds: 0 })
      await using client = await connect({ url: node.url })
      const { lines, works } = record(client)
      client.consume(
        'mails',
        ({ attempt }) => failing(attempt % 2 ? BUSY : new RangeError('no'))(),
        QUIET,
      )
      await expect((await node.submit('mails', 1)).result()).rejects.toThrow('failed')
      await vi.waitFor(() => expect(lines).toHaveLength(4), PATIENTLY)
      expect(works.map(({ isLastAttempt }) => isLastAttempt)).toEqual([false, false, true, true])
      expect(lines.map((line) => line.endsWith('for good'))).toEqual([false, false, false, true])
    },
  )
})

it("wraps the steps of a chat, and sees the provider's error as a cause", async () => {
  const node = await createNode({ port: 0, monitoringEnabled: false, logLevel: 'CRITICAL' })
  const { errors } = record(node)
  const steps = new AsyncLocalStorage<string | undefined>()
  aroundWork(node, (work, next) => steps.run(work.step, next))
  const replies = [
    { status: 500 },
    { blocks: [{ tool: 'find', input: {} }] },
    { blocks: [{ text: 'Found.' }] },
  ]
  const { model } = (await startProvider())(APIS[0] as Api, replies)
  const seen: unknown[] = []
  const find = tool({ inputSchema: z.object({}), execute: () => seen.push(steps.getStore()) })
  const page = await (await startSite({ answer: { model, tools: { find } } }, node)).open()
  await page.sendMessage({ text: 'Where is it?' })
  expect(textsOf(page.messages)).toEqual(['Where is it?', 'Found.'])
  expect(seen).toEqual([expect.stringMatching(/^tool-/)])
  expect(errors).toMatchObject([{ cause: { statusCode: 500 } }])
})
