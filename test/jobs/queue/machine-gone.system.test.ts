/**
 * Checks, in virtual time, what an operator is told and can do when a stored queue's node is lost.
 */
import { describe, expect, it, onTestFinished } from 'vitest'
import { createTestFabric } from '../../../src/testing.ts'

/**
 * Node 0 stores `pages` with three jobs. Node 1 stores `books`, whose job waits for one of them.
 */
async function setUp() {
  const fabric = await createTestFabric({
    nodes: 3,
    seed: 1,
    monitored: true,
    settings: { gossipInterval: 0.5, persistenceConfig: { mode: 'memory' } },
  })
  onTestFinished(() => fabric.close())
  await fabric.until(() => fabric.converged(), 60_000)
  const [first, second] = [fabric.node(0), fabric.node(1)]
  await fabric.settle(first.declareQueue('pages', { maxRetries: 8 }))
  await fabric.settle(second.declareQueue('pages', { maxRetries: 8 }))
  await fabric.settle(second.declareQueue('books'))
  const pages = await fabric.settle(Promise.all([1, 2, 3].map((n) => second.submit('pages', n))))
  const book = await fabric.settle(second.submit('books', 0, { messageId: 'b-1', after: pages }))
  await fabric.advance(20_000)
  const problem = (code: string) =>
    fabric
      .problems(1)
      .filter(({ until }) => until === null)
      .flatMap((one) => [one, ...one.consequences])
      .find((one) => one.code === code)
  return { book, fabric, problem, second }
}

describe('a stored queue whose machine is gone', () => {
  it('is reported with its contents, the blocked jobs, and the command that continues', async () => {
    const { fabric, problem } = await setUp()
    fabric.crash(0, { silent: true })
    await fabric.advance(90_000)
    expect(problem('queue_away')?.summary).toMatch(/about 3 waiting messages\. .*: books\/b-1\.$/)
    expect(fabric.problems(1)[0]).toMatchObject({
      code: 'peer_vanished',
      remedy: expect.stringContaining('run mpreg queue create --force pages --url ws:'),
    })
  })

  it('continues after that command: blocked jobs fail, and the declared options return', async () => {
    const { book, fabric, problem, second } = await setUp()
    fabric.crash(0, { silent: true })
    await fabric.advance(60_000)
    expect((await fabric.settle(book.status())).state).toBe('blocked')
    await fabric.settle(second.callWith({ kwargs: { force: true } }, 'queue_create', 'pages'))
    await fabric.advance(30_000)
    expect((await fabric.settle(book.status())).state).toBe('failed')
    expect(second.queues?.info('pages')?.config.max_retries).toBe(8)
    await fabric.advance(60_000)
    expect(problem('queue_away')).toBeUndefined()
  })

  it('does not run a job that was cancelled in the forced queue, when the two are merged', async () => {
    const { fabric, second } = await setUp()
    await fabric.settle(second.submit('pages', 'refund', { messageId: 'refund-7' }))
    await fabric.stop(0)
    await fabric.advance(5_000)
    await fabric.settle(second.callWith({ kwargs: { force: true } }, 'queue_create', 'pages'))
    const job = await fabric.settle(second.submit('pages', 'refund', { messageId: 'refund-7' }))
    expect(await fabric.settle(job.cancel('withdrawn'))).toBe(true)
    await fabric.start(0)
    await fabric.advance(30_000)
    await fabric.settle(second.call('queue_merge', 'pages'))
    await fabric.advance(5_000)
    const handled: unknown[] = []
    second.consume('pages', ({ payload }) => void handled.push(payload))
    await fabric.advance(5_000)
    expect(handled).toEqual([1, 2, 3])
    expect(await fabric.settle(job.status())).toMatchObject({ state: 'cancelled' })
  })

  it('is no problem during a restart, but is one if its node stays stopped', async () => {
    const { fabric, problem } = await setUp()
    await fabric.stop(0)
    await fabric.advance(60_000)
    expect(problem('queue_away')).toBeUndefined()
    await fabric.advance(90_000)
    expect(problem('queue_away')?.summary).toContain('about 3 waiting messages')
  })

  it('is reported as lost when an empty machine takes its address', async () => {
    const { fabric, problem } = await setUp()
    fabric.crash(0)
    await fabric.advance(30_000)
    fabric.machine(0).replaceDisk()
    await fabric.start(0)
    await fabric.settle(fabric.node(0).declareQueue('pages'))
    await fabric.advance(30_000)
    expect(problem('queue_messages_lost')?.summary).toMatch(/'pages' was lost.*3 waiting messages/)
  })

  it('is not reported as lost after a restart with its storage, nor after a deletion', async () => {
    const { fabric, problem, second } = await setUp()
    await fabric.restart(0)
    await fabric.advance(30_000)
    expect(await fabric.settle(second.anywhere.queues.peek('pages'))).toHaveLength(3)
    await fabric.settle(second.anywhere.queues.remove('pages'))
    await fabric.advance(30_000)
    expect(problem('queue_messages_lost')).toBeUndefined()
  })
})
