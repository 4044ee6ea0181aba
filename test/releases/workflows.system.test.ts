/** Workflows while nodes and workers of earlier releases are replaced. */
import { readFileSync } from 'node:fs'
import { Client } from 'pg'
import { describe, expect, it } from 'vitest'
import { createRealEnv, silentLog } from '../../src/core/base/index.ts'
import type * as Mpreg from '../../src/index.ts'
import * as present from '../../src/index.ts'
import { suspended } from '../jobs/workflows/flows.ts'
import { STORAGES, startNode } from '../support/nodes.ts'
import { buildRelease } from './releases.ts'

const old: typeof Mpreg = await import(buildRelease('0.4.0').module('index.js'))
const last: typeof Mpreg = await import(buildRelease('0.5.0').module('index.js'))
const RESULT = ['booked', 'no truck', 'page', 'on']

/** It uses each kind of step of release 0.4.0, and is suspended five times. */
const order = (ran: string[]) => async (run: Mpreg.WorkflowRun) => {
  const step = <T>(name: string, work: () => T) =>
    run.step(name, () => (ran.push(`${run.id} ${name}`) ? work() : undefined), { retries: 0 })
  const booked = await step('book', () => 'booked')
  const failure = await step('ship', () => Promise.reject(new Error('no truck'))).catch(
    ({ cause }) => cause.message,
  )
  const [page, signal] = await Promise.all([run.job('print', 'pages', 'page'), run.waitFor('go')])
  for (const round of [1, 2, 3, 4]) {
    await Promise.race([
      run.sleep(`rest-${round}`, 150),
      run.waitFor('never', { step: `never-${round}` }),
    ])
    await step(`work-${round}`, () => round)
  }
  return [booked, failure, page, signal]
}

