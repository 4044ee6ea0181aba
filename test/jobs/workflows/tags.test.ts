/** Who may use tags, and what happens to them in a fabric. tag-promises.ts has the storages. */
import * as fc from 'fast-check'
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/index.ts'
import { readTags, tagsProblem, tagsText } from '../../../src/jobs/wire/index.ts'
import { startSite } from '../../cluster/users/users-world.ts'
import { startQueueNode } from '../queue/start-queue-node.ts'
import { STORED, setUp } from './sim-world.ts'

const tags = { customer: 'ada' }
const headers = { 'x-mpreg-tags': JSON.stringify(tags) }

it("a user's runs get the tags of the login, and a user can neither set tags nor list by them", async () => {
  const { logIn, node } = await startSite()
  await node.workflow('note', (run) => run.tags ?? null).ready
  const ada = await logIn({ id: 'ada', submit: ['workflow.note'], tags })
  const bob = await logIn({ id: 'bob', submit: ['*'], call: ['*'], publish: ['notes'] })
  expect(await (await ada.workflows.start('note', null)).result()).toEqual(tags)
  for (const refused of [
    () => ada.workflows.start('note', null, { tags: { customer: 'bob' } }),
    () => bob.workflows.start('note', null, { tags }),
    () => bob.workflows.start('note', null, { headers }),
    () => bob.workflows.list({ tags }),
    () => bob.jobs.list('workflow.note', { tags }),
    () => bob.queues.peek('workflow.note', { tags }),
    () => bob.queues.deadLetters('workflow.note', { tags }),
  ])
    await expect(refused()).rejects.toMatchObject({ code: 'forbidden' })
  expect((await node.workflows.list({ tags })).runs).toHaveLength(1)
})

it('a node refuses a Map as tags', async () => {
  const { fabric, node } = await setUp()
  await fabric.settle(node.declareQueue('mails'))
  const options = { tags: new Map([['a', 'b']]) as never }
  await expect(fabric.settle(node.send('mails', 0, options))).rejects.toThrow('tags')
})

it('a publication brings no tags into a queue', async () => {
  const node = await startQueueNode('Ada', {})
  onTestFinished(() => node.stop())
  await using client = await connect(node.url)
  await client.declareQueue('notes')
  await client.queues.routeTopic('notes', 'notes')
  await client.publish('notes', 0, { ...headers, other: 'kept' })
  await expect
    .poll(async () => (await client.queues.peek('notes'))[0]?.headers)
    .toEqual({ other: 'kept' })
})

it('a token lists runs only if it may list jobs, and only in the queues that it sees', async () => {
  const node = await startQueueNode('Ada', {
    authTokens: { sender: 's', lister: 'l' },
    tokenRights: { sender: { call: ['queue_job_submit'] }, lister: { call: ['queue_job_list'] } },
    discoveryPolicyEnabled: true,
    discoveryPolicyDefaultAllow: true,
    discoveryPolicyRules: [{ namespace: 'workflow.hidden', visibility: ['other'] }],
  })
  onTestFinished(() => node.stop())
  for (const name of ['hidden', 'shown']) {
    await node.declareQueue(`workflow.${name}`)
    await node.workflows.start(name, null, { tags })
  }
  await using sender = await connect({ url: node.url, authToken: 's' })
  await using lister = await connect({ url: node.url, authToken: 'l' })
  await expect(sender.workflows.list({ tags })).rejects.toMatchObject({ code: 'forbidden' })
  expect((await lister.workflows.list({ tags })).runs).toMatchObject([{ workflow: 'shown' }])
})

it('a list loses no run that has the id and the time of another', async () => {
  const { fabric, node } = await setUp()
  const names = ['a', 'b', 'c']
  for (const name of names) await fabric.settle(node.declareQueue(`workflow.${name}`))
  await fabric.settle(
    Promise.all(names.map((name) => node.workflows.start(name, 0, { id: 'same', tags }))),
  )
  expect((await fabric.settle(node.workflows.list({ tags, limit: 2 }))).runs).toHaveLength(3)
})

it.each([{}, STORED])(
  'tags survive a merge, and a list rejects while a queue is unreachable: %o',
  async (settings) => {
    const { fabric } = await setUp({ ...settings, enableDefaultQueue: true }, 2)
    const list = () => fabric.settle(fabric.node(0).workflows.list({ tags }))
    await fabric.settle(fabric.node(1).declareQueue('workflow.far'))
    fabric.partition([0], [1])
    await fabric.advance(60_000)
    await expect(list()).rejects.toThrow(/workflow.far .* cannot be asked/)
    for (const node of [fabric.node(0), fabric.node(1)]) {
      await fabric.settle(node.call('queue_create', 'workflow.a'))
      await fabric.settle(node.workflows.start('a', 0, { tags }))
      await fabric.settle(node.workflows.start('a', 0, { tags }).then((run) => run.cancel()))
    }
    fabric.heal()
    const holders = () => fabric.live.filter((at) => fabric.node(at).queues?.get('workflow.a'))
    expect(await fabric.until(() => holders().length === 1, 300_000)).toBe(true)
    await fabric.advance(5_000)
    expect((await list()).runs).toHaveLength(4)
    expect(
      await fabric.settle(fabric.call(0, 'queue_peek', 'workflow.a', 9, null, false, tags)),
    ).toHaveLength(2)
  },
)

it('operators can write any tags as a text, and an unclear text is refused', async () => {
  const value = fc.string({ unit: fc.constantFrom(...'a=,%2C é😀\u00a0+'), minLength: 1 })
  await fc.assert(
    fc.property(fc.dictionary(fc.constantFrom('a', 'b.c'), value, { minKeys: 1 }), (given) => {
      expect(tagsProblem(given)).toBeUndefined()
      expect(readTags(tagsText(given))).toEqual(given)
    }),
  )
  for (const text of ['', 'a', 'a=', '=b', 'a=1,', 'a=1,a=2', 'a=%'])
    expect(readTags(text), text).toBeTypeOf('string')
})
