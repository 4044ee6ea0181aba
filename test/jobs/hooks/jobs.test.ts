/** What a hook learns of messages, jobs and batches. */
import { describe, expect, it } from 'vitest'
import { z } from 'zod'
import { aroundWork, defineContract, NonRetryableError } from '../../../src/index.ts'
import { createTestFabric } from '../../../src/testing.ts'
import { setUp } from '../workflows/sim-world.ts'
import { ACME, failing, forever, hookedWorld, QUIET, record, untilAborted } from './hooked-world.ts'

const giveUp = (): false => false
const ONE_RETRY = { maxRetries: 1, retryBackoffSeconds: 1 }

describe('a hook around jobs', () => {
  it('gives each handler its context, and is told what the work is', async () => {
    const { fabric, lines, node, tenant, works } = await hookedWorld()
    await fabric.settle(node.declareQueue('mails'))
    node.consume('mails', async () => tenant())
    const traceId = 'ab'.repeat(16)
    const headers = { locale: 'de', traceparent: `00-${traceId}-${'c'.repeat(16)}-01` }
    const job = await fabric.settle(node.submit('mails', 1, { ...ACME, headers }))
    expect(await fabric.settle(job.result())).toBe('acme')
    await fabric.settle(node.send('mails', 2))
    await fabric.advance(100)
    expect(lines).toEqual(['job mails 1: completed', 'message mails 1: completed'])
    expect(works[0]).toEqual({
      ...{ kind: 'job', name: 'mails', queue: 'mails', id: job.id, attempt: 1, ...ACME },
      ...{
        isLastAttempt: false,
        isErrorOfStep: false,
        isReplay: false,
        headers,
        traceId,
        members: [],
      },
    })
  })

  it('sees the thrown error once in each attempt, and wraps onFailed', async () => {
    const { errors, fabric, lines, node, tenant, works } = await hookedWorld()
    const error = new RangeError('no')
    const failedFor: unknown[] = []
    await fabric.settle(node.declareQueue('mails', ONE_RETRY))
    const onFailed = (...given: unknown[]) => failedFor.push([tenant(), given.length])
    node.consume('mails', failing(error), { ...QUIET, onFailed })
    await fabric.settle(node.submit('mails', 1, ACME))
    await fabric.advance(10_000)
    expect(lines).toEqual([
      'job mails 1: RangeError',
      'job mails 2: RangeError for good',
      'onFailed mails 1: completed',
    ])
    expect(errors.map((one) => one === error)).toEqual([true, true])
    expect(works.map(({ isLastAttempt }) => isLastAttempt)).toEqual([false, true, false])
    expect(failedFor).toEqual([['acme', 1]])
  })

  it('knows the last attempt of a job that has been told to wait for over an hour', async () => {
    const { fabric, lines, node } = await hookedWorld()
    const busy = Object.assign(new Error('busy'), { providerPauseMs: 600_000 })
    await fabric.settle(node.declareQueue('mails', ONE_RETRY))
    node.consume('mails', failing(busy), QUIET)
    const job = await fabric.settle(node.submit('mails', 1))
    await fabric.advance(7_200_000)
    expect(await fabric.settle(job.status())).toMatchObject({ state: 'failed' })
    expect(lines.length).toBeGreaterThan(5)
    expect(lines.filter((line) => line.endsWith('for good'))).toEqual([lines.at(-1)])
  })

  it.for([
    [
      'an error that allows no retry',
      failing(new NonRetryableError('no')),
      {},
      'NonRetryableError',
    ],
    ['a backoff that gives up', failing(new Error('no')), { backoff: giveUp }, 'Error'],
    ['a result that cannot be stored', () => 'x'.repeat(20e6), {}, 'JobResultError'],
    ['a timeout', forever, { timeoutMs: 50, backoff: giveUp }, 'HandlerTimeoutError'],
  ] as const)('learns that a job has failed for good after %s', async ([, handle, more, name]) => {
    const { fabric, lines, node } = await hookedWorld()
    await fabric.settle(node.declareQueue('mails'))
    node.consume('mails', handle, { ...QUIET, ...more })
    await fabric.settle(node.submit('mails', 1))
    await fabric.advance(60_000)
    expect(lines).toEqual([`job mails 1: ${name} for good`])
  })

  it('learns of a payload that the contract refuses, although no handler runs', async () => {
    const contract = defineContract({ queues: { mails: { payload: z.string() } } })
    await using fabric = await createTestFabric({ nodes: 1, seed: 1, contract })
    const node = fabric.node(0).untyped
    const { lines } = record(node)
    await fabric.settle(node.declareQueue('mails'))
    node.consume('mails', () => lines.push('handler'), QUIET)
    await fabric.settle(
      node.callWith({ kwargs: { queue_name: 'mails', payload: 1 } }, 'queue_send'),
    )
    await fabric.advance(60_000)
    expect(lines).toEqual(['message mails 1: SchemaError for good'])
  })

  it('does not take a cancellation for an error, whatever the handler throws', async () => {
    const { fabric, lines, node } = await hookedWorld()
    await fabric.settle(node.declareQueue('mails'))
    node.consume('mails', untilAborted, QUIET)
    const job = await fabric.settle(node.submit('mails', 1))
    await fabric.advance(1_000)
    await fabric.settle(job.cancel())
    await fabric.advance(1_000)
    expect(lines).toEqual(['job mails 1: cancelled'])
  })

  it('does not take the loss of a job to another worker for an error', async () => {
    const { fabric, node } = await setUp((index) => ({ enableDefaultQueue: index === 0 }), 2)
    const { lines } = record(fabric.node(1))
    await fabric.settle(node.declareQueue('mails', { defaultVisibilityTimeoutSeconds: 3 }))
    const consumer = fabric.node(1).consume('mails', untilAborted, QUIET)
    await fabric.settle(node.submit('mails', 1))
    await fabric.advance(1_000)
    void consumer.stop()
    fabric.stall(1, 4_000)
    await fabric.advance(20_000)
    expect(lines).toEqual(['job mails 1: interrupted'])
  })

  it('wraps a batch once, with the tags that its members share and all their errors', async () => {
    const { errors, fabric, lines, node, works } = await hookedWorld()
    await fabric.settle(node.declareQueue('rows', ONE_RETRY))
    for (const tenant of ['a', 'b', 'c'])
      await fabric.settle(node.submit('rows', tenant, { tags: { tenant, plan: 'pro' } }))
    node.consumeBatch<string>(
      'rows',
      (messages, batch) => {
        for (const one of messages)
          if (one.attempt === 1 && one.payload !== 'a') batch.fail(one, new Error(one.payload))
      },
      { ...QUIET, waitMs: 5_000 },
    )
    await fabric.advance(20_000)
    expect(lines).toEqual(['batch rows 1: AggregateError', 'batch rows 2: completed'])
    expect(errors).toMatchObject([{ errors: [{ message: 'b' }, { message: 'c' }] }])
    expect(works[0]?.tags).toEqual({ plan: 'pro' })
    expect(works[0]?.members.map(({ tags }) => tags.tenant)).toEqual(['a', 'b', 'c'])
  })

  it('does not let the next handler change a result', async () => {
    const { fabric, node } = await hookedWorld()
    const shared = { number: 0 }
    await fabric.settle(node.declareQueue('sums'))
    const jobs = await fabric.settle(Promise.all([1, 2, 3].map((n) => node.submit('sums', n))))
    node.consume('sums', ({ payload }) => Object.assign(shared, { number: payload }), {
      concurrency: 3,
    })
    const results = await fabric.settle(Promise.all(jobs.map((job) => job.result())))
    expect(results).toEqual([{ number: 1 }, { number: 2 }, { number: 3 }])
  })

  it('wraps the hooks that were added later, and ends with its scope', async () => {
    const { fabric, node } = await setUp()
    const lines: string[] = []
    const add = (name: string, worker: Parameters<typeof aroundWork>[0]) =>
      aroundWork(worker, (_, next) => lines.push(name) && next().then(() => lines.push(`/${name}`)))
    const send = () => fabric.settle(node.send('mails', 1)).then(() => fabric.advance(100))
    const remove = add('outer', node)
    add('inner', node.scope('module'))
    await fabric.settle(node.declareQueue('mails'))
    node.consume('mails', () => lines.push('work'))
    await send()
    expect(lines.splice(0)).toEqual(['outer', 'inner', 'work', '/inner', '/outer'])
    node.scope('module')
    await send()
    expect(lines.splice(0)).toEqual(['outer', 'work', '/outer'])
    remove()
    await send()
    expect(lines).toEqual(['work'])
  })

  it('is refused if it is no function, or its target does no work', async () => {
    const { node } = await setUp()
    const invalid = expect.objectContaining({ name: 'InvalidOptionError' })
    expect(() => aroundWork(node, {} as never)).toThrow(invalid)
    expect(() => aroundWork(Promise.resolve(node) as never, () => {})).toThrow(invalid)
    expect(() => aroundWork(undefined as never, () => {})).toThrow(invalid)
  })
})
