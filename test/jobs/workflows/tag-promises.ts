/** What tags guarantee, for every kind of queue storage. */
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import type { ListedRun, Node, RunQuery, Tags } from '../../../src/index.ts'
import { LATEST } from '../../../src/jobs/server/jobs/job-inspection.ts'
import { JOB_PARTS } from '../../../src/jobs/storage/index.ts'
import { sampled } from '../../support/sampled.ts'
import { define, fail, sender, suspended, uniqueName, worker } from './flows.ts'

const newTags = () => ({ customer: uniqueName('c'), tenant: 'a "b"=\\,é😀' })
const idsOf = (messages: readonly { messageId: string }[]) => messages.map((one) => one.messageId)

async function allRuns(query: RunQuery): Promise<ListedRun[]> {
  const { cursor, runs } = await sender.workflows.list(query)
  return [...runs, ...(cursor === null ? [] : await allRuns({ ...query, cursor }))]
}

export function tagPromises(nodes: () => readonly [Node, Node]): void {
  runPromises(nodes)
  messagePromises()
}

function runPromises(nodes: () => readonly [Node, Node]): void {
  it('pass to children, jobs, relays, later generations and forks', async () => {
    const [tags, jobs] = [newTags(), uniqueName('jobs')]
    await worker.declareQueue(jobs)
    const child = await define((run) => run.job('job', jobs, null))
    const { name, queue } = await define(async (run, isFirst: boolean) => {
      if (isFirst) return run.continueAsNew(false)
      return [run.tags, await run.child('child', child.name, null, { tags: { part: '1' } })]
    })
    const run = await sender.workflows.start(name, true, { tags })
    await suspended(run)
    const [store] = nodes().flatMap((node) => node.queues?.get(queue)?.jobs ?? [])
    const withRelay = () => store?.scan({ tags, states: [], before: LATEST, sinceMs: 0, max: 9 })
    await expect.poll(withRelay).toHaveLength(2)
    worker.consume(jobs, (message) => message.tags)
    const result = [tags, { ...tags, part: '1' }]
    expect(await run.result()).toEqual(result)
    expect(await (await sender.workflows.fork(name, run.id, { from: 'child' })).result()).toEqual(
      result,
    )
    const listed = (await allRuns({ tags })).map(({ workflow }) => workflow)
    expect(listed.sort()).toEqual([child.name, child.name, name, name].sort())
    expect((await sender.jobs.list(jobs, { tags })).jobs).toHaveLength(2)
    expect((await sender.jobs.details(queue, run.id))?.tags).toEqual(tags)
  })

  it('stay through a suspension, a failure and a retry', async () => {
    const tags = newTags()
    let attempts = 0
    const { name, queue } = await define(async (run) => {
      await run.waitFor('go')
      return run.step('once', () => (attempts++ === 0 ? fail('no') : run.tags), { retries: 0 })
    })
    const run = await sender.workflows.start(name, null, { tags })
    await suspended(run)
    expect(await allRuns({ tags, state: 'suspended' })).toHaveLength(1)
    await run.signal('go', null)
    await expect(run.result()).rejects.toThrow()
    expect(idsOf(await sender.queues.deadLetters(queue, { tags }))).toEqual([run.id])
    await run.retry()
    expect(await run.result()).toEqual(tags)
    expect(await allRuns({ tags })).toMatchObject([{ id: run.id, state: 'completed', tags }])
    expect(await sender.queues.deadLetters(queue, { tags })).toEqual([])
  })

  it('are those of the latest run of an id, and those of a schedule', async () => {
    const [first, second] = [newTags(), newTags()]
    const { name } = await define((run) => run.tags ?? null)
    for (const [given, tags] of [[], [first, first], [second, second], [undefined, second]]) {
      const options = { id: 'a', signal: 'go', value: null, tags: given }
      const run = await sender.workflows.startOrSignal(name, null, options)
      expect(await run.result()).toEqual(tags ?? null)
      for (const one of [first, second])
        expect(await allRuns({ tags: one })).toHaveLength(one === tags ? 1 : 0)
    }
    await sender.workflows.schedule(name, 'often', { cron: '* * * * * *', tags: first })
    await expect.poll(() => allRuns({ tags: first })).not.toEqual([])
    expect(await (await sender.workflows.triggerSchedule(name, 'often')).result()).toEqual(first)
    await sender.workflows.unschedule(name, 'often')
  })

  it('pass to the next run of an id with its data, unless they conflict or are too many', async () => {
    const many = Object.fromEntries([...'abcdefg'].map((one) => [one, one]))
    await Promise.all([
      checkReplacement(nodes(), { part: '1' }, { inherits: true }),
      checkReplacement(nodes(), { customer: 'other' }, { inherits: false }),
      checkReplacement(nodes(), many, { inherits: false }),
    ])
  })

  it('select the same runs and messages as a plain filter, on pages of any size', async () => {
    const all = uniqueName('all')
    const names = [uniqueName('left'), uniqueName('right')]
    await sender.declareQueue(`workflow.${names[0]}`)
    await worker.declareQueue(`workflow.${names[1]}`)
    const value = fc.constantFrom('1', '1', '1=1', '10')
    const anyTags = fc
      .dictionary(fc.constantFrom('a', 'b', 'ab'), value)
      .map((tags): Tags => ({ ...tags, all }))
    const runs = (await fc.sample(anyTags, { numRuns: 30, seed: 1 })).map((tags, at) => ({
      tags,
      id: `${at >> 1}`,
      workflow: names[at % 2] as string,
    }))
    await Promise.all(
      runs.map(({ workflow, ...options }) => sender.workflows.start(workflow, 0, options)),
    )
    const shown = (list: readonly { id: string; workflow: string }[]) =>
      list.map(({ id, workflow }) => `${workflow} ${id}`).sort()
    const property = fc.property(anyTags, fc.integer({ min: 1, max: 7 }), async (tags, limit) => {
      const wanted = runs.filter((run) =>
        Object.keys(tags).every((name) => run.tags[name] === tags[name]),
      )
      const workflow = names[0] as string
      const ofOne = shown(wanted.filter((run) => run.workflow === workflow))
      expect(shown(await allRuns({ tags, limit }))).toEqual(shown(wanted))
      expect(shown(await allRuns({ tags, limit, workflow }))).toEqual(ofOne)
      const waiting = await worker.queues.peek(`workflow.${workflow}`, { tags, limit: 99 })
      expect(shown(idsOf(waiting).map((id) => ({ id, workflow })))).toEqual(ofOne)
    })
    await fc.assert(property, { numRuns: sampled(8), examples: [[{ all }, 7]] })
  })
}