describe.each(STORAGES)('on %s', (_, storage) => {
  it.each([
    ['0.4.0 has suspended finishes on this release', old, present],
    ['0.5.0 has suspended finishes on this release', last, present],
    ['this release has suspended finishes after a rollback to 0.4.0', present, old],
    ['this release has suspended finishes after a rollback to 0.5.0', present, last],
  ])('a run that %s', async (_, before, after) => {
    const settings = await storage()
    const ran: string[] = []
    const first = await startNode(before, settings)
    await first.declareQueue('pages')
    await first.workflow('order', order(ran)).ready
    await suspended(await first.workflows.start('order', null, { id: 'a' }))
    await first.stop()
    const second = await startNode(after, settings)
    second.workflow('order', order(ran))
    second.consume('pages', ({ payload }) => payload)
    const run = second.workflows.get('order', 'a')
    await run.signal('go', 'on')
    expect(await run.result()).toEqual(RESULT)
    expect([ran.length, new Set(ran).size]).toEqual([6, 6])
  })

  it('the upgrade notes free the runs that wait for a slot after a rollback', async () => {
    const settings = await storage()
    const first = await startNode(present, settings)
    await first.declareQueue('workflow.call', { maxOpenPerKey: 1 })
    const start = (node: Mpreg.Node, id: string, more = {}) =>
      node.workflows.start('call', null, { id, fairKey: 'north', ...more })
    await start(first, 'holder')
    await start(first, 'held')
    await start(first, 'superseding', { replaceKey: 'talk' })
    await start(first, 'delayed', { delaySeconds: 1 })
    await start(first, 'tomorrow', { delaySeconds: 86_400 })
    await first.stop()
    const second = await startNode(old, settings)
    await second.workflow('call', (run) => run.sleep('rest', 100).then(() => run.id)).ready
    await start(second, 'before')
    const get = (id: string) => second.workflows.get('call', id)
    const ids = ['holder', 'held', 'superseding', 'delayed', 'before']
    if ('databaseUrl' in settings) {
      const notes = readFileSync(
        new URL('../../docs/reference/older-releases.md', import.meta.url),
        'utf8',
      )
      const client = new Client({ connectionString: settings.databaseUrl as string })
      await client.connect()
      await client
        .query(/```sql\n([^`]*slot_stage[^`]*)/.exec(notes)?.[1] ?? '')
        .finally(() => client.end())
    } else
      for (const id of ids)
        await get(id)
          .signal('begin', null)
          .catch(() => {})
    await start(second, 'after')
    for (const id of [...ids, 'after']) expect(await get(id).result()).toBe(id)
    expect((await get('tomorrow').status()).state).toBe('suspended')
  })

  it.each([
    ['0.4.0', '0.4.0', old, old],
    ['0.4.0', 'this release', old, present],
    ['0.5.0', '0.5.0', last, last],
    ['0.5.0', 'this release', last, present],
  ])(
    'new workers and those of %s share the runs of a node of %s',
    async (_, __, earlier, release) => {
      const node = await startNode(release, await storage())
      await node.declareQueue('pages')
      node.consume('pages', ({ payload }) => payload)
      const ran: [string[], string[]] = [[], []]
      await using oldWorker = await earlier.connect(node.url)
      await using newWorker = await present.connect(node.url)
      await oldWorker.workflow('order', order(ran[0]), { concurrency: 2 }).ready
      await newWorker.workflow('order', order(ran[1]), { concurrency: 2, cancellation: 'unwind' })
        .ready
      const results = Array.from({ length: 20 }, async () => {
        const run = await node.workflows.start('order', null)
        await run.signal('go', 'on')
        return run.result()
      })
      expect(await Promise.all(results)).toEqual(Array(20).fill(RESULT))
      expect([ran.flat().length, new Set(ran.flat()).size]).toEqual([120, 120])
      expect(ran.map(({ length }) => length > 0)).toEqual([true, true])
    },
  )
})

it('a worker of 0.4.0 leaves a cancelled run to one that can clean up', async () => {
  const node = await startNode(present)
  const log: string[] = []
  const refund = (run: Mpreg.WorkflowRun) =>
    run
      .waitFor('ok')
      .then(() => run.step('pay', () => log.push('paid')))
      .finally(() => run.step('release', () => log.push('released')))
  const declaring = node.workflow('refund', refund, { cancellation: 'unwind' })
  await declaring.ready
  await declaring.stop()
  await using client = await old.connect(node.url)
  const refused = Promise.withResolvers<unknown>()
  const oldWorker = client.workflow('refund', refund, { onError: refused.resolve })
  const run = await client.workflows.start('refund', null)
  await suspended(run)
  expect(await run.cancel()).toBe(true)
  await run.signal('ok', true)
  expect(await refused.promise).toMatchObject({
    message: expect.stringContaining('upgrade the worker'),
  })
  await oldWorker.stop()
  node.workflow('refund', refund, { cancellation: 'unwind' })
  await expect(run.result()).rejects.toThrow('was cancelled')
  expect(log).toEqual(['released'])
})

it('continueAsNew on a node of 0.4.0 fails the run, and says why', async () => {
  const node = await startNode(old)
  await using client = await present.connect(node.url)
  await client.workflow('loop', (run) => run.continueAsNew(null), { onError() {} }).ready
  const run = await client.workflows.start('loop', null)
  await expect(run.result()).rejects.toThrow('continueAsNew needs nodes of release 0.5.0')
})

describe('a step with a limit', () => {
  const limited = (run: Mpreg.WorkflowRun) =>
    run.step('ask', () => 'answer', { limit: { name: 'model', concurrency: 1 } })

  it('waits while all nodes are of 0.4.0, says why, and goes on after the upgrade', async () => {
    const first = await startNode(old)
    const lines: string[] = []
    const scope = { ...silentLog.scope('client.api'), warn: (line: string) => lines.push(line) }
    const log = { ...silentLog, scope: () => scope }
    await using client = await present.connect({ url: first.url, env: createRealEnv({ log }) })
    await client.workflow('ask', limited).ready
    const run = await client.workflows.start('ask', null)
    await expect
      .poll(() => lines.join(), { timeout: 30_000 })
      .toContain('limits need nodes of release 0.5.0')
    await startNode(present, { peers: [first.url], enableDefaultQueue: true })
    expect(await run.result()).toBe('answer')
  })

  it('waits for its turn although a node of 0.4.0 has its run', async () => {
    const first = await startNode(old)
    await first.declareQueue('workflow.ask')
    const second = await startNode(present, { peers: [first.url], enableDefaultQueue: true })
    await second.workflow('ask', limited).ready
    const runs = await Promise.all([1, 2, 3, 4].map((at) => first.workflows.start('ask', at)))
    for (const run of runs) expect(await run.result()).toBe('answer')
  })
})
