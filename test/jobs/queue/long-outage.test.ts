/** What a queue keeps when more work fails or ends than it has room for in memory. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { createVirtualEnv, macroTurn } from '../../../src/core/base/index.ts'
import { RawJson } from '../../../src/core/wire/index.ts'
import { QUEUES_PRESETS } from '../../../src/jobs/server/front/config.ts'
import { jobOptions } from '../../../src/jobs/server/front/jobs/job-store.ts'
import { letterNotes } from '../../../src/jobs/server/front/message-operations.ts'
import {
  createMemoryData,
  type LocalQueueStorage,
  openMemoryStorage,
} from '../../../src/jobs/storage/index.ts'
import type { QueueConfig, QueueSendOptions } from '../../../src/jobs/wire/index.ts'
import { openInThread } from '../../node/storage/in-thread.ts'
import { createQueue, type TestQueue } from '../../support/queues.ts'
import { sampled } from '../../support/sampled.ts'

/** Each returns a function that opens the same data again. */
const DISKS = {
  SQLite(): () => LocalQueueStorage {
    const directory = mkdtempSync(join(tmpdir(), 'mpreg-outage-'))
    onTestFinished(() => rmSync(directory, { recursive: true }))
    const options = { directory, filename: 'queues.sqlite', node: 'ada', writeAheadLog: true }
    return () => openInThread({ ...options, synchronous: 'OFF' })
  },
  'a simulated disk'(): () => LocalQueueStorage {
    const data = createMemoryData()
    return () => openMemoryStorage(data)
  },
}

const ERRORS = ['refused', 'timeout', 'unknown host']
const numberIn = (id: string) => Number(id.slice(1))
const idsFrom = (first: number, count: number) =>
  Array.from({ length: count }, (_, n) => `m${first + n}`)

class Outage {
  readonly env = createVirtualEnv({ seed: 1 })
  readonly #name: string
  readonly #config: QueueConfig
  readonly #disk: (() => LocalQueueStorage) | undefined
  storage: LocalQueueStorage | undefined
  queue: TestQueue

  constructor(disk?: () => LocalQueueStorage, options: Partial<QueueConfig> = {}, name = 'q') {
    this.#name = name
    this.#config = { ...QUEUES_PRESETS.reliable.queue, max_retries: 0, ...options }
    this.#disk = disk
    this.queue = this.#open()
    onTestFinished(() => this.storage?.close())
  }

