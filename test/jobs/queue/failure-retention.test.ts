import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { createVirtualEnv, type LogScope, silentLog } from '../../../src/core/base/index.ts'
import { QUEUES_PRESETS } from '../../../src/jobs/server/front/config.ts'
import type { LocalQueueStorage } from '../../../src/jobs/storage/index.ts'
import type { QueueConfig } from '../../../src/jobs/wire/index.ts'
import { openInThread } from '../../node/storage/in-thread.ts'
import { createQueue } from '../../support/queues.ts'
import { CASES, end, KEEPING, left, type Retention } from './failure-retention.ts'

function openSqlite(): LocalQueueStorage {
  const directory = mkdtempSync(join(tmpdir(), 'mpreg-failures-'))
  const options = { directory, filename: 'jobs.sqlite', node: 'ada', writeAheadLog: true }
  const storage = openInThread({ ...options, synchronous: 'OFF' })
  onTestFinished(() => storage.close().then(() => rmSync(directory, { recursive: true })))
  storage.now.queues.define('q', '{}')
  return storage
}

function open(more: Partial<QueueConfig>, storage?: LocalQueueStorage, startDay = 0): Retention {
  const warn = vi.fn()
  const log: LogScope = { ...silentLog, warn, scope: () => log }
  const env = createVirtualEnv({ seed: 1, log })
  env.shiftWall(startDay * 86_400)
  const nowMs = () => env.clock.wall() * 1000
  const place = storage && { storage, messages: 0, nowMs }
  const config = { ...QUEUES_PRESETS.reliable.queue, ...KEEPING, ...more }
  return {
    queue: createQueue({ env, name: 'q', config, place }),
    nowMs,
    logged: () => warn.mock.calls.join('\n'),
    async pass(days) {
      env.shiftWall(days * 86_400)
      await env.advance(30_000)
    },
  }
}

describe('a failed run in memory', () => {
  it.each(CASES)('%s', (_, config, check) => check(open(config)))

  it('is subject to the limit on characters once it has no dead letter', async () => {
    const r = open({ dead_letters_max: 1 })
    const value = 'x'.repeat(20_000_000)
    for (const id of ['a', 'b', 'c']) {
      await end(r, 'failed', id)
      await r.queue.jobs.addParts([{ id, name: 'step/00000001', value }])
    }
    await r.pass(2)
    expect(await left(r, 'a', 'b', 'c')).toEqual(['b', 'c'])
    expect(r.logged()).toMatch(
      /such as a\).*raise the setting job_outcome_seconds.*32000000 characters/,
    )
  })
})

describe('a failed run in SQLite', () => {
  it.each(CASES)('%s', (_, config, check) => check(open(config, openSqlite())))

  it('survives a late restart, and a redrive that is slow to be stored', async () => {
    const storage = openSqlite()
    await end(open({}, storage), 'failed', 'a')
    const r = open({}, storage, 90)
    await r.pass(0)
    const { revive } = storage.queues
    const slow = vi.spyOn(storage.queues, 'revive')
    slow.mockImplementation((...given) => r.pass(0).then(() => revive(...given)))
    expect(await r.queue.durably.redrive()).toBe(1)
    expect(slow).toHaveBeenCalled()
    expect(await left(r, 'a')).toEqual(['a'])
  })

  it('survives a redrive that comes while it is being pruned', async () => {
    const storage = openSqlite()
    const r = open({}, storage)
    await end(r, 'failed', 'a')
    const late = vi.spyOn(storage.jobs, 'listFailures').mockImplementationOnce(async (name) => {
      const failures = storage.now.jobs.listFailures(name)
      await r.queue.durably.redrive()
      return failures
    })
    await r.pass(90)
    expect(late).toHaveBeenCalled()
    expect(await left(r, 'a')).toEqual(['a'])
  })
})
