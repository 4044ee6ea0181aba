/** Tests the limits on open runs, for every kind of queue storage. compare.ts has the model. */
import { describe, expect, it, vi } from 'vitest'
import { WAIT_FOR_SLOT } from '../../../../src/core/wire/index.ts'
import {
  type Job,
  JobCancelledError,
  type Node,
  type RunContext,
  type StartOptions,
} from '../../../../src/index.ts'
import { define, fail, sender, suspended, uniqueName, worker } from '../flows.ts'
import { deadlockPromises } from './deadlock-promises.ts'
import { lendingPromises } from './lending-promises.ts'
import { lineagePromises, siblingPromises } from './sibling-promises.ts'

const ONE = { queue: { maxOpenPerKey: 1 } }
const NORTH = { fairKey: 'north' }

const until = (holds: () => unknown) => vi.waitUntil(holds, { timeout: 30_000, interval: 5 })
const holdersFor = async ({ id, queue }: Job) =>
  (await sender.jobs.details(queue, id))?.slot_holders
const behind = (run: Job, holder: Job) =>
  until(async () => (await holdersFor(run))?.[0] === holder.id)

export function slotPromises(nodes: () => readonly Node[]): void {
  describe('slots of open runs', () => limitPromises(nodes))
  describe('slots and the size of a queue', () => sizePromises(nodes))
  describe('slots of children', childPromises)
  describe('lent slots', lendingPromises)
  describe('siblings that share a slot', siblingPromises)
  describe('runs that have a slot from each other', lineagePromises)
  describe('deadlocks', deadlockPromises)
  describe('slots and cancellations', cancellationPromises)
}

function limitPromises(nodes: () => readonly Node[]): void {
  it('say whether a run waits for a slot, for its delay or for the run that it supersedes', async () => {
    const cleaning = async (run: RunContext) => {
      try {
        await run.waitFor('go')
      } finally {
        await run.shield((run) => run.waitFor('clean'))
      }
    }
    const { name, queue } = await define(cleaning, { ...ONE })
    const start = (options: StartOptions) => sender.workflows.start(name, null, options)
    const details = ({ id }: Job) => sender.jobs.details(queue, id)
    const first = await start({ ...NORTH, replaceKey: 'chat' })
    await until(async () => (await details(first))?.steps.length === 1)
    await suspended(first)
    expect(await details(first)).not.toHaveProperty('wait_reason')
    expect(await details(await start(NORTH))).toMatchObject({
      wait_reason: 'a slot of its key',
      slot_holders: [first.id],
    })
    expect(await details(await start({ fairKey: 'south', delaySeconds: 3_600 }))).toMatchObject({
      wait_reason: 'the end of its start delay',
      delayed_until: expect.closeTo(Date.now() / 1000 + 3_600, -3),
    })
    expect(await details(await start({ replaceKey: 'chat' }))).toMatchObject({
      wait_reason: 'the end of the other runs with its replaceKey',
      slot_holders: [first.id],
    })
  })

  it('let one visitor after another use a fitting room, although each waits in it', async () => {
    const door: string[] = []
    const { name } = await define(async (run, visitor: number) => {
      await run.step('enter', () => door.push(`${visitor} in`))
      await run.waitFor('dressed')
      await run.step('leave', () => door.push(`${visitor} out`))
    }, ONE)
    const visitors = [0, 1, 2, 3]
    const runs = await Promise.all(visitors.map((one) => sender.workflows.start(name, one, NORTH)))
    for (const [at, run] of runs.entries()) {
      await until(() => door.includes(`${at} in`))
      await suspended(run)
      for (const later of runs.slice(at + 1)) expect(await holdersFor(later)).toEqual([run.id])
      await run.signal('dressed', null)
      await run.result()
    }
    expect(door).toEqual(visitors.flatMap((one) => [`${one} in`, `${one} out`]))
  })

  it('are what operators see the other runs wait for', async () => {
    const { name, queue } = await define((run) => run.waitFor('go'), ONE)
    const start = () => sender.workflows.start(name, null, NORTH)
    const [first, second] = [await start(), await start()]
    await behind(second, first)
    const [own] = nodes().flatMap((node) => node.queues?.get(queue) ?? [])
    expect(await own?.openGroups()).toContainEqual(
      expect.objectContaining({ reason: WAIT_FOR_SLOT, count: 1, id: second.id }),
    )
  })

  it('are taken only after a delay', async () => {
    const { name } = await define(() => Date.now(), ONE)
    await sender.workflows.start(name, null, { ...NORTH, delaySeconds: 86_400 })
    const startedMs = Date.now()
    const run = await sender.workflows.start(name, null, { ...NORTH, delaySeconds: 0.1 })
    expect(await run.result()).toBeGreaterThanOrEqual(startedMs + 95)
  })

  it('are free again when a run expires', async () => {
    const { name, stop } = await define(() => {}, {
      queue: { ...ONE.queue, messageTtlSeconds: 0.05 },
    })
    await stop()
    const runs = await Promise.all([0, 1].map(() => sender.workflows.start(name, null, NORTH)))
    for (const run of runs) await until(async () => (await run.status()).state === 'expired')
  })

  it('are needed again after a redrive', async () => {
    let isBroken = true
    const { name, queue } = await define(
      (run, waits) => (waits ? run.waitFor('go') : isBroken && fail('broken')),
      ONE,
    )
    const failed = await sender.workflows.start(name, false, NORTH)
    const next = await sender.workflows.start(name, true, NORTH)
    await until(async () => (await holdersFor(next)) === undefined)
    isBroken = false
    await sender.queues.redrive(queue)
    await behind(failed, next)
    await next.signal('go', null)
    expect(await failed.result()).toBe(false)
  })

  it('go to a retried run first, also if it is older than the limit', async () => {
    let isBroken = true
    const { name, queue } = await define(
      (run, waits) => (waits ? run.waitFor('go') : isBroken && fail('broken')),
      { queue: { fairShare: true } },
    )
    const start = (waits: boolean) => sender.workflows.start(name, waits, NORTH)
    const old = await start(false)
    await expect(old.result()).rejects.toThrow('broken')
    await sender.declareQueue(queue, ONE.queue)
    const holder = await start(true)
    await behind(await start(true), holder)
    isBroken = false
    await old.retry()
    await behind(old, holder)
    await holder.signal('go', null)
    expect(await old.result()).toBe(false)
  })

  it('refuse options that cannot work', async () => {
    const { name, queue } = await define(() => {})
    await expect(sender.declareQueue(queue, { maxOpenPerKey: 0 })).rejects.toThrow(/whole number/)
    await expect(sender.declareQueue('mails', ONE.queue)).rejects.toThrow(/queue of a workflow/)
    const start = (length: number) =>
      sender.workflows.start(name, null, { replaceKey: '語'.repeat(length) })
    await expect(start(256)).rejects.toThrow(/1 to 255 characters/)
    await (await start(255)).result()
  })
}

