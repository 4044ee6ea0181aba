/** A queue whose SQLite file is at its size limit gets out of that by deleting. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createVirtualEnv } from '../../../src/core/base/index.ts'
import { RawJson } from '../../../src/core/wire/index.ts'
import { QUEUES_PRESETS } from '../../../src/jobs/server/front/config.ts'
import { jobOptions } from '../../../src/jobs/server/front/jobs/job-store.ts'
import { openInThread } from '../../node/storage/in-thread.ts'
import { createQueue } from '../../support/queues.ts'

const text = (characters: number) => JSON.stringify('x'.repeat(characters))

function open() {
  const env = createVirtualEnv({ seed: 1 })
  const directory = mkdtempSync(join(tmpdir(), 'mpreg-full-'))
  const file = { directory, filename: 'db', node: 'a', bytesMax: 2 ** 22 }
  const storage = openInThread({ ...file, synchronous: 'OFF', writeAheadLog: true })
  onTestFinished(() => storage.close().then(() => rmSync(directory, { recursive: true })))
  const { keys, queues } = storage.now
  queues.define('q', '{}')
  const queue = createQueue({
    env,
    name: 'q',
    config: { ...QUEUES_PRESETS.reliable.queue, keep_jobs_seconds: 60 },
    place: { storage, messages: 0, nowMs: () => env.clock.wall() * 1000 },
  })
  const submit = (id: string) => queue.sendDurably('q', 1, undefined, jobOptions({}), id)
  async function take(id: string): Promise<void> {
    await submit(id)
    await queue.receive({ subscriberId: 'c' })
  }
  const complete = async (id: string, characters: number) =>
    queue.jobs.complete(id, 'c', undefined, text(characters))
  function fill(): void {
    expect(() => {
      for (let at = 0; ; at++) keys.put('filler', `${at}`, 'x'.repeat(3_000), null)
    }).toThrow('is full')
  }
  const send = (count: number, characters: number) =>
    queue.durably.sendAll(Array.from({ length: count }, () => new RawJson(text(characters))))
  /** Fills the file, and ends the job `last`, which must be in flight, with a large result. */
  async function stall(): Promise<void> {
    fill()
    await expect(complete('last', 500_000)).rejects.toThrow('is full')
    expect(await submit('refused')).toMatchObject({ error_code: 'storage_failed' })
  }
  async function expectRecovered(): Promise<void> {
    expect(await submit('next')).toMatchObject({ success: true })
    expect(await queue.jobs.reports(['last'])).toMatchObject([{ state: 'completed' }])
  }
  async function bury(count: number, characters: number): Promise<string[]> {
    await send(count, characters)
    const ids: string[] = []
    while (ids.length < count)
      for (const { message_id: id } of await queue.receive({ subscriberId: 'c', max: 100 })) {
        await queue.durably.reject(id, 'c', { requeue: false })
        ids.push(id)
      }
    return ids
  }
  return { bury, complete, env, expectRecovered, fill, queue, send, stall, storage, take }
}

describe('a queue that cannot store a change in a full file', () => {
  it('prunes its old results, and then goes on', async () => {
    const { complete, env, expectRecovered, stall, take } = open()
    for (const id of 'abcde') await take(id).then(() => complete(id, 200_000))
    await env.advance(30_000)
    await take('last')
    await stall()
    await env.advance(45_000)
    await expectRecovered()
  })

  it('can be purged, with a large backlog and a suspended run', async () => {
    const { expectRecovered, queue, send, stall, take } = open()
    await take('asleep')
    await queue.jobs.steps.suspend({ id: 'asleep', consumer: 'c', attempt: 1 }, 0, null)
    await take('last')
    await send(4_000, 250)
    await stall()
    expect(await queue.purge()).toBe(4_001)
    await expectRecovered()
  })

  it('deletes all the dead letters that an operator has chosen', async () => {
    const { bury, expectRecovered, queue, stall, take } = open()
    const ids = await bury(2_500, 200)
    await take('last')
    await stall()
    expect(await queue.operations.removeLetters(ids)).toBe(2_500)
    await expectRecovered()
  })
})

it('indexes dead letters in a full file, so that they can leave the heap', async () => {
  const { bury, fill, storage } = open()
  await bury(100, 1)
  fill()
  const { queues } = storage.now
  const keys = queues
    .letters('q')
    .map(({ id }) => ({ id, name: `${id}`.padEnd(500), replaceKey: null, terms: [] }))
  expect(keys).toHaveLength(100)
  expect(queues.indexLetters('q', keys)).toEqual([])
})

it('prunes no job that has unsaved changes', async () => {
  const { complete, storage, take } = open()
  for (const id of 'ab') await take(id).then(() => complete(id, 1))
  const { jobs } = storage.now
  const limits = { endedUntilMs: Number.MAX_VALUE, keptMax: 9, holdsEndedUntilMs: 0 }
  jobs.pruneJobs('q', { ...limits, skippedIds: ['a'] })
  expect(jobs.readJobs('q', ['a', 'b'])).toMatchObject([{ id: 'a' }])
})
