/** What an erasure promises on every storage. */
import { randomUUID } from 'node:crypto'
import { expect, it, onTestFinished, vi } from 'vitest'
import type { Erasing, Job, Node } from '../../../src/index.ts'
import { JOB_RELAY_HEADER, jobWaiterHeaders } from '../../../src/jobs/wire/index.ts'
import { collect } from '../../support/collect.ts'
import { fail, suspended } from '../workflows/flows.ts'

export interface Site {
  /** It has the queues and the workers. */
  readonly node: Node
  readonly eraser: Erasing
  /** Returns all that is stored. Memory has nothing to read. */
  readonly stored?: () => Promise<string>
  /** Does what ten minutes would do. The tests of local queues use virtual time for that. */
  readonly freeErasedIds?: () => Promise<unknown>
}

export const WAIT = { timeout: 30_000, interval: 20 }
export const NOTHING = {
  runs: 0,
  jobs: 0,
  messages: 0,
  deadLetters: 0,
  schedules: 0,
  unfinishedCleanups: 0,
}
export const stateOf = async (job: Pick<Job, 'status'>) => (await job.status()).state
const QUIET = { onError() {} }

export function erasurePromises(site: () => Site): void {
  function setUp() {
    const { eraser, node, stored } = site()
    const name = `n${randomUUID().slice(0, 8)}`
    const secret = `secret-${randomUUID()}`
    const define: Node['workflow'] = (...given) => {
      const worker = node.workflow(...given)
      onTestFinished(() => worker.stop())
      return worker
    }
    const expectStored = async (text: string, isThere: boolean) => {
      if (stored) expect((await stored()).includes(text)).toBe(isThere)
    }
    return { define, eraser, expectStored, name, node, secret, tags: { customer: name } }
  }

  it('deletes all values of one customer after the cleanup, and nothing of another', async () => {
    const { define, eraser, expectStored, name, node, secret, tags } = setUp()
    const cleaned: unknown[] = []
    await node.declareQueue(name, { maxRetries: 0 })
    await using _ = node.consume(name, ({ payload }) => fail(`${payload}`), QUIET)
    define(`${name}-child`, (run, text) => run.step('echo', () => text))
    define(
      name,
      async (run, text) => {
        await run
          .step(
            'write',
            async (step) => {
              await step.saveCheckpoint(`${text}`)
              fail(`${text}`)
            },
            { retries: 0, checkpoint: '' },
          )
          .catch(() => {})
        await run.step('output', ({ output }) => output.write(`${text}`.repeat(500)))
        await run.child('child', `${name}-child`, text)
        await run.job('mail', name, text).catch(() => {})
        await run.answer('ask', (question) => question)
        try {
          await run.waitFor('never')
        } finally {
          cleaned.push(await run.child('cleanup', `${name}-child`, text))
        }
      },
      { ...QUIET, onCancelled: () => void cleaned.push('hook') },
    )
    const plant = async (text: string, options: { tags: Record<string, string> }) => {
      const run = await node.workflows.start(name, text, options)
      await node.send(name, text, options)
      await node.send(name, text, { ...options, delaySeconds: 3_600 })
      await node.workflows.schedule(name, options.tags.customer as string, {
        ...options,
        cron: '0 0 29 2 *',
        input: text,
      })
      await run.signal('unused', text)
      await run.request('ask', text)
      await suspended(run)
      return run
    }
    const run = await plant(secret, { tags })
    const other = await plant(`kept-${name}`, { tags: { customer: `other-${name}` } })
    const waits = Promise.allSettled([
      run.result(),
      run.request('unanswered', secret),
      collect(run.output()),
    ])
    await expectStored(secret, true)

    const counts = { ...NOTHING, runs: 2, jobs: 1, messages: 1, deadLetters: 1, schedules: 1 }
    expect(await eraser.erase({ tags }, { dryRun: true })).toEqual(counts)
    expect(await eraser.erase({ tags }, { cleanupMs: 60_000 })).toEqual({ ...counts, runs: 3 })
    expect(cleaned).toEqual([secret, 'hook'])
    expect((await waits).slice(0, 2)).toMatchObject([
      { status: 'rejected' },
      { status: 'rejected' },
    ])
    await expectStored(secret, false)
    await expectStored(`kept-${name}`, true)
    expect([await stateOf(run), await stateOf(other)]).toEqual(['unknown', 'suspended'])
    expect(await node.call('queue_dead_letters', name)).toHaveLength(2)
    expect(await eraser.erase({ tags })).toEqual(NOTHING)
  })

  it('follows a run without tags to its forks, and to the children of earlier generations', async () => {
    const { define, eraser, expectStored, name, node, secret } = setUp()
    define(`${name}-child`, (run, text) => run.step('echo', () => text))
    define(name, async (run, isLast) => {
      await run.child('own', `${name}-child`, secret)
      await run.child('joined', `${name}-child`, null, { id: 'shared' })
      return isLast ? run.step('last', () => secret) : run.continueAsNew(true)
    })
    const shared = await node.workflows.start(`${name}-child`, 0, { id: 'shared' })
    const owner = { id: 'a"\\', user: 'ada' }
    await (await node.workflows.start(name, false, owner)).result()
    const run = await node.workflows.startOrSignal(name, true, {
      ...owner,
      signal: 'go',
      value: secret,
    })
    await run.result()
    for (const id of ['f1', 'f2'])
      await (await node.workflows.fork(name, run.id, { from: 'last', id })).result()

    expect(await eraser.erase({ workflow: name, id: 'f1', user: 'ada' })).toEqual({
      ...NOTHING,
      runs: 1,
    })
    expect(await eraser.erase({ workflow: name, ...owner })).toEqual({ ...NOTHING, runs: 5 })
    await expectStored(secret, false)
    expect((await node.jobs.list(shared.queue)).jobs).toHaveLength(1)
    expect(await stateOf(shared)).toBe('completed')
  })

  it('spares the children of an earlier customer of a reused id', async () => {
    const { define, eraser, name, node, tags } = setUp()
    define(`${name}-child`, () => 0)
    define(name, (run) => run.child('child', `${name}-child`, 0))
    const earlier = { customer: `earlier-${name}` }
    for (const one of [earlier, tags]) {
      const options = { id: 'desk', signal: 'go', value: 0, tags: one }
      await (await node.workflows.startOrSignal(name, 0, options)).result()
    }
    expect(await eraser.erase({ tags })).toEqual({ ...NOTHING, runs: 2 })
    expect(await eraser.erase({ tags: earlier })).toEqual({ ...NOTHING, runs: 1 })
  })

  it.each(['tags', 'id'])('spares the ids that are reused while it erases by %s', async (by) => {
    const { define, eraser, name, node, tags } = setUp()
    const [cleaning, cleaned] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    define(
      name,
      async (run, role) => {
        if (role === 'waits') return run.waitFor('end')
        if (role === 'child') return 0
        await run.child('child', name, 'child', { id: 'child' })
        await run.step('last', () => 0)
        return run.id === 'desk' || run.waitFor('never')
      },
      {
        onCancelled() {
          cleaning.resolve()
          return cleaned.promise
        },
      },
    )
    const desk = await node.workflows.start(name, 'parent', { id: 'desk', tags })
    await desk.result()
    await suspended(await node.workflows.fork(name, 'desk', { from: 'last' }))
    const erasing = eraser.erase(by === 'id' ? { workflow: name, id: 'desk' } : { tags }, {
      cleanupMs: 60_000,
    })
    await cleaning.promise
    const next = { signal: 'go', value: 0, tags: { customer: `next-${name}` } }
    const restart = (id: string) => node.workflows.startOrSignal(name, 'waits', { ...next, id })
    const runs = [await restart('desk'), await restart('child')]
    cleaned.resolve()
    expect(await erasing).toEqual({ ...NOTHING, runs: 1 })
    for (const run of runs) {
      await run.signal('end', 'kept')
      expect(await run.result()).toBe('kept')
      await restart(run.id)
    }
  })

  it('refuses what a slow worker or sender writes later, and takes a new run', async () => {
    const { define, eraser, expectStored, name, node, secret, tags } = setUp()
    const [begun, slow] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    await node.declareQueue(name, { maxSize: 1 })
    await node.send(name, 'fills the queue')
    const worker = define(
      name,
      (run, text) =>
        text &&
        Promise.all([
          run.job('planned', name, text),
          run.step('slow', async ({ output }) => {
            begun.resolve()
            await slow.promise
            await output.write(text)
            return text
          }),
        ]),
      { ...QUIET, queue: { maxOpenPerKey: 1 } },
    )
    const options = { id: 'run', tags, fairKey: 'key' }
    const run = await node.workflows.start(name, secret, options)
    await begun.promise
    const history = async () =>
      JSON.stringify(await node.call('queue_job_history', run.queue, run.id))
    const relay = await vi.waitUntil(
      async () => /mpreg-relay\/\w+/.exec(await history())?.[0],
      WAIT,
    )

    expect(await eraser.erase({ tags }, { cleanupMs: 0 })).toEqual({
      ...NOTHING,
      runs: 1,
      unfinishedCleanups: 1,
    })
    await node.declareQueue(name, { maxSize: 10 })
    const headers = jobWaiterHeaders({ queue_name: run.queue, job_id: relay })
    await node.submit(name, secret, { messageId: 'child', headers }).catch(() => {})
    expect(await stateOf(node.job(name, 'child'))).toBe('unknown')
    const after = [await node.submit(name, 'another')]
    await expect(node.submit(name, secret, { after, headers })).rejects.toThrow('erased')
    await expect(
      node.submit(run.queue, null, {
        after,
        messageId: relay,
        headers: { [JOB_RELAY_HEADER]: run.id },
      }),
    ).rejects.toThrow('erased')
    const taken = { errorCode: 'id_taken' }
    await expect(node.workflows.start(name, secret, options)).rejects.toMatchObject(taken)
    await expect(
      node.workflows.startOrSignal(name, secret, { ...options, signal: 'go', value: 1 }),
    ).rejects.toMatchObject(taken)
    slow.resolve()
    expect(await (await node.workflows.start(name, 0, { ...options, id: 'new' })).result()).toBe(0)
    await worker.stop()
    expect(await stateOf(run)).toBe('unknown')
    await expectStored(secret, false)
  })

  it('answers the parent and the dependents of an erased job', async () => {
    const { define, eraser, name, node } = setUp()
    await node.declareQueue(name)
    define(name, (run) => run.job('job', name, 0).catch(() => 'went on'))
    const run = await node.workflows.start(name, null)
    await suspended(run)
    const id = (await node.jobs.list(name)).jobs[0]?.job_id as string
    const dependent = await node.submit(name, 0, { after: [node.job(name, id)] })
    expect(await eraser.erase({ queue: name, id })).toEqual({ ...NOTHING, jobs: 1 })
    expect(await run.result()).toBe('went on')
    await expect(dependent.result()).rejects.toThrow('it waited for job')
  })

  it('deletes a message in flight with its fingerprint, and frees its order key', async () => {
    const { eraser, expectStored, name, node, secret, tags } = setUp()
    await node.declareQueue(name, { enableDeduplication: true, maxRetries: 0 })
    const slow = Promise.withResolvers<void>()
    const seen: unknown[] = []
    await node.send(name, secret, { tags, orderKey: 'key' })
    await node.send(name, 'next', { orderKey: 'key' })
    const consumer = node.consume(
      name,
      ({ payload }) => seen.push(payload) === 1 && slow.promise.then(() => fail(secret)),
      { ...QUIET, concurrency: 2 },
    )
    await expect.poll(() => seen, WAIT).toHaveLength(1)
    expect(await eraser.erase({ tags })).toEqual({ ...NOTHING, messages: 1 })
    await expect.poll(() => seen, WAIT).toHaveLength(2)
    slow.resolve()
    await consumer.stop()
    expect(await node.call('queue_dead_letters', name)).toEqual([])
    await expectStored(secret, false)
    await node.send(name, secret, { tags })
  })

  it('takes a run out of the line of a limit', async () => {
    const { define, eraser, expectStored, name, node, tags } = setUp()
    define(name, (run) => run.step('call', () => 0, { limit: { name, perSecond: 0.001 } }))
    await (await node.workflows.start(name, null)).result()
    const run = await node.workflows.start(name, null, { tags })
    await suspended(run)
    await expectStored(`"run":"${run.id}"`, true)
    await eraser.erase({ tags })
    await expectStored(`"run":"${run.id}"`, false)
  })

  it('refuses an empty, mixed or mistyped target', async () => {
    const { eraser, node, tags } = setUp()
    for (const target of [
      undefined,
      {},
      { tags: {} },
      { tags: { ...tags, other: undefined } },
      { tags, workflow: 'a' },
      { tags, id: undefined },
      { workflow: 'a' },
    ])
      await expect(eraser.erase(target as never)).rejects.toMatchObject({
        name: 'InvalidOptionError',
      })
    await expect(node.call('queue_erase', {})).rejects.toThrow('at least one tag')
    await expect(node.call('queue_erase')).rejects.toThrow('either tags or a job')
    await expect(eraser.erase({ workflow: 'mistyped', id: 'a' })).rejects.toThrow('does not exist')
  })
}