function sizePromises(nodes: () => readonly Node[]): void {
  const LATER = { delaySeconds: 86_400 }

  /** Defines a workflow, and takes the only slot of the key `north`. */
  async function occupied(queue: object) {
    const flow = await define((run) => run.waitFor('go'), { queue: { ...ONE.queue, ...queue } })
    const start = (options: object) => sender.workflows.start(flow.name, null, options)
    const holder = await start({ ...NORTH, replaceKey: 'holder' })
    await until(async () => (await sender.jobs.details(flow.queue, holder.id))?.step_count)
    await suspended(holder)
    const outcomeOf = (options: object) =>
      start(options).then(
        () => 'accepted',
        (error) => error.errorCode,
      )
    /** On PostgreSQL, the total is only as exact as the latest poll. */
    const poll = () =>
      Promise.all(nodes().map((node) => node.queues?.get(flow.queue)?.shared?.refresh()))
    await poll()
    return { holder, outcomeOf, poll, start }
  }

  it.each([
    ['of one key', { maxSizePerKey: 5 }, 'key_full', () => NORTH],
    ['of one key', { maxSize: 5 }, 'queue_full', () => NORTH],
    ['of many keys', { maxSize: 5 }, 'queue_full', (key: string) => ({ ...LATER, fairKey: key })],
    [
      'that supersede',
      { maxSize: 5 },
      'queue_full',
      (key: string) => ({ ...LATER, replaceKey: key }),
    ],
  ])('bound a burst of runs %s with %o', async (_, queue, code, optionsOf) => {
    const { holder, outcomeOf, poll } = await occupied(queue)
    const burst = Array.from({ length: 30 }, (_, at) => outcomeOf(optionsOf(`${at}`)))
    const outcomes = await Promise.all(burst)
    const accepted = outcomes.filter((outcome) => outcome !== code)
    // A poll that overlaps the burst can make the node forget what it has just added.
    const isPolled = code === 'queue_full' && nodes()[0]?.queues?.get(holder.queue)?.shared
    expect(outcomes.slice(0, 5)).toEqual(Array(5).fill('accepted'))
    expect(accepted.length).toBeLessThanOrEqual(isPolled ? 15 : 5)
    await poll()
    expect(await outcomeOf(optionsOf('late'))).toBe(code)
    await holder.signal('go', 'resumed')
    expect(await holder.result()).toBe('resumed')
  })

  it.each([{ maxSizePerKey: 10 }, { maxSize: 10 }])(
    'leave room for a successor and for another key with %o',
    async (queue) => {
      const { holder, outcomeOf, poll, start } = await occupied(queue)
      const talk = { ...NORTH, replaceKey: 'talk' }
      const older = await start(talk)
      const others = await Promise.all(Array.from({ length: 9 }, () => start(NORTH)))
      await poll()
      await start({ ...LATER, fairKey: 'south', replaceKey: 'far' })
      for (const other of [{ replaceKey: 'new' }, { replaceKey: 'far' }, { user: 'ada' }])
        expect(await outcomeOf({ ...talk, ...other })).toMatch(/_full$/)
      await start(talk)
      await start({ ...NORTH, replaceKey: 'holder' })
      for (const run of [older, holder]) await expect(run.result()).rejects.toThrow('a newer run')
      await Promise.all(others.map((run) => run.cancel()))
      await poll()
      await start(NORTH)
    },
  )
}

