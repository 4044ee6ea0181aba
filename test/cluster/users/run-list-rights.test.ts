/** The rights and the limits of a user's list of runs. */
import { expect, it, vi } from 'vitest'
import {
  type AttachOptions,
  createHandler,
  NonRetryableError,
  type RunPage,
} from '../../../src/index.ts'
import { authenticate, listRuns, startSite, tokenOf } from './users-world.ts'
import { createWorld } from './virtual-world.ts'

const BOB = { id: 'bob', list: ['workflow.import'] }
const QUERY = { workflow: 'import' }

/** Lists over HTTP, where the user has no connection between the requests. */
async function listWith(canFollow: AttachOptions['canFollow'], ids: readonly string[]) {
  const { during, startSite, time } = createWorld()
  const { node } = await startSite()
  await during(node.declareQueue('workflow.import'))
  await during(Promise.all(ids.map((id) => node.workflows.start('import', null, { id }))))
  const handler = createHandler(node, { authenticate, canFollow })
  const cmds = [{ name: 'page', fun: 'queue_run_list', args: [QUERY] }]
  const body = JSON.stringify({ role: 'rpc', u: 'u', cmds })
  const headers = { authorization: `Bearer ${tokenOf(BOB)}`, 'content-type': 'application/json' }
  async function listAfter(ms: number) {
    await time.advance(ms)
    const request = new Request('http://127.0.0.1/mpreg/rpc', { method: 'POST', headers, body })
    const { error, r } = JSON.parse(await (await during(handler(request))).text())
    return error?.code ?? (r.page as RunPage).runs.map(({ id }) => id)
  }
  return { listAfter }
}

it('needs the right to list, because canFollow may rely on ids that are secret', async () => {
  const { logIn } = await startSite({ canFollow: () => true })
  const client = await logIn({ id: 'bob', call: ['*'], jobs: ['workflow.import'] })
  await expect(listRuns(client, QUERY)).rejects.toThrow('under "list"')
})

it('refuses the filters that would tell about other runs, and invalid ones', async () => {
  const client = await (await startSite()).logIn(BOB)
  const filters = [
    { cursor: '1 a' },
    { error: 'a' },
    { user: 'ada' },
    { limit: 201 },
    { tags: {} },
    { tags: { a: null } },
    { state: 'done' },
  ]
  for (const filter of filters)
    await expect(client.call('queue_run_list', { ...QUERY, ...filter })).rejects.toMatchObject({
      rpcCode: 400,
    })
})

it('has only own runs without a hook, and keeps the server out of their errors', async () => {
  const { logIn, node } = await startSite()
  node.workflow('import', () => {
    throw new NonRetryableError('connect ECONNREFUSED 127.0.0.1:5432')
  })
  for (const user of ['bob', 'ada'])
    await expect((await node.workflows.start('import', null, { user })).result()).rejects.toThrow()
  const { runs } = await listRuns(await logIn(BOB), QUERY)
  expect(runs).toMatchObject([{ state: 'failed', error: expect.stringContaining('log says why') }])
})

it('asks about a bounded number of runs, and not again for each request', async () => {
  const canFollow = vi.fn(() => false)
  const { listAfter } = await listWith(
    canFollow,
    Array.from({ length: 600 }, (_, at) => `r${at}`),
  )
  for (const ms of [30_000, 3_000, 3_000, 3_000]) expect(await listAfter(ms)).toEqual([])
  expect(canFollow).toHaveBeenCalledTimes(550)
})

it('shows a new run soon after it is allowed, and drops it when the right ends', async () => {
  let isAllowed = false
  const { listAfter } = await listWith(() => isAllowed, ['a'])
  expect(await listAfter(0)).toEqual([])
  isAllowed = true
  expect(await listAfter(2_000)).toEqual(['a'])
  isAllowed = false
  expect(await listAfter(15_000)).toEqual([])
})

it('reports a failing hook only for a run that the user knows', async () => {
  let failing = 'secret'
  const { listAfter } = await listWith(
    (_user, { id }) => (id === failing ? Promise.reject(new Error('down')) : id === 'a'),
    ['a', 'secret'],
  )
  expect(await listAfter(0)).toEqual(['a'])
  failing = 'a'
  expect(await listAfter(15_000)).toBe(503)
  failing = ''
  expect(await listAfter(5_000)).toEqual(['a'])
})
