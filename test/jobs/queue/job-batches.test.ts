/** Checks that jobs which are submitted or completed together behave like single ones. */
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { CommandNotFoundError, connect, type SettingsInput } from '../../../src/index.ts'
import { addQueue } from '../../support/add-queue.ts'
import { start } from './job-nodes.ts'

/** The client has submitted one job, so the node has invited batches. */
async function setUp(settings: SettingsInput = {}, authToken?: string) {
  const node = await start('Ada', settings)
  onTestFinished(() => node.stop())
  await node.declareQueue('q', { maxSize: 8 })
  const client = await connect({ url: node.url, authToken })
  onTestFinished(() => client.close())
  await (await client.submit('q', 0)).status()
  const callWith = client.callWith.bind(client)
  const spy = vi.spyOn(client, 'callWith')
  const calls = (kind: string) =>
    spy.mock.calls.map(([, fun]) => fun).filter((fun) => fun.includes(kind))
  const waiting = async () => (await node.anywhere.queues.peek('q')).map(({ payload }) => payload)
  return { calls, callWith, client, node, spy, waiting }
}

describe('jobs of one turn', () => {
  it('travel in one call each way, with the rights of single jobs, and have their own answers', async () => {
    const rights = { app: { call: ['queue_job_submit', 'queue_receive'] } }
    const { calls, client } = await setUp({ authTokens: { app: 't' }, tokenRights: rights }, 't')
    const submits = [1, 2, 3, 4, 5, 6, 7, 8].map((number) => client.submit('q', number))
    await expect(submits.pop()).rejects.toThrow('maximum capacity')
    const jobs = await Promise.all(submits)
    client.consume('q', ({ payload }: { payload: number }) => ({ twice: payload * 2 }), {
      concurrency: 8,
    })
    const results = await Promise.all(jobs.map((job) => job.result()))
    expect(results).toEqual([2, 4, 6, 8, 10, 12, 14].map((twice) => ({ twice })))
    expect(jobs.map(({ isNew }) => isNew)).toEqual(Array(7).fill(true))
    expect([calls('submit'), calls('complete')]).toEqual([
      ['queue_job_submit_many'],
      ['queue_job_complete_many'],
    ])
  })

  it('keep their order among messages and jobs with options, also when the client closes', async () => {
    const { client, waiting } = await setUp()
    const payload = { n: 1 }
    const sent: Promise<unknown>[] = [client.submit('q', payload)]
    payload.n = 99
    sent.push(client.submit('q', 2), client.send('q', 3), client.submit('q', 4))
    sent.push(client.submit('q', 5, { messageId: 'five' }))
    sent.push(client.submit('q', 6), client.submit('q', 7))
    await Promise.allSettled([...sent, client.close()])
    await expect.poll(waiting).toEqual([0, { n: 1 }, 2, 3, 4, 5, 6, 7])
  })

  it('reach a queue on another node in their order', async () => {
    const { client, node } = await setUp()
    const other = await start('Bob', { peers: [node.url] })
    onTestFinished(() => other.stop())
    await addQueue(other, 'far')
    await node.queues?.isKnown('far', 60_000)
    const jobs = await Promise.all([1, 2, 3].map((number) => client.submit('far', number)))
    const ran: unknown[] = []
    await using _consumer = client.consume('far', ({ payload }) => ran.push(payload), {
      concurrency: 3,
    })
    expect([await Promise.all(jobs.map((job) => job.result())), ran]).toEqual([
      [1, 2, 3],
      [1, 2, 3],
    ])
  })

  it('go one by one after the node has refused a batch', async () => {
    const { calls, callWith, client, spy } = await setUp()
    const unknown = new CommandNotFoundError({ code: 1001, message: 'Command not found' })
    spy.mockImplementation((options, fun, ...args) =>
      fun.endsWith('_many') ? Promise.reject(unknown) : callWith(options, fun, ...args),
    )
    const jobs = await Promise.all([1, 2].map((number) => client.submit('q', number)))
    jobs.push(...(await Promise.all([3, 4].map((number) => client.submit('q', number)))))
    client.consume('q', ({ payload }) => payload, { concurrency: 3 })
    expect(await Promise.all(jobs.map((job) => job.result()))).toEqual([1, 2, 3, 4])
    expect(calls('submit_many')).toEqual(['queue_job_submit_many'])
  })

  it.each([[['j', 1, '{']], [['j', 1, 7]], [['j']], [7]])(
    'are not completed with %j',
    async (one) => {
      const { client } = await setUp()
      const completing = client.call('queue_job_complete_many', 'q', [one])
      await expect(completing).rejects.toThrow('each result as JSON text')
    },
  )

  it('name a function that the node of the queue lacks, apart from the message', async () => {
    const { client, node } = await setUp()
    const other = await start('Bob', { peers: [node.url] })
    onTestFinished(() => other.stop())
    await addQueue(other, 'far')
    await node.queues?.isKnown('far', 60_000)
    other.unregister('queue_job_complete')
    await expect
      .poll(() => client.call('queue_job_complete', 'far', 'j').catch((error) => error.explanation))
      .toEqual({ missing_function: 'queue_job_complete' })
  })
})
