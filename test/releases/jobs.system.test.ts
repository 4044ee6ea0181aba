/** Checks the holds and the stored errors of jobs beside release 0.4.0, which knows neither. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import * as current from '../../src/index.ts'
import { jobWaiterHeaders } from '../../src/jobs/wire/index.ts'
import { PEER_TOKENS } from '../cluster/users/users-world.ts'
import { all } from '../jobs/output/events.ts'
import { completeAll, pruneAll, statesOf, WAIT } from '../jobs/queue/held-jobs.ts'
import { CAUSE, chargeCard } from '../jobs/queue/job-errors.ts'
import { failureOf } from '../jobs/queue/jobs.ts'
import { buildRelease } from './releases.ts'

const released: typeof current = await import(buildRelease('0.4.0').module('index.js'))
const QUIET = { onError() {} }

async function start(release: typeof current, more: current.SettingsInput = {}) {
  const settings = { host: '127.0.0.1', port: 0, logLevel: 'CRITICAL' } as const
  const node = await release.createNode({ ...settings, enableDefaultQueue: true, ...more })
  onTestFinished(() => node.stop())
  await node.start()
  return node
}

/** Starts a node of each release. Their queues `old` and `new` keep one ended job. */
async function startBoth(more: current.SettingsInput = {}) {
  const older = await start(released, { ...more, name: 'older' })
  const newer = await start(current, { ...more, name: 'newer', peers: [older.url] })
  const config = { keep_jobs_max: 1, max_retries: 0 }
  await older.queues?.durable.create('old', config)
  await newer.queues?.durable.create('new', config)
  await Promise.all([older.queues?.isKnown('new', 60_000), newer.queues?.isKnown('old', 60_000)])
  return { newer, older }
}

describe('beside release 0.4.0', { timeout: 200_000 }, () => {
  it('a job is not held for a waiter on the older node, once that waiter has come', async () => {
    const { newer, older } = await startBoth()
    const headers = jobWaiterHeaders({ queue_name: 'old', job_id: 'book' })
    const plain = await newer.submit('new', 1)
    const announced = await older.submit('new', 2, { headers })
    await older.submit('old', null, { after: [plain] })
    await completeAll(newer, 'new', 2)
    await pruneAll(newer, 'new')
    expect(await statesOf({ plain, announced })).toEqual({
      plain: 'unknown',
      announced: 'completed',
    })
    await newer.submit('old', null, { messageId: 'book', after: [announced] })
    await pruneAll(newer, 'new')
    expect(await statesOf({ announced })).toEqual({ announced: 'unknown' })
  })

  it('a job waits for a job on the older node', async () => {
    const { newer, older } = await startBoth()
    const headers = jobWaiterHeaders({ queue_name: 'new', job_id: 'book' })
    const after = [await newer.submit('old', 1, { headers })]
    const book = await newer.submit('new', null, { messageId: 'book', after })
    older.consume('old', () => 'page')
    newer.consume('new', ({ results }) => results)
    expect(await book.result()).toEqual(['page'])
  })

  it('output passes through the older node, and a queue there refuses it with advice', async () => {
    const { newer, older } = await startBoth()
    for (const { url } of [older, newer]) {
      await using client = await current.connect({ url })
      for (const queue of ['old', 'new'])
        client.consume(queue, ({ output }) => output.write('a'), QUIET)
      expect(await all(await client.submit('new', 1))).toEqual(['a', '(completed)'])
      const refused = await client.submit('old', 1)
      await expect(refused.result()).rejects.toThrow('upgrade the node of its queue')
      await expect(all(refused)).rejects.toThrow('upgrade any other node')
    }
  })

  it('a held job and a stored error survive a rollback and another upgrade', async () => {
    const dataDir = mkdtempSync(join(tmpdir(), 'mpreg-held-'))
    onTestFinished(() => rmSync(dataDir, { recursive: true }))
    const settings = { name: 'ada', persistenceConfig: { mode: 'sqlite', dataDir } } as const
    let node = await start(current, settings)
    await node.declareQueue('parts', { keepJobsMax: 1, maxRetries: 0 })
    await node.declareQueue('books')
    const headers = jobWaiterHeaders({ queue_name: 'books', job_id: 'book' })
    const consumer = node.consume('parts', () => chargeCard(), QUIET)
    await failureOf(await node.submit('parts', 1, { messageId: 'part', headers }))
    await consumer.stop()
    for (const release of [released, current]) {
      await pruneAll(node, 'parts')
      await node.stop()
      node = await start(release, settings)
      expect(await node.jobs.details('parts', 'part')).toMatchObject({ state: 'failed' })
    }
    expect((await node.jobs.details('parts', 'part'))?.error_details?.cause?.message).toBe(CAUSE)
    await node.submit('books', null, { messageId: 'book', after: [node.job('parts', 'part')] })
    await vi.waitFor(async () => {
      await pruneAll(node, 'parts')
      expect(await node.jobs.details('parts', 'part')).toBeUndefined()
    }, WAIT)
  })

  it('a handler fails its job, whatever the releases of its client, its node and its queue', async () => {
    const rights = {
      authTokens: { worker: 'w' },
      tokenRights: { worker: { call: ['queue_receive'] } },
      ...PEER_TOKENS,
    }
    const { newer, older } = await startBoth(rights)
    const outcomes: string[] = []
    for (const [client, release] of Object.entries({ old: released, new: current }))
      for (const [entry, node] of Object.entries({ old: older, new: newer }))
        for (const queue of ['old', 'new']) {
          await using worker = await release.connect({ url: node.url, authToken: 'w' })
          const failed = Promise.withResolvers<current.FailedJob>()
          const onFailed = failed.resolve
          await using _consumer = worker.consume(queue, () => chargeCard(), { ...QUIET, onFailed })
          await newer.submit(queue, 1)
          const { error } = await failed.promise
          expect(error.reason).toContain('the charge failed')
          if (error.cause !== undefined) outcomes.push(`${client} ${entry} ${queue}`)
        }
    expect(outcomes).toEqual(['new new new'])
  })
})
