/** The queue refuses the ids of erased runs for ten minutes, and their chat must go on anyway. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { createNode } from '../../../src/index.ts'
import { createPostgresServer, isPostgresNeeded } from '../../node/storage/postgres-server.ts'
import { QUIET, startSite, textsOf } from './chat-site.ts'
import { startProvider } from './mock-provider.ts'

const tags = { customer: 'ada' }
const question = { user: { id: 'ada' }, chatId: 'first', text: 'Hello' }
const REQUEST = JSON.stringify({
  ...{ chatId: 'first', runId: null, after: null, replies: [] },
  messages: [{ id: 'm', role: 'user', parts: [{ type: 'text', text: 'Again' }] }],
})

async function startDatabase(): Promise<string> {
  const database = await createPostgresServer()
  onTestFinished(() => database.dispose())
  await database.start()
  return database.url
}

async function startErasableSite(storage: string) {
  const settings = storage === 'PostgreSQL' ? { databaseUrl: await startDatabase() } : {}
  const node = await createNode({ ...QUIET, ...settings })
  const replies = Array.from({ length: 9 }, () => ({ blocks: [{ text: 'Hi' }] }))
  const { model } = (await startProvider())('chat', replies)
  const site = await startSite({ answer: { model }, tags: () => tags }, node)
  async function erase(): Promise<number> {
    const { runs } = await node.erase({ tags }, { cleanupMs: 0 })
    await site.store.save({ userId: 'ada', chatId: 'first' }, { messages: [] })
    return runs
  }
  return { ...site, erase }
}

describe.each(['memory', ...(isPostgresNeeded ? ['PostgreSQL'] : [])])('in %s', (storage) => {
  it('an erased chat takes questions at once, and one at a time', async () => {
    const { client, erase, open, worker } = await startErasableSite(storage)
    for (const _ of [1, 2]) {
      await worker.ask(question)
      const page = await open()
      await page.sendMessage({ text: 'More' })
      expect(textsOf(page.messages)).toEqual(['Hello', 'Hi', 'More', 'Hi'])
      expect(await erase()).toBe(2)
    }
    await worker.stop()
    const send = () =>
      client.call('chat.send', REQUEST).then(
        () => 200,
        (error) => error.rpcCode,
      )
    expect((await Promise.all([send(), send(), send()])).sort()).toEqual([200, 409, 409])
    expect(textsOf((await open()).messages)).toEqual(['Again'])
  })
})

it('gives a run the same id on every replica, and explains a refusal after four erasures', async () => {
  const { client, erase, worker } = await startErasableSite('memory')
  await worker.stop()
  const ids: unknown[] = []
  while (ids.length < 4) {
    ids.push(await client.call('chat.send', REQUEST))
    await erase()
  }
  expect(ids[0]).toContain('1f378d8ca4c120e25b9b10b915')
  await expect(worker.ask(question)).rejects.toMatchObject({ rpcCode: 429 })
})
