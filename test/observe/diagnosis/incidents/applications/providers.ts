/** Incidents whose cause is a service that the application asks over HTTP. */
import { onReplicas, web } from '../causes/replicas.ts'
import { FAILS, SLOW } from '../harness/judge.ts'
import { work } from '../harness/parts.ts'
import { counted, failing, medianRose } from '../harness/provocation.ts'
import type { Incident } from '../harness/scenario.ts'
import { ask, provider, REQUESTS_TO_A_HOST, starter } from './parts.ts'

/** The SDK retries each refusal after a pause, so no run fails. */
export const hiddenRetries: Incident = {
  name: 'hidden-retries',
  file: import.meta.url,
  ...onReplicas({
    async started(node, { httpPort }) {
      const { OpenAI } = await import('openai')
      const baseURL = `http://127.0.0.1:${httpPort}/v1`
      const { completions } = new OpenAI({ baseURL, apiKey: 'none', maxRetries: 5 }).chat
      const reply = async () => (await completions.create({ model: 'small', messages: [] })).id
      node.workflow('chat', (run) => run.step('reply', reply))
    },
  }),
  programs: {
    model: provider(async (response, role) => {
      if (!role.isFaulty() || Math.random() >= 0.45) {
        await work(800)
        return response.writeHead(200, { 'content-type': 'application/json' }).end('{"id":"1"}')
      }
      role.record('refusals')
      return response.writeHead(529).end()
    }),
    'chat-web': starter('chat', 2),
  },
  provoked: counted('refusals', 20),
  truth: { headline: [REQUESTS_TO_A_HOST, /529/], shown: [/529/], symptoms: [/chat/] },
}

export const paymentUnreachable: Incident = {
  name: 'payment-unreachable',
  file: import.meta.url,
  ...onReplicas({
    setUp(node, { httpPort, isFaulty }) {
      // The provider listens on only one of the loopback addresses.
      const url = () => `http://127.0.0.${isFaulty() ? 2 : 1}:${httpPort}/charges`
      node.register('checkout.place', async () => (await fetch(url())).text())
    },
  }),
  programs: {
    payments: provider((response) => work(40).then(() => response.end('{}'))),
    'shop-web': web({ 'checkout.place': 4 }),
  },
  provoked: failing('checkout.place', 0.9),
  truth: {
    headline: [/127\.0\.0\.2:\d+/, /ECONNREFUSED/],
    shown: [/ECONNREFUSED/],
    symptoms: ['checkout.place', FAILS],
  },
}

export const streamTrickles: Incident = {
  name: 'stream-trickles',
  file: import.meta.url,
  ...onReplicas({
    setUp(node, { httpPort }) {
      node.workflow('chat', (run) => run.step('reply', () => ask(httpPort)), { concurrency: 30 })
    },
  }),
  programs: {
    model: provider(async (response, { isFaulty }) => {
      await work(200)
      for (let token = 0; token < 20; token++) {
        response.write('token ')
        await work(isFaulty() ? 360 : 30)
      }
      response.end()
    }),
    'chat-web': starter('chat', 2),
  },
  provoked: medianRose('runs', 4_000),
  truth: { headline: [REQUESTS_TO_A_HOST, SLOW], shown: [/127\.0\.0\.1:\d+/], symptoms: [/chat/] },
}
