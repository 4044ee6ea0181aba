/** Tests the metrics for jobs, keys and presence, as Prometheus reads them from a node. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type Client, connect } from '../../../src/client-node.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { parseExposition } from './exposition-parser.ts'

let node: MonitoredNode
let client: Client

beforeAll(async () => {
  node = await startMonitored({ enableDefaultQueue: true, jobOutcomesMax: 1 })
  client = await connect(node.node.url)
})
afterAll(async () => {
  await client?.close()
  await node?.stop()
})

/** Returns the metrics by name. For per-queue metrics, it returns those of the given queue. */
async function metrics(queue?: string): Promise<Record<string, number>> {
  const text = await (await node.get('/metrics/prometheus')).text()
  const samples = parseExposition(text, 'prometheus').flatMap((family) => family.samples)
  return Object.fromEntries(
    samples.filter(({ labels }) => labels.queue === queue).map(({ name, value }) => [name, value]),
  )
}

describe('the metrics of a node', () => {
  it('count blocked jobs, and kept and dropped job outcomes', async () => {
    await client.declareQueue('books')
    const first = await client.submit('books', 1)
    const second = await client.submit('books', 2, { after: [first] })
    expect(await metrics('books')).toMatchObject({
      mpreg_queue_jobs_blocked: 1,
      mpreg_queue_job_outcomes: 0,
    })

    await using _consumer = client.consume('books', () => 'bound')
    await second.result()
    expect(await metrics('books')).toMatchObject({
      mpreg_queue_jobs_blocked: 0,
      mpreg_queue_job_outcomes: 1,
      mpreg_queue_job_outcomes_dropped_total: 1,
    })
  })

  it('count replaced messages, and those held back by a per-key limit', async () => {
    await client.declareQueue('mails', { maxInFlightPerKey: 1 })
    for (const replaceKey of ['a', 'b', 'b'])
      await client.send('mails', replaceKey, { replaceKey, fairKey: 'customer' })
    await client.call('queue_receive', 'mails', 2)
    expect(await metrics('mails')).toMatchObject({
      mpreg_queue_messages_replaced_total: 1,
      mpreg_queue_messages_held: 1,
    })
  })

  it('count members and watches', async () => {
    await client.subscribe('room', () => {}, { presence: 'eva' })
    await client.watchPresence('room', () => {})
    expect(await metrics()).toMatchObject({
      mpreg_presence_members: 1,
      mpreg_presence_watches: 1,
      mpreg_presence_watched_topics: 1,
      mpreg_presence_watched_members: 1,
    })
  })
})
