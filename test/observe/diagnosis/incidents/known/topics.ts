/** Incidents in which publications do not reach their subscribers. */
import { randomBytes } from 'node:crypto'
import { LOST } from '../harness/judge.ts'
import {
  lossCounter,
  NEW_RELEASE,
  type Numbered,
  publisher,
  subscriber,
  work,
} from '../harness/parts.ts'
import { allOf, continues, counted, stopped } from '../harness/provocation.ts'
import type { Incident } from '../harness/scenario.ts'

export const mistypedTopic: Incident = {
  name: 'mistyped-topic',
  file: import.meta.url,
  nodes: { 'web-1': {}, 'api-1': {} },
  programs: {
    fulfilment: subscriber('orders.created', 'api-1'),
    'order-api': {
      run: (role) =>
        publisher(role.release === NEW_RELEASE ? 'order.created' : 'orders.created', 10).run(role),
    },
  },
  inject: (stage) => stage.deploy(['order-api'], { release: NEW_RELEASE }),
  provoked: allOf(stopped('received'), continues('published')),
  truth: {
    headline: ['order.created'],
    details: ['order-api'],
    symptoms: ['order.created', 'orders.created', 'order-api'],
  },
}

/** The client keeps 1,000 messages for a loop, so the first ones are dropped after about 35 s. */
export const slowSubscriberLoop: Incident = {
  name: 'slow-subscriber-loop',
  file: import.meta.url,
  nodes: { 'web-1': {}, 'api-1': {} },
  programs: {
    'search-indexer': {
      async run(role) {
        const client = await role.connect('api-1')
        const countLosses = lossCounter(role)
        role.loop('indexing', async () => {
          for await (const { payload } of client.messages<Numbered>('stock.changed')) {
            countLosses(payload.no)
            await work(role.isFaulty() ? 500 : 5)
          }
        })
      },
    },
    warehouse: publisher('stock.changed', 30),
  },
  provoked: counted('lost', 50),
  truth: {
    headline: ['search-indexer'],
    details: ['stock.changed', LOST],
    symptoms: ['search-indexer', 'stock.changed'],
  },
}

/** Blocks the process while its parent lives. After SIGSTOP it could outlive a killed runner. */
function freeze(): void {
  const parent = process.ppid
  const cell = new Int32Array(new SharedArrayBuffer(4))
  while (process.ppid === parent) Atomics.wait(cell, 0, 0, 500)
  process.exit()
}

export const frozenSubscriber: Incident = {
  name: 'frozen-subscriber',
  file: import.meta.url,
  nodes: { 'web-1': {}, 'api-1': {} },
  programs: {
    'tile-viewer': {
      async run(role) {
        await subscriber('tiles.rendered', 'api-1').run(role)
        role.onFault(freeze)
      },
    },
    'tile-renderer': {
      async run(role) {
        const client = await role.connect('api-1')
        const tile = randomBytes(100_000).toString('base64')
        role.repeat('published', 8, () => client.publish('tiles.rendered', tile))
      },
    },
  },
  provoked: allOf(stopped('received'), continues('published')),
  truth: {
    headline: ['tile-viewer'],
    symptoms: ['tiles.rendered', /reads? .*slowly|disconnected/i],
  },
}