function messagePromises(): void {
  it('find a message while it waits, as a dead letter and after a redrive, and a blocked job', async () => {
    const [tags, queue] = [newTags(), uniqueName('mails')]
    await worker.declareQueue(queue, { maxRetries: 0 })
    const found = async () => [
      idsOf(await sender.queues.peek(queue, { tags })),
      idsOf(await sender.queues.deadLetters(queue, { tags })),
    ]
    await sender.send(queue, 0, { tags: newTags() })
    await sender.send(queue, 0, { tags, messageId: 'later', delaySeconds: 999 })
    await sender.send(queue, 0, { tags, messageId: 'now' })
    expect(await found()).toEqual([['later', 'now'], []])
    const consumer = worker.consume(queue, () => fail('no'), { onError() {} })
    await expect.poll(found).toEqual([['later'], ['now']])
    await consumer.stop()
    await sender.queues.redrive(queue)
    expect(await found()).toEqual([['later', 'now'], []])
    await sender.queues.purge(queue)
    expect(await found()).toEqual([[], []])
    await sender.submit(queue, 0, { tags, after: [await sender.submit(queue, 0)] })
    expect((await sender.jobs.list(queue, { tags })).jobs).toMatchObject([
      { state: 'blocked', tags },
    ])
  })

  it('find a waiting message behind large ones that are in flight', async () => {
    const [tags, queue] = [newTags(), uniqueName('large')]
    await worker.declareQueue(queue)
    for (let count = 0; count < 6; count++) {
      await sender.send(queue, `${count}`.repeat(900_000), { tags })
      await worker.call('queue_receive', queue)
    }
    await sender.send(queue, 0, { tags, messageId: 'waits' })
    for (const limit of [1, 10])
      expect(idsOf(await sender.queues.peek(queue, { tags, limit }))).toEqual(['waits'])
  })

  it('are refused with the reason, also in the header and in a filter', async () => {
    const { name, queue } = await define(() => 0)
    const cases: [object, string][] = [
      [Object.fromEntries([...'abcdefghi'].map((one) => [one, one])), 'the limit is 8'],
      [{ a: 'x'.repeat(129) }, 'the limit is 128'],
      [{ ['a'.repeat(41)]: 'x' }, 'at most 40'],
      [{ 'a=b': 'x' }, 'the name of tag'],
      [{ a: '\0' }, 'control characters'],
    ]
    for (const tags of [new Map([['a', 'b']]), Promise.resolve({ a: 'b' })] as never[]) {
      await expect(sender.send(queue, 0, { tags })).rejects.toThrow('tags')
      await expect(sender.workflows.start(name, 0, { tags })).rejects.toThrow('tags')
    }
    for (const [tags, reason] of cases as [Tags, string][])
      for (const refused of [
        () => sender.send(queue, 0, { tags }),
        () => sender.submit(queue, 0, { headers: { 'x-mpreg-tags': JSON.stringify(tags) } }),
        () => sender.workflows.startOrSignal(name, 0, { id: 'a', signal: 'a', value: 0, tags }),
        () => sender.queues.schedule(queue, 'a', { cron: '0 0 1 1 *', tags }),
        () => sender.workflows.list({ tags }),
      ])
        await expect(refused()).rejects.toThrow(reason)
    for (const tags of [{}, { tenant: 'acme', customer: undefined }] as Tags[]) {
      await expect(sender.workflows.list({ tags })).rejects.toThrow('tags')
      await expect(sender.jobs.list(queue, { tags })).rejects.toThrow('tags')
      await expect(sender.queues.peek(queue, { tags })).rejects.toThrow('tags')
    }
    expect(await allRuns({ workflow: name })).toEqual([])
  })
}

async function checkReplacement(
  nodes: readonly Node[],
  given: Tags,
  { inherits }: { inherits: boolean },
) {
  const tags = newTags()
  const { name, queue } = await define(async (run, fails: boolean) =>
    fails ? run.step('fail', () => fail('no'), { retries: 0 }) : run.waitFor('never'),
  )
  const start = (fails: boolean, options: { signal: string; tags: Tags }) =>
    sender.workflows.startOrSignal(name, fails, { id: 'a', value: null, ...options })
  await expect((await start(true, { signal: 'old', tags })).result()).rejects.toThrow()
  const [store] = nodes.flatMap((node) => node.queues?.get(queue)?.jobs ?? [])
  const value = '{"outcome":"answered","result":1}'
  await store?.addParts([{ id: 'a', name: `${JOB_PARTS.answer}ask/1 1`, value }])
  await start(false, { signal: 'new', tags: given })
  const run = await sender.jobs.details(queue, 'a')
  expect(run?.tags).toEqual(inherits ? { ...tags, ...given } : given)
  expect(run?.signals.map((one) => one.name)).toEqual(inherits ? ['old', 'new'] : ['new'])
  expect(await store?.partSizes('a', JOB_PARTS.answer)).toHaveLength(Number(inherits))
}
