import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, expect, it } from 'vitest'
import {
  type CallRow,
  type CallSpan,
  MANAGEMENT_ROOT,
  type TraceHop,
} from '../../../src/core/wire/index.ts'
import { type Client, connect } from '../../../src/index.ts'
import { waitUntil } from '../../../src/testing.ts'
import { addQueue } from '../../support/add-queue.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'

let front: MonitoredNode
let back: MonitoredNode
let client: Client

beforeAll(async () => {
  front = await startMonitored({ name: 'front', enableDefaultQueue: true }, (node) => {
    node.register('tax', () => sleep(15))
  })
  back = await startMonitored({ name: 'back', peers: [front.node.url] }, (node) => {
    node.register('total', async () => {
      await sleep(1)
      await node.call('tax')
    })
    node.register('checkout', async () => {
      await node.call('total')
      await (await node.submit('receipts', 1)).result()
      throw new Error('the card was declined')
    })
  })
  await addQueue(front.node, 'receipts')
  client = await connect(front.node.url)
  client.consume('receipts', () => client.call('tax'))
  for (const node of [front, back]) {
    const listed = async () => (await node.json(`${MANAGEMENT_ROOT}/nodes`)).body.nodes.length
    await waitUntil('both nodes to be listed', async () => (await listed()) === 2)
  }
})

afterAll(async () => {
  await client.close()
  await Promise.all([front.stop(), back.stop()])
})

it('shows a failed call with its nested calls and jobs, whichever node is asked', async () => {
  await expect(client.call('checkout')).rejects.toThrow('declined')
  const { calls } = (await back.json(`${MANAGEMENT_ROOT}/calls`)).body as { calls: CallRow[] }
  const id = calls.find((call) => call.function === 'checkout')?.id
  for (const node of [front, back]) {
    const { spans } = (await node.json(`${MANAGEMENT_ROOT}/timelines/${id}`)).body as {
      spans: CallSpan[]
    }
    expect(spans.map(({ depth, name, node_name }) => `${depth} ${name} on ${node_name}`)).toEqual([
      '0 checkout on back',
      '1 total on back',
      '2 tax on front',
      '1 send to queue receipts on back',
      '2 handle receipts on front',
      '3 tax on front',
      '1 wait for a job of receipts on back',
    ])
    expect(spans[0]?.error).toContain('declined')
  }
})

it('reports the nested calls of a traced call', async () => {
  const subjects = ({ hops, subject }: TraceHop): unknown[] => [subject, ...hops.flatMap(subjects)]
  const { trace } = await client.callTraced({}, 'checkout')
  expect(subjects(trace)).toEqual(expect.arrayContaining(['checkout', 'total', 'tax']))
})
