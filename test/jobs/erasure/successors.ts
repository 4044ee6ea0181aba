/** What keeps the work of an erased customer apart from later work with the same id or tags. */

import { randomUUID } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { expect, it, onTestFinished } from 'vitest'
import type { Node, RunContext } from '../../../src/index.ts'
import type { Queue } from '../../../src/jobs/server/front/queue.ts'
import { QueueRegistry } from '../../../src/jobs/server/registry/queue-registry.ts'
import type { QueueApi } from '../../../src/jobs/server/serving/queue-api.ts'
import { queueSystem } from '../../../src/jobs/server/system.ts'
import { JOB_RELAY_HEADER } from '../../../src/jobs/wire/index.ts'
import { suspended } from '../workflows/flows.ts'
import { NOTHING, type Site, WAIT } from './promises.ts'

export function successorPromises(site: () => Site): void {
  function setUp() {
    const { eraser, node } = site()
    const name = `n${randomUUID().slice(0, 8)}`
    const api = node.system(queueSystem) as QueueApi
    const [ada, bob] = [{ customer: `ada-${name}` }, { customer: `bob-${name}` }]
    const define: Node['workflow'] = (...given) => {
      const worker = node.workflow(...given)
      onTestFinished(() => worker.stop())
      return worker
    }
    const begin = (tags: typeof ada) =>
      node.workflows.startOrSignal(name, tags === ada, { id: 'desk', signal: 'go', value: 0, tags })
    return { ada, api, begin, bob, define, eraser, name, node }
  }

  it.each([true, false])('does not cancel a successor, with force %s', async (force) => {
    const { ada, api, begin, bob, define, name } = setUp()
    define(name, (run) => run.waitFor('end'))
    const first = await begin(ada)
    await suspended(first)
    const queue = api.get(first.queue) as Queue
    const current = queue.erasure.current.bind(queue.erasure)
    const { beganMs = 0 } = (await current('desk')) ?? {}
    let next: ReturnType<typeof begin> | undefined
    queue.erasure.current = async (id) => {
      const read = await current(id)
      await first.signal('end', 0)
      await first.result()
      next = begin(bob)
      // A local queue lets the successor wait.
      await Promise.race([next, setTimeout(200)])
      return read
    }
    await api.erasures.steps.cancel(queue, { force, instances: [{ id: 'desk', beganMs }] })
    const run = await next
    await run?.signal('end', 'kept')
    expect(await run?.result()).toBe('kept')
  })

  async function replacedParent() {
    const all = setUp()
    const { ada, begin, bob, define, name, node } = all
    await node.declareQueue(name)
    define(name, (run, isFirst) =>
      isFirst ? run.job('job', name, 0, { detached: true }) : run.waitFor('end'),
    )
    const first = await begin(ada)
    await suspended(first)
    const history = JSON.stringify(await node.call('queue_job_history', first.queue, 'desk'))
    const relay = node.job(first.queue, /mpreg-relay\/\w+/.exec(history)?.[0] as string)
    await first.cancel()
    await suspended(await begin(bob))
    const job = node.job(name, (await node.jobs.list(name)).jobs[0]?.job_id as string)
    return { ...all, job, relay }
  }

  it('does not give a successor the job of a late relay', async () => {
    const { api, bob, eraser, job, node, relay } = await replacedParent()
    await api.get(relay.queue)?.jobs.steps.dropRelay(relay.id)
    await node.submit(relay.queue, null, {
      after: [job],
      messageId: relay.id,
      headers: { [JOB_RELAY_HEADER]: 'desk' },
    })
    expect(await eraser.erase({ tags: bob })).toEqual({ ...NOTHING, runs: 1 })
  })

  it.each([
    ['has other tags', true],
    ['has the first tags', false],
  ])('does not store a late result in a successor that %s', async (_, isTagged) => {
    const { ada, api, begin, bob, define, name, node } = setUp()
    await node.declareQueue(name)
    define(name, (run, isFirst) =>
      isFirst ? run.job('job', name, 0, { detached: true }) : run.waitFor('end'),
    )
    const first = await node.workflows.start(name, true, { id: 'desk', tags: isTagged ? ada : {} })
    await suspended(first)
    const { signals } = (api.get(first.queue) as Queue).jobs
    const add = signals.add.bind(signals)
    const relayed = Promise.withResolvers<unknown>()
    signals.add = async (...given) => {
      signals.add = add
      await first.cancel()
      await suspended(await begin(bob))
      const adding = add(...given)
      relayed.resolve(adding)
      return adding
    }
    await using _consumer = node.consume(name, () => 'a private result')
    await relayed.promise
    const history = await node.call('queue_job_history', first.queue, 'desk')
    expect(JSON.stringify(history)).not.toContain('a private result')
  })

  async function completedRun() {
    const all = setUp()
    const { ada, api, begin, define, name, node } = all
    define(name, (run) => run.step('last', () => 0))
    const first = await begin(ada)
    await first.result()
    const fork = () => node.workflows.fork(name, 'desk', { from: 'last' })
    return { ...all, fork, queue: api.get(first.queue) as Queue }
  }

  it.each(['replaced', 'erased'])('refuses the late fork of a run that was %s', async (how) => {
    const { ada, begin, bob, eraser, fork, queue } = await completedRun()
    const block = queue.jobs.block.bind(queue.jobs)
    queue.jobs.block = async (...given) => {
      await (how === 'erased' ? eraser.erase({ tags: ada }) : (await begin(bob)).result())
      return block(...given)
    }
    await expect(fork()).rejects.toThrow('was erased, replaced or pruned')
  })

  it('refuses a fork between the search for descendants and the deletion', async () => {
    const { fork, name, node, queue } = await completedRun()
    const eraseJobs = queue.erasure.eraseJobs.bind(queue.erasure)
    queue.erasure.eraseJobs = (jobs) => Promise.allSettled([fork()]).then(() => eraseJobs(jobs))
    await node.erase({ workflow: name, id: 'desk' })
    expect((await node.workflows.list({ workflow: name })).runs).toEqual([])
  })

  it('does not let a late fork replace a successor', async () => {
    const { ada, api, begin, bob, define, name, node } = setUp()
    define(name, async (run, isFirst) => [
      await run.step('who', () => isFirst),
      await run.waitFor('end'),
    ])
    const run = await begin(ada)
    await suspended(run)
    const { jobs } = api.get(run.queue) as Queue
    const rewind = jobs.rewind.bind(jobs)
    jobs.rewind = async (...given) => {
      jobs.rewind = rewind
      await run.cancel()
      await suspended(await begin(bob))
      return rewind(...given)
    }
    await expect(node.workflows.fork(name, 'desk', { from: 'end', replace: true })).rejects.toThrow(
      'was erased, replaced or pruned',
    )
    await run.signal('end', 0)
    expect(await run.result()).toEqual([false, 0])
  })

  it('does not let a fork reopen a run while its child cleans up', async () => {
    const { define, eraser, name, node } = setUp()
    const outcomes: string[] = []
    async function replace() {
      const fork = node.workflows.fork(name, 'desk', { from: 'child', replace: true })
      outcomes.push(await fork.then(() => 'reopened', String))
    }
    const waiter = (run: RunContext) =>
      run.waitFor('end').finally(() => run.step('clean up', replace))
    await define(`${name}-child`, waiter).ready
    define(name, (run) => run.child('child', `${name}-child`, 0, { id: 'c', detached: true }))
    const run = await node.workflows.start(name, 0, { id: 'desk' })
    await suspended(run)
    await suspended(node.workflows.get(`${name}-child`, 'c'))
    await run.cancel()
    await eraser.erase({ workflow: name, id: 'desk' })
    expect(outcomes).toEqual([expect.stringContaining('was erased, replaced or pruned')])
  })

  it('lets a fork replace a busy run, and cancel the child that it has begun meanwhile', async () => {
    const { api, define, name, node } = setUp()
    await node.declareQueue(name)
    const gates: (() => void)[] = []
    const gate = () => new Promise<void>((resolve) => gates.push(resolve))
    define(
      name,
      async (run) => {
        if (await run.step('is fork', () => gates.length > 0)) return
        for (let n = 0; n < 9; n++) {
          if (n === 4) run.job('job', name, 0).catch(() => {})
          await run.step(`${n}`, gate)
        }
      },
      { onError() {} },
    )
    const run = await node.workflows.start(name, 0)
    const states = async () => (await node.jobs.list(name)).jobs.map(({ state }) => state)
    await expect.poll(() => gates, WAIT).toHaveLength(1)
    const { jobs } = api.get(run.queue) as Queue
    const rewind = jobs.rewind.bind(jobs)
    jobs.rewind = async (...given) => {
      const { length } = gates
      gates.at(-1)?.()
      await expect.poll(() => gates, WAIT).toHaveLength(length + 1)
      if (length === 4) await expect.poll(states, WAIT).toEqual(['waiting'])
      return rewind(...given)
    }
    await node.workflows
      .fork(name, run.id, { from: 'is fork', replace: true })
      .finally(() => gates.at(-1)?.())
    expect(await states()).toEqual(['cancelled'])
  })

  it.each([
    ['other', 0],
    ['the same', 1],
  ])('judges a schedule again that is set with %s tags during its removal', async (_, count) => {
    const { ada, api, bob, name, node } = setUp()
    await node.declareQueue(name)
    const schedule = (tags: typeof ada, payload: number) =>
      node.anywhere.queues.schedule(name, 'rare', { cron: '0 0 29 2 *', payload, tags })
    await schedule(ada, 1)
    const { prototype } = QueueRegistry
    const { unschedule } = prototype
    prototype.unschedule = async function (...given) {
      prototype.unschedule = unschedule
      await schedule(count === 0 ? bob : ada, 2)
      return unschedule.apply(this, given)
    }
    const selection = { tags: ada, isDryRun: false, untilMs: Number.MAX_SAFE_INTEGER }
    expect(await api.erasures.steps.unschedule(api.get(name) as Queue, selection)).toBe(count)
    expect(await node.anywhere.queues.unschedule(name, 'rare')).toBe(count === 0)
  })

  it('follows a run to a child of another user, in an earlier generation', async () => {
    const { define, eraser, name, node } = setUp()
    define(`${name}-child`, () => 0)
    define(name, async (run, isLast) => {
      if (isLast) return
      await run.child('child', `${name}-child`, 0, { user: 'ada' })
      return run.continueAsNew(true)
    })
    const run = await node.workflows.start(name, false)
    await run.result()
    expect(await eraser.erase({ workflow: name, id: run.id })).toEqual({ ...NOTHING, runs: 2 })
  })

  it('is continued with the earlier schedules and their ticks, and spares all later work', async () => {
    const { ada: tags, api, define, name, node } = setUp()
    await node.declareQueue(name)
    await define(name, (_, input) => input).ready
    const schedule = async (text: string, id = text) => {
      const often = { cron: '* * * * * *', tags }
      await node.anywhere.queues.schedule(name, id, { ...often, payload: text })
      await node.workflows.schedule(name, id, { ...often, input: text })
    }
    const found = async () => {
      const { runs } = await node.workflows.list({ workflow: name, state: 'completed' })
      const results = runs.map(({ id }) => node.workflows.get(name, id).result())
      const messages = await node.anywhere.queues.peek(name, { limit: 100 })
      const all = [await Promise.all(results), messages.map(({ payload }) => payload)]
      return all.map((texts) => [...new Set(texts)].sort().join())
    }
    const expectFound = (texts: string) => expect.poll(found, WAIT).toEqual([texts, texts])
    await schedule('old')
    await schedule('replaced')
    const untilMs = await setTimeout(50).then(Date.now)
    await setTimeout(50)
    await node.send(name, 'hex', { tags, messageId: 'a'.repeat(64) })
    await node.workflows.start(name, 'hex', { tags, id: 'a'.repeat(64) })
    await expectFound('hex,old,replaced')
    await schedule('new', 'replaced')

    const request = { target: { tags }, cleanupMs: 0, actor: 'Ada', address: '' }
    const order = { request, savedMs: 0, untilMs, stage: { is: 'running' } }
    const keys = api.erasures.host.keys()
    await keys.put('queue.erasures', name, JSON.stringify(order), null)
    await api.erasures.sweep({ resumes: true })
    await expectFound('hex,new')
    expect(await node.erase({ tags })).toMatchObject({ schedules: 2 })
  })

  it('counts large messages in a dry run', async () => {
    const { ada: tags, eraser, name, node } = setUp()
    await node.declareQueue(name)
    for (let sent = 0; sent < 7; sent++) await node.send(name, 'x'.repeat(900_000), { tags })
    for (const dryRun of [true, false])
      expect(await eraser.erase({ tags }, { dryRun })).toEqual({ ...NOTHING, messages: 7 })
  })
}
