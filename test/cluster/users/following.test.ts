/** The hook `canFollow`. The privacy matrix checks whom it admits on each route. */
import { expect, it, vi } from 'vitest'
import type { AttachOptions } from '../../../src/index.ts'
import { startSite, tokenOf, until } from './users-world.ts'

const BOB = { id: 'bob', jobs: ['workflow.import'] }

async function siteWith(canFollow: NonNullable<AttachOptions['canFollow']>) {
  const site = await startSite({
    canFollow,
    gateway: { functions: [], outputs: ['workflow.import'] },
  })
  site.node.workflow('import', async (run) => {
    await run.step('write', ({ output }) => output.write('row'))
    return run.waitFor('go')
  })
  return site
}

it('tells the hook the owner, and does not ask about own runs or other queues', async () => {
  const canFollow = vi.fn(() => true)
  const { logIn, node } = await siteWith(canFollow)
  const [own, other] = await Promise.all(
    ['bob', 'ada'].map((user) => node.workflows.start('import', null, { id: 'row-1', user })),
  )
  const client = await logIn({ ...BOB, data: { team: 7 } })
  for (const run of [own, other, other])
    expect((await client.workflows.get('import', run?.id ?? '').status()).state).not.toBe('unknown')
  await expect(client.job('mails', 'a').status()).rejects.toThrow('may not')
  expect(canFollow.mock.calls).toEqual([
    [
      { id: 'bob', data: { team: 7 } },
      { queue: 'workflow.import', workflow: 'import', id: other?.id, owner: 'ada', tags: {} },
    ],
  ])
})

it('follows allowed and own runs beside one that is denied', async () => {
  const { logIn, node } = await siteWith((_user, { id }) => id === 'allowed')
  const runs = await Promise.all(
    [{ id: 'allowed' }, { user: 'bob' }, { id: 'denied' }].map((options) =>
      node.workflows.start('import', null, options),
    ),
  )
  const client = await logIn(BOB)
  const results = runs.map(({ id }) =>
    client.workflows
      .get('import', id)
      .result()
      .catch(({ name }) => name),
  )
  await results[2]
  for (const run of runs) await run.signal('go', 'done')
  expect(await Promise.all(results)).toEqual(['done', 'done', 'JobNotFoundError'])
})

it('follows more runs than the rate admits at once', async () => {
  const { logIn, node } = await siteWith(() => true)
  const runs = await Promise.all(
    Array.from({ length: 30 }, () => node.workflows.start('import', null)),
  )
  for (const run of runs) await run.signal('go', 'done')
  const client = await logIn({ ...BOB, limits: { requestsPerSecond: 10, subscriptionsMax: 1 } })
  const results = runs.map(({ id }) => client.workflows.get('import', id).result())
  expect(new Set(await Promise.all(results))).toEqual(new Set(['done']))
})

it('refuses a list with something that is no id', async () => {
  const client = await (await siteWith(() => false)).logIn(BOB)
  const kwargs = { queue_name: 'workflow.import', job_ids: ['a', [[]]] }
  await expect(client.callWith({ kwargs }, 'queue_job_status')).rejects.toThrow('must be a string')
})

it.each([1, 'yes', {}, undefined])('takes %j for a no', async (answer) => {
  const { logIn, node } = await siteWith(() => answer as never)
  const { id } = await node.workflows.start('import', null)
  expect((await (await logIn(BOB)).workflows.get('import', id).status()).state).toBe('unknown')
})

it('keeps a reader waiting while the hook fails, and shows nothing meanwhile', async () => {
  let isDown = true
  const { host, logIn, node } = await siteWith(() =>
    isDown ? Promise.reject(new Error('secret')) : true,
  )
  const run = await node.workflows.start('import', null)
  const followed = (await logIn(BOB)).workflows.get('import', run.id)
  const result = followed.result()
  await expect(followed.status()).rejects.toThrow(/^the right to follow .* try again later/)
  const headers = { Authorization: `Bearer ${tokenOf(BOB)}` }
  expect(
    (await fetch(`http://${host}/api/output/workflow.import/${run.id}`, { headers })).status,
  ).toBe(503)
  isDown = false
  await run.signal('go', 'done')
  expect(await result).toBe('done')
})

it('asks again at once after the user was disconnected', async () => {
  let isMember = true
  const { logIn, node } = await siteWith(() => isMember)
  const { id } = await node.workflows.start('import', null)
  const followed = (await logIn(BOB)).workflows.get('import', id)
  const result = followed.result()
  await until(async () => (await followed.status()).state === 'suspended')
  isMember = false
  node.users.disconnect('bob')
  await expect(result).rejects.toThrow('this user has no job')
})

it('lets an EventSource of a listed origin send its cookie, and none of any origin', async () => {
  const gateway = { functions: [], outputs: ['workflow.import'] }
  const allows = async (allowedOrigins: string[]) => {
    const { host } = await startSite({ gateway }, { allowedOrigins })
    const headers = { Origin: 'https://app.example.org', Cookie: `session=${tokenOf(BOB)}` }
    const response = await fetch(`http://${host}/api/output/workflow.import/a`, { headers })
    return [response.status, response.headers.get('access-control-allow-credentials')]
  }
  expect(await allows(['https://app.example.org'])).toEqual([404, 'true'])
  expect(await allows(['*'])).toEqual([401, null])
})
