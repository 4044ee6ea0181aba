/**
 * A queue that leaves may send the outcome of a job more than once, and may stay after it has sent
 * it. These tests check, in virtual time, that no copy of an outcome undoes a later retry.
 */
import { describe, expect, it, onTestFinished } from 'vitest'
import { createTestFabric } from '../../../src/testing.ts'

const QUEUE = 'workflow.print'

/**
 * Two nodes declare the queue while they are apart, so that of node 1 will be merged into that of
 * node 0. The run `slow` keeps that merge from ending, and the run `x` ends during it.
 */
async function setUp(ending: 'cancelled' | 'failed') {
  const fabric = await createTestFabric({
    nodes: 2,
    seed: 1,
    start: false,
    monitored: true,
    settings: { monitoringEnabled: false, persistenceConfig: { mode: 'memory' } },
  })
  onTestFinished(() => fabric.close())
  fabric.partition([0], [1])
  for (const index of [0, 1]) {
    await fabric.start(index)
    const options = { maxRetries: 0, defaultVisibilityTimeoutSeconds: 3_600 }
    await fabric.settle(fabric.node(index).declareQueue(QUEUE, options))
    await fabric.advance(1_000)
  }
  const [slow, x] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const source = fabric.node(1)
  for (const id of ['slow', 'x']) await fabric.settle(source.submit(QUEUE, id, { messageId: id }))
  const consumer = source.consume(QUEUE, ({ payload }) => (payload === 'x' ? x : slow).promise, {
    concurrency: 2,
    onError() {},
  })
  await fabric.advance(1_000)
  void consumer.stop().catch(() => {})
  fabric.heal()
  expect(
    await fabric.until(() => source.queues?.get(QUEUE)?.moves?.isLeaving === true, 60_000),
  ).toBe(true)
  await fabric.advance(1_000)
  const job = (index: number) => fabric.node(index).job(QUEUE, 'x')
  if (ending === 'cancelled') await fabric.settle(job(1).cancel())
  x.reject(new Error('no paper'))
  await fabric.advance(5_000)
  const copy = await fabric.settle(
    Promise.resolve(fabric.node(0).queues?.get(QUEUE)?.jobs.stored('x')),
  )
  expect(copy?.state).toBe(ending)

  const stateAt = async (index: number) => (await fabric.settle(job(index).status())).state
  /** Resolves with the state of the job, and the dead letters that it has, after the merge. */
  async function afterMerge() {
    slow.resolve()
    const isMerged = () => fabric.node(1).queues?.get(QUEUE) === undefined
    expect(await fabric.until(isMerged, 4_000_000)).toBe(true)
    await fabric.advance(5_000)
    const letters = fabric.node(0).queues?.get(QUEUE)?.deadLetters()
    return [await stateAt(0), letters?.filter(({ message }) => message.message_id === 'x').length]
  }
  return { afterMerge, fabric, job, stateAt }
}

describe.each(['cancelled', 'failed'] as const)('a %s job of a queue that is merged', (ending) => {
  it.each([0, 1])('is retried through node %i only once the other copy is gone', async (index) => {
    const { afterMerge, fabric, job, stateAt } = await setUp(ending)
    await expect(fabric.settle(job(index).retry())).rejects.toThrow('being merged; ask again')
    expect(await afterMerge()).toEqual([ending, ending === 'failed' ? 1 : 0])
    expect(await fabric.settle(job(index).retry())).toBe(true)
    expect([await stateAt(0), await stateAt(1)]).toEqual(['waiting', 'waiting'])
  })

  it('stays retried if the leaving node returns and sends its outcome again', async () => {
    const { afterMerge, fabric, job } = await setUp(ending)
    fabric.crash(1)
    await fabric.advance(300_000)
    expect(await fabric.settle(job(0).retry())).toBe(true)
    await fabric.start(1)
    expect(await afterMerge()).toEqual(['waiting', 0])
  })

  it('keeps its new run if the leaving node returns and sends the old outcome again', async () => {
    const { afterMerge, fabric } = await setUp(ending)
    fabric.crash(1)
    await fabric.advance(300_000)
    const { workflows } = fabric.node(0)
    const run = await fabric.settle(
      workflows.startOrSignal('print', 'x', { id: 'x', signal: 'go' }),
    )
    expect(run.isNew).toBe(true)
    await fabric.start(1)
    expect(await afterMerge()).toEqual(['waiting', 0])
  })

  it('stays retried if its queue gave the merge up, and is merged later', async () => {
    const { afterMerge, fabric, job } = await setUp(ending)
    fabric.crash(0)
    await fabric.advance(300_000)
    expect(await fabric.settle(job(1).retry())).toBe(true)
    await fabric.start(0)
    expect(await afterMerge()).toEqual(['waiting', 0])
  })
})
