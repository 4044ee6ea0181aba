/** Large requests and answers that are ready together cost no connection, and no other call. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import { SendBudget } from '../../../src/core/transport/send-budget.ts'
import { type Client, connect, type Node } from '../../../src/index.ts'
import { waitUntil } from '../../../src/tools/testing/wait-until.ts'
import { start, stopAll } from '../../jobs/queue/job-nodes.ts'

const BUFFER_BYTES = 4_000_000
const ANSWER = 'x'.repeat(2_000_000)

let nodes: Record<'near' | 'far', Node>
let ready = Promise.withResolvers<void>()
let waiting = 0

beforeAll(async () => {
  const far = await start('Far', { sendBufferBytesMax: BUFFER_BYTES })
  far.register('report', async (isLarge: boolean) => {
    waiting++
    await ready.promise
    return isLarge ? ANSWER : 'small'
  })
  nodes = { far, near: await start('Near', { peers: [far.url] }) }
  ready.resolve()
  await waitUntil('the function is known', () =>
    nodes.near.call('report', false).catch(() => false),
  )
})
afterAll(() => stopAll([nodes.near, nodes.far]))

/** Makes large calls and then five small ones, and has them all answered in one turn. */
async function answersTo(client: Client, large: number): Promise<string[]> {
  ready = Promise.withResolvers()
  waiting = 0
  const calls = Array.from({ length: large + 5 }, (_, n) =>
    client
      .call('report', n < large)
      .then((text) => (text === ANSWER ? 'large' : `${text}`), String),
  )
  await waitUntil('all calls run', () => waiting === calls.length)
  ready.resolve()
  return Promise.all(calls)
}

it.each(['near', 'far'] as const)(
  'answers beyond the buffer wait, and beyond four times that only large ones fail (%s node)',
  async (at) => {
    await using client = await connect(nodes[at].url)
    const small = Array(5).fill('small')
    expect(await answersTo(client, 8)).toEqual([...Array(8).fill('large'), ...small])
    const answers = await answersTo(client, 30)
    expect(answers.slice(30)).toEqual(small)
    for (const answer of answers.slice(0, 30)) expect(answer).toMatch(/^large$|SendBufferFullError/)
    expect(answers[29]).toContain('SendBufferFullError')
    expect(client.stats().reconnects).toBe(0)
  },
)

it('a worker keeps its connection when its results exceed its buffer', async () => {
  await using worker = await connect(nodes.far.url)
  await worker.declareQueue('pages')
  const jobs = await Promise.all(Array.from({ length: 200 }, (_, n) => worker.submit('pages', n)))
  let runs = 0
  const render = () => ANSWER.slice(++runs, 240_000)
  const consumer = worker.consume('pages', render, { concurrency: jobs.length })
  await waitUntil('all have run', () => runs === jobs.length)
  await consumer.stop()
  const { messages_acknowledged: done } = nodes.far.queues?.get('pages')?.statistics() ?? {}
  expect([done, runs, worker.stats().reconnects]).toEqual([200, 200, 0])
})

it('notifications still close a connection at the limit, not counting answers that wait', () => {
  const budget = new SendBudget(1_000)
  expect(budget.admits(3_000, 0, true)).toBe(true)
  expect(budget.admits(10, 4_000, false)).toBe(true)
  expect(budget.admits(10, 4_001, false)).toBe(false)
  // The answer has left meanwhile.
  expect(budget.admits(10, 0, false)).toBe(true)
  expect(budget.admits(10, 1_001, false)).toBe(false)
})
