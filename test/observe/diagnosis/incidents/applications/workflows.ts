/** Incidents whose cause lies in the application's own runs and data. */
import { setAttribute } from '../../../../../src/index.ts'
import { isNew, onReplicas, WITH_DEPLOY, web } from '../causes/replicas.ts'
import { LATENCY_ALERT } from '../harness/judge.ts'
import { NEW_RELEASE, work } from '../harness/parts.ts'
import { allOf, continues, counted, medianRose, someTook, stopped } from '../harness/provocation.ts'
import type { Incident } from '../harness/scenario.ts'
import { starter } from './parts.ts'

export const foreignSlow: Incident = {
  name: 'foreign-slow',
  file: import.meta.url,
  ...onReplicas({
    setUp(node, { isFaulty }) {
      node.register('shipping.quote', (no: number) => {
        const destination = no % 12 === 0 ? 'abroad' : 'domestic'
        setAttribute('destination', destination)
        return work(isFaulty() && destination === 'abroad' ? 5_000 : 60)
      })
    },
  }),
  programs: { 'shop-web': web({ 'shipping.quote': 8 }) },
  provoked: someTook('shipping.quote', 3_000),
  truth: {
    headline: ['shipping.quote', /destination/],
    shown: ['abroad'],
    symptoms: ['shipping.quote', LATENCY_ALERT],
  },
}

export const limitTooLow: Incident = {
  name: 'limit-too-low',
  file: import.meta.url,
  ...WITH_DEPLOY,
  ...onReplicas({
    setUp(node, role) {
      const limit = { name: 'llm', concurrency: isNew(role) ? 1 : 30 }
      node.workflow('chat', (run) => run.step('reply', () => work(800), { limit }))
    },
  }),
  programs: { 'chat-web': starter('chat', 3) },
  provoked: medianRose('runs', 5_000),
  truth: { headline: ['chat', /limit 'llm'/], shown: [/llm/, /\b30\b/], symptoms: [/chat/] },
}

export const agentLoops: Incident = {
  name: 'agent-loops',
  file: import.meta.url,
  ...onReplicas({
    setUp(node, { isFaulty }) {
      const search = () => work(20).then(() => (isFaulty() ? [] : ['a page about the question']))
      node.workflow(
        'assistant',
        async (run) => {
          for (let turn = 1; turn < 10; turn++) {
            await run.step(`model-${turn}`, () => work(850))
            if ((await run.step(`search-${turn}`, search)).length > 0) break
          }
          await run.step('model-10', () => work(850))
        },
        { concurrency: 30 },
      )
    },
  }),
  programs: { 'chat-web': starter('assistant', 2) },
  provoked: medianRose('runs', 6_000),
  truth: {
    headline: [/assistant/, /model-\*/, /\b(10|9\.\d), up from 2\b/],
    shown: [/model-\*/],
    symptoms: [/assistant/],
  },
}

export const oldRunsFail: Incident = {
  name: 'old-runs-fail',
  file: import.meta.url,
  ...WITH_DEPLOY,
  ...onReplicas({
    setUp(node, role) {
      const quote = () => (isNew(role) ? { price: 900, currency: 'eur' } : { price: 900 })
      const onFailed = () => role.record('failed runs')
      node.workflow(
        'trial',
        async (run) => {
          const { currency } = (await run.step('quote', quote)) as { currency: string }
          await run.sleep('trial period', 80_000)
          return isNew(role) ? currency.toUpperCase() : 'EUR'
        },
        { onFailed },
      )
    },
  }),
  programs: {
    'signup-web': {
      async run(role) {
        const client = await role.connectCluster()
        role.repeat('signups', 1.5, (no) => client.workflows.start('trial', no))
      },
    },
  },
  provoked: counted('failed runs', 30),
  truth: {
    headline: [/trial/, /toUpperCase/, NEW_RELEASE, /began on release 1\.0\.0/],
    shown: [/toUpperCase/],
    symptoms: [/trial/, /error rate/i],
  },
}

export const slotHeld: Incident = {
  name: 'slot-held',
  file: import.meta.url,
  ...onReplicas({
    setUp(node, role) {
      node.workflow(
        'publish',
        async (run, tenant: string) => {
          if (run.id === 'site-forgotten') await run.waitFor('approval')
          await run.step('upload', () => work(50).then(() => role.record(`sites of ${tenant}`)))
        },
        { queue: { maxOpenPerKey: 1 } },
      )
    },
  }),
  programs: {
    'cms-web': {
      async run(role) {
        const { workflows } = await role.connectCluster()
        const start = (tenant: string, id?: string) =>
          workflows.start('publish', tenant, { fairKey: tenant, id })
        role.repeat('starts', 1.2, (no) => start(['acme', 'globex', 'initech'][no % 3] as string))
        role.onFault(() => start('acme', 'site-forgotten'))
      },
    },
  },
  watchSeconds: 140,
  provoked: allOf(stopped('sites of acme'), continues('starts')),
  truth: {
    headline: ['publish', /slot/],
    details: ['site-forgotten'],
    shown: ['site-forgotten'],
    symptoms: [/publish/],
  },
}