function childPromises(): void {
  it.each([
    ['tied', {}],
    ['detached', { detached: true }],
    ['detached and delayed', { detached: true, delaySeconds: 0.3 }],
  ])('never make a run wait for its %s descendants, in any workflow', async (_, options) => {
    const [a, b] = [uniqueName('a'), uniqueName('b')]
    const descend = (run: RunContext, [next, ...rest]: [string, string?][]) =>
      next === undefined
        ? 'leaf'
        : run.child('child', next[0], rest, { ...options, fairKey: next[1] })
    for (const name of [a, b]) await define(descend, ONE, name)
    const path = [[a, 'north'], [b, 'north'], [a, 'north'], [b], [b, 'north'], [a, 'north']]
    const runs = await Promise.all([0, 1].map(() => sender.workflows.start(a, path, NORTH)))
    for (const run of runs) expect(await run.result()).toBe('leaf')
  })

  it.each([{ maxSizePerKey: 2 }, { maxSize: 2 }])(
    'let a run race its detached child, although its line has reached %o',
    async (size) => {
      const name = uniqueName('racer')
      const race = async (run: RunContext, isParent: boolean) => {
        if (!isParent) return 'leaf'
        await run.waitFor('go')
        const child = run.child('child', name, false, { ...NORTH, detached: true })
        return Promise.race([child, run.waitFor('stop')])
      }
      const { queue } = await define(race, ONE, name)
      const parent = await sender.workflows.start(name, true, NORTH)
      for (let n = 0; n < 2; n++)
        await behind(await sender.workflows.start(name, false, NORTH), parent)
      for (const client of [worker, sender]) await client.declareQueue(queue, size)
      await parent.signal('go', null)
      expect(await parent.result()).toBe('leaf')
    },
  )

  it('limit the children that have another key than their parent', async () => {
    const name = uniqueName('fan')
    const fanOut = (run: RunContext, isChild: boolean) =>
      isChild ? run.waitFor('go') : run.child('child', name, true, { ...NORTH, id: 'child' })
    await define(fanOut, ONE, name)
    const holder = await sender.workflows.start(name, true, NORTH)
    await sender.workflows.start(name, false, { fairKey: 'south' })
    await behind(sender.workflows.get(name, 'child'), holder)
  })
}

function cancellationPromises(): void {
  it.each([
    ['the limit of its key', { maxInFlightPerKey: 1 }, 10],
    ['a full worker', {}, 1],
    ['maxInFlight', { maxInFlight: 1 }, 10],
    ['maxDeliveriesPerSecond', { maxDeliveriesPerSecond: 0.001 }, 10],
    ['a full queue', { maxSizePerKey: 1 }, 1],
  ])('clean up a run despite %s', async (_, limits, concurrency) => {
    const events: string[] = []
    const long = Promise.withResolvers<void>()
    const { name, queue } = await define(
      async (run, isLong) => {
        if (isLong) return run.step('long', () => events.push('long') && long.promise)
        return run
          .waitFor('never')
          .finally(() => run.shield((own) => own.step('clean', () => events.push('clean'))))
      },
      { concurrency, queue: { fairShare: true } },
    )
    const start = (isLong: boolean) => sender.workflows.start(name, isLong, NORTH)
    const [asleep, woken] = [await start(false), await start(false)]
    await Promise.all([asleep, woken].map(suspended))
    for (const client of [worker, sender]) await client.declareQueue(queue, limits)
    const busy = [await start(true)]
    await until(() => events.length > 0)
    busy.push(await start(true))
    await woken.signal('unused', null)
    for (const run of [asleep, woken]) await run.cancel()
    for (const run of [asleep, woken]) await expect(run.result()).rejects.toThrow(JobCancelledError)
    expect(events).toEqual(['long', 'clean', 'clean'])
    long.resolve()
    await worker.declareQueue(queue, { maxDeliveriesPerSecond: null })
    await Promise.all(busy.map((run) => run.result()))
  })

  it('leave one of many concurrent starts with a replaceKey', async () => {
    const { name } = await define((run) => run.waitFor('go'))
    const start = (at: number) =>
      (at % 2 ? sender : worker).workflows.start(name, null, { replaceKey: 'talk' })
    const runs = await Promise.all(Array.from({ length: 20 }, (_, at) => start(at)))
    const open = new Set(runs)
    const errors = new Set<string | undefined>()
    for (const run of runs)
      run
        .result()
        .catch(
          (error: Error) => open.delete(run) && errors.add(/a newer run/.exec(error.message)?.[0]),
        )
    await until(() => open.size <= 1)
    expect([open.size, ...errors]).toEqual([1, 'a newer run'])
    for (const run of open) {
      expect(runs.slice(-2)).toContain(run)
      await run.signal('go', 'newest')
      expect(await run.result()).toBe('newest')
    }
  })
}