  #open(): TestQueue {
    const { env } = this
    const storage = this.#disk?.()
    this.storage = storage
    storage?.now.queues.define(this.#name, '{}')
    const place = storage && { storage, messages: 0, nowMs: () => env.clock.wall() * 1000 }
    return createQueue({ env, name: this.#name, config: this.#config, place })
  }

  async restart(): Promise<void> {
    this.queue.close()
    await macroTurn()
    await this.storage?.close()
    this.queue = this.#open()
  }

  send(id: string, options: QueueSendOptions = {}, isRelease = false) {
    return this.queue.enqueue({
      id,
      topic: 'q',
      payload: new RawJson(`"${id}"`),
      options,
      isRelease,
    })
  }

  /** Ends all waiting messages, and returns their ids. */
  async drain(outcome: 'complete' | 'fail'): Promise<string[]> {
    const { queue } = this
    const all: string[] = []
    for (;;) {
      const received = await queue.receive({ subscriberId: 'c', max: 1_000 })
      if (received.length === 0) return all
      for (const { message_id: id, payload } of received)
        if (payload.text === `"${id}"`) all.push(id)
      await Promise.all(
        received.map(({ message_id: id }) =>
          outcome === 'complete'
            ? queue.jobs.complete(id, 'c', undefined, '1')
            : queue.durably.reject(id, 'c', { detail: ERRORS[numberIn(id) % 3] }),
        ),
      )
      await macroTurn()
    }
  }

  async end(outcome: 'complete' | 'fail', ids: string[], options = (_id: string) => ({})) {
    await Promise.all(ids.map((id) => this.send(id, options(id))))
    expect(await this.drain(outcome)).toHaveLength(ids.length)
  }

  async letterIds(): Promise<string[]> {
    const ids = Array.fromAsync(letterNotes(this.queue.operations, {}), ({ id }) => id)
    let isDone = false
    void ids.finally(() => (isDone = true))
    while (!isDone) await this.env.advance(1)
    return ids
  }

  async pass(days: number): Promise<void> {
    this.env.shiftWall(days * 86_400)
    await this.env.advance(30_000)
  }
}

const customerOf = (id: string) => `c${numberIn(id) % 5}`
const keyed = (id: string) => ({ tags: { customer: customerOf(id) }, replace_key: `key of ${id}` })
const asJob = () => jobOptions({})

const STEP = fc.record({
  kind: fc.constantFrom(
    'fail',
    'redrive',
    'redriveAll',
    'delete',
    'erase',
    'replace',
    'move',
    'restart',
  ),
  n: fc.integer({ min: 1, max: 400 }),
})

describe.each(Object.entries(DISKS))('a queue on %s', (_, newDisk) => {
  it('reaches all its dead letters, whether they are in memory or not', async () => {
    const limit = fc.constantFrom(null, null, 1_200)
    const steps = fc.array(STEP, { minLength: 6, maxLength: 8 })
    const property = fc.asyncProperty(limit, steps, async (max, all) => {
      const outage = new Outage(newDisk(), { dead_letters_max: max })
      let model: string[] = []
      let sent = 0
      const without = (ids: readonly string[]) => [...new Set(model).difference(new Set(ids))]
      const died = (ids: string[]) => {
        model = [...without(ids), ...ids].slice(-(max ?? Number.POSITIVE_INFINITY))
      }
      for (const { kind, n } of [{ kind: 'fail', n: 1_400 }, ...all]) {
        const { durably, erasure, moves, operations } = outage.queue
        const some = model.filter((_, at) => at % 7 === n % 7).slice(0, n)
        if (kind === 'fail') {
          await outage.end('fail', idsFrom(sent, n), keyed)
          died(idsFrom(sent, n))
          sent += n
        } else if (kind === 'redrive' || kind === 'redriveAll') {
          const chosen = kind === 'redrive' ? some : model
          const redriven = kind === 'redrive' ? operations.redrive(some) : durably.redrive()
          expect(await redriven).toBe(chosen.length)
          expect(await outage.drain('fail')).toEqual(chosen)
          died(chosen)
        } else if (kind === 'delete') {
          expect(await operations.removeLetters(some)).toBe(some.length)
          model = without(some)
        } else if (kind === 'erase') {
          const customer = `c${n % 5}`
          const meant = model.filter((id) => customerOf(id) === customer)
          const selection = {
            tags: { customer },
            untilMs: Number.POSITIVE_INFINITY,
            isDryRun: false,
          }
          expect((await erasure.eraseMessages(selection)).deadLetters).toBe(meant.length)
          model = without(meant)
        } else if (kind === 'replace') {
          const [id = 'm0'] = some
          await outage.end('fail', [`m${sent}`], () => ({
            ...keyed(`m${sent}`),
            replace_key: `key of ${id}`,
          }))
          await operations.removeLetters([`m${sent++}`])
          model = without([id])
        } else if (kind === 'move') {
          const batch = (await moves?.next(n, Number.POSITIVE_INFINITY)) ?? []
          expect(batch.map(({ message }) => message.message_id)).toEqual(model.slice(0, n))
          await moves?.moved(batch)
          model = model.slice(n)
        } else await outage.restart()

        const { queue } = outage
        expect(await outage.letterIds()).toEqual(model)
        expect(queue.statistics().dead_letters).toBe(model.length)
        expect(await queue.operations.taggedLetters({ customer: 'c1' }, 9_999)).toEqual(
          model.filter((id) => customerOf(id) === 'c1'),
        )
        for (const counted of [queue.deadByError(), queue.outcomes.deaths.list()])
          expect(
            ERRORS.map((text) => counted.find(({ error }) => error === text)?.count ?? 0),
          ).toEqual(ERRORS.map((_, at) => model.filter((id) => numberIn(id) % 3 === at).length))
      }
      await outage.restart()
      expect(outage.queue.deadLetters().map(({ message }) => message.message_id)).toEqual(model)
    })
    await fc.assert(property, { numRuns: sampled(8), endOnFailure: true })
  }, 120_000)

  it('loads few of them at a start, and reads none for a new message', async () => {
    const outage = new Outage(newDisk(), { max_size: 1_000 })
    for (const first of [0, 1_000, 2_000]) await outage.end('fail', idsFrom(first, 1_000), keyed)
    await outage.restart()
    const { queues } = (outage.storage as LocalQueueStorage).now
    expect(queues.letters('q').filter((letter) => 'body' in letter)).toEqual([])
    const find = vi.spyOn(queues, 'findLetters')
    await outage.send('m3000', keyed('m3000'))
    expect(find).not.toHaveBeenCalled()
    expect(outage.queue.statistics().dead_letters).toBe(3_000)
    expect(await outage.queue.durably.redrive()).toBe(999)
  })

  it('keeps a failed run for as long as its dead letter, and then for its time', async () => {
    const outage = new Outage(newDisk(), { keep_failed_runs: true }, 'workflow.order')
    await outage.end('fail', idsFrom(0, 1_500), asJob)
    await outage.queue.operations.removeLetters(['m1'])
    await outage.pass(29)
    const states = async () =>
      (await outage.queue.jobs.reports(['m0', 'm1', 'm1499'])).map(({ state }) => state)
    expect(await states()).toEqual(['failed', 'failed', 'failed'])
    await outage.pass(2)
    expect(await states()).toEqual(['failed', 'unknown', 'failed'])
    outage.queue.reconfigure({ ...outage.queue.config, keep_jobs_seconds: 3_600 })
    await outage.pass(0)
    expect(await states()).toEqual(['unknown', 'unknown', 'unknown'])
    expect(await outage.letterIds()).toEqual([])
  })

  it('keeps a result for a day, however many jobs end after it', async () => {
    const outage = new Outage(newDisk(), { max_size: 20_000 })
    await outage.end('complete', idsFrom(0, 11_001), asJob)
    await outage.pass(0.9)
    expect(await outage.queue.jobs.reports(['m0'])).toMatchObject([{ state: 'completed' }])
    await outage.pass(0.2)
    expect(await outage.queue.jobs.reports(['m0'])).toMatchObject([{ state: 'unknown' }])
  }, 60_000)
})

describe('a queue without storage', () => {
  it.each(['q', 'workflow.order'])(
    '%s refuses new work while its dead letters are at their limit',
    async (name) => {
      const outage = new Outage(undefined, { max_size: name === 'q' ? 1_000 : 5_000 }, name)
      await outage.end('fail', idsFrom(0, 999), asJob)
      await outage.end('fail', idsFrom(999, 2), asJob)
      const refusal = {
        error_code: 'queue_full',
        error_message: expect.stringContaining('Redrive'),
      }
      expect(await outage.send('m2000')).toMatchObject(refusal)
      expect(await outage.queue.durably.sendAll([new RawJson('1')])).toMatchObject([refusal])
      expect(await outage.letterIds()).toEqual(idsFrom(0, 1_001))
      // A job that resumes is no new work.
      expect(await outage.send('m2001', asJob(), true)).toMatchObject({ success: true })
      expect(await outage.queue.operations.redrive(['m0', 'm1'])).toBe(2)
      expect(await outage.send('m2002')).toMatchObject({ success: true })
    },
  )

  it('is not blocked by results, nor by a written limit', async () => {
    const outage = new Outage(undefined, { max_size: 1_000, dead_letters_max: 1_000 })
    for (const first of [0, 1_000]) await outage.end('complete', idsFrom(first, 1_000), asJob)
    for (const first of [2_000, 3_000]) await outage.end('fail', idsFrom(first, 1_000))
    expect(await outage.letterIds()).toEqual(idsFrom(3_000, 1_000))
  })
})
