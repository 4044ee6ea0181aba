/** Nodes and clients clean up after cancelled runs, and report mistyped names and failed logins. */
import { describe, expect, expectTypeOf, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import {
  type Contract,
  connect,
  createNode,
  defineContract,
  LoginRefusedError,
  type Node,
  type TypedNode,
} from '../../../src/index.ts'
import { startSite, until } from '../../cluster/users/users-world.ts'
import { connected, QUIET, startNode } from '../web/web-world.ts'

const ORDERS = defineContract({
  workflows: { order: { input: z.null(), signals: { paid: z.unknown() } } },
})

type Worker = Pick<Node, 'workflow' | 'workflows'>

async function behaviourOf(worker: Worker, options = {}) {
  let cleansUp = false
  const define: Parameters<Node['workflow']>[1] = (run) =>
    run.waitFor('go').finally(() => run.step('undo', () => (cleansUp = true)))
  worker.workflow('import', define, { onError() {}, ...options })
  const takesKeys = await worker.workflows.start('import', null, { fairKey: 'a' }).then(
    () => true,
    () => false,
  )
  const run = await worker.workflows.start('import', null)
  await until(async () => (await run.status()).state === 'suspended')
  await run.cancel()
  await run.result().catch(() => {})
  const unknown = await worker.workflows
    .get('import', 'other')
    .cancel()
    .catch(({ name }) => name)
  return { cleansUp, takesKeys, again: await run.cancel(), unknown }
}

/** Returns how each request about a mistyped name ends. */
async function mistakesOf(worker: Worker) {
  worker.workflow('order', (run) => run.waitFor('paid'))
  const run = await worker.workflows.start('order', null)
  const missing = worker.workflows.get('oder', 'a')
  const requests = [
    run.signal('payed', 1),
    missing.signal('paid', 1),
    missing.cancel(),
    missing.retry(),
    worker.workflows.unschedule('oder', 'daily'),
  ]
  return Promise.all(requests.map((request) => request.catch(({ name }) => name)))
}

async function nodeWith(contract?: Contract): Promise<Worker> {
  const node = await createNode({ ...QUIET, enableDefaultQueue: true }, { contract })
  onTestFinished(() => node.stop())
  await node.start()
  return node
}

describe.each<[string, typeof nodeWith]>([
  ['node', nodeWith],
  [
    'client',
    async (contract) => connected({ url: (await startNode()).url, ...(contract && { contract }) }),
  ],
])('the workflows of a %s', (_, create) => {
  it('clean up, take a fairKey and refuse to cancel an unknown run', async () => {
    expect(await behaviourOf(await create())).toEqual({
      cleansUp: true,
      takesKeys: true,
      again: false,
      unknown: 'JobNotFoundError',
    })
  })

  it('name a mistyped signal or workflow', async () => {
    expect(await mistakesOf(await create(ORDERS))).toEqual([
      'InvalidOptionError',
      ...Array(4).fill('WorkflowNotFoundError'),
    ])
  })

  it('fail a run that waits for a mistyped signal, and keep its signal for the retry', async () => {
    const worker = await create(ORDERS)
    let name: string | string[] = 'paid'
    let cleanUps = 0
    const define: Parameters<Node['workflow']>[1] = (run) =>
      run.waitFor(name as string).finally(() => run.step('release', () => cleanUps++))
    worker.workflow('order', define, { onError() {} })
    const run = await worker.workflows.start('order', null)
    await until(async () => (await run.status()).state === 'suspended')
    name = 'payed'
    await run.signal('paid', 7)
    await expect(run.result({ timeoutMs: 5_000 })).rejects.toThrow(/no signal 'payed'.*\[paid\]/)
    expect(cleanUps).toBe(0)
    name = ['paid', 'former']
    await run.retry()
    expect(await run.result()).toEqual({ name: 'paid', value: 7 })
  })

  it('refuse a fairKey if their queue has no fair share', async () => {
    expect(await behaviourOf(await create(), { queue: { fairShare: false } })).toMatchObject({
      cleansUp: true,
      takesKeys: false,
    })
  })
})

it('gives the results of steps their stored types', async () => {
  const contract = defineContract({ workflows: { date: { input: z.null() } } })
  const [typed, untyped] = await Promise.all([createNode(QUIET, { contract }), createNode(QUIET)])
  onTestFinished(async () => void (await Promise.all([typed, untyped].map((one) => one.stop()))))
  await typed.start()
  const client = await connect({ url: typed.url, contract })
  onTestFinished(() => client.close())
  const passed: TypedNode<typeof contract> = typed
  const now = () => new Date(0)
  passed.workflow(
    'date',
    async (run) => expectTypeOf(await run.step('a', now)).toBeString() && run.step('b', now),
  )
  untyped.workflow('date', async (run) => expectTypeOf(await run.step('a', now)).toBeString())
  expect(await (await client.workflows.start('date', null)).result()).toBe(now().toISOString())
  client.workflow('date', async (run) => expectTypeOf(await run.step('a', now)).toBeString())
})

it.each([
  [new TypeError('a bug'), 503],
  [new LoginRefusedError('no'), 401],
  [Object.assign(new Error('bad signature'), { name: 'JsonWebTokenError' }), 401],
])('a login whose hook throws %s gets %i', async (error, status) => {
  const site = await startSite({ authenticate: () => Promise.reject(error) })
  await expect(site.logIn({ id: 'ada' })).rejects.toMatchObject({ status })
})

it('warns of a workflow whose name is nearly one of the contract', async () => {
  const lines: string[] = []
  const logSink = (line: string) => void lines.push(line)
  const settings = { ...QUIET, enableDefaultQueue: true, logLevel: 'WARNING' } as const
  const node = await createNode(settings, { contract: ORDERS, logSink })
  onTestFinished(() => node.stop())
  await node.start()
  for (const name of ['order', 'chat', 'ordr']) await node.untyped.workflow(name, () => {}).ready
  expect(lines.filter((line) => line.includes('contract'))).toEqual([
    expect.stringMatching(/no workflow 'ordr'.*did you mean 'order'/),
  ])
})
