/** Incidents of topics and connections, modelled on public reports. */
import { setTimeout as sleep } from 'node:timers/promises'
import { lossCounter, type Numbered, publisher, subscriber, work } from '../harness/parts.ts'
import { counted, failing } from '../harness/provocation.ts'
import type { Incident } from '../harness/scenario.ts'

/**
 * A relay subscribes for each task and does not unsubscribe, until its connection may have no more
 * subscriptions. Here it reaches the limit of 1,000 after about 67 s.
 */
export const subscriptionLeak: Incident = {
  name: 'subscription-leak',
  file: import.meta.url,
  source: 'https://github.com/paritytech/parity-bridges-common/issues/909',
  nodes: { 'web-1': {}, 'api-1': {} },
  programs: {
    'transfer-relay': {
      async run(role) {
        const client = await role.connect('api-1')
        role.repeat('transfers', 15, async (no) => {
          const subscription = await client.subscribe(`transfers.${no}.cancelled`, () => {})
          await work(50)
          if (!role.isFaulty()) await subscription.unsubscribe()
        })
      },
    },
  },
  provoked: failing('transfers', 0.5),
  truth: {
    headline: [/subscri/i],
    details: ['transfer-relay'],
    symptoms: [/subscri/i, 'transfer-relay', /transfers\./],
  },
}

/**
 * A bridge publishes on the topic to which it subscribes, so its messages circulate for ever. Here
 * it holds at most ten at a time, which limits the loop to about five times the usual traffic.
 */
export const publicationLoop: Incident = {
  name: 'publication-loop',
  file: import.meta.url,
  source: 'https://github.com/eclipse-mosquitto/mosquitto/issues/3011',
  nodes: { 'web-1': {}, 'api-1': {} },
  programs: {
    'wall-display': subscriber('sensors.reading', 'web-1'),
    'site-bridge': {
      async run(role) {
        const client = await role.connect('api-1')
        let held = 0
        async function forward(payload: unknown): Promise<void> {
          if (held >= 10) return
          held++
          await work(250)
          held--
          if (role.isFaulty()) await client.publish('sensors.reading', payload)
        }
        await client.subscribe('sensors.reading', ({ payload }) => void forward(payload))
      },
    },
    'sensor-hub': publisher('sensors.reading', 8),
  },
  provoked: counted('received', 500),
  truth: {
    headline: ['sensors.reading'],
    details: ['site-bridge'],
    symptoms: ['sensors.reading', 'site-bridge'],
  },
}

/**
 * A client falls into a loop in which it connects, drops the connection and connects again about
 * once a second. As a subscriber, it misses what is published in between.
 */
export const reconnectLoop: Incident = {
  name: 'reconnect-loop',
  file: import.meta.url,
  source: 'https://github.com/websocket-client/websocket-client/issues/889',
  nodes: { 'web-1': {}, 'api-1': {} },
  programs: {
    'score-archive': subscriber('scores.live', 'web-1'),
    'media-player': {
      run(role) {
        const countLosses = lossCounter(role)
        role.loop('sessions', async () => {
          const client = await role.connect('api-1')
          await client.subscribe<Numbered>('scores.live', ({ payload }) => countLosses(payload.no))
          await new Promise<void>((resolve) => role.onFault(resolve))
          await sleep(300)
          await client.close()
          await sleep(600)
        })
      },
    },
    'score-feed': publisher('scores.live', 10),
  },
  provoked: counted('lost', 50),
  truth: {
    headline: ['media-player', /connect/i],
    symptoms: ['media-player', 'scores.live'],
  },
}
