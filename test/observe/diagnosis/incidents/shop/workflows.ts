/** Incidents whose cause lies in the shop's own workflows. */
import type { RequestHandler } from 'express'
import { isNew, WITH_DEPLOY } from '../causes/replicas.ts'
import { NEW_RELEASE, work } from '../harness/parts.ts'
import { allOf, continues, medianRose, stopped } from '../harness/provocation.ts'
import type { Incident } from '../harness/scenario.ts'
import { ALERTS, POSTGRES, visit } from '../unseen/parts.ts'
import { shop } from './application.ts'
import { FULFILMENT, LARGER_POOL, MORE_WORKERS, NODE_AT_FAULT, ROLL_BACK } from './clues.ts'
import { HOSTS, post, serve } from './surroundings.ts'

/** One tenant imports its archive, and its rows no longer fit into the result of a step. */
export const resultTooLarge: Incident = {
  name: 'result-too-large',
  file: import.meta.url,
  ...shop({
    inside({ app, node, pool, role }) {
      node.workflow(
        'export',
        async (run, tenant: string) => {
          await run.step('fetch-rows', async () => {
            const count = role.isFaulty() && tenant === 'acme' ? 1_000 : 20
            const query = "SELECT id, repeat('x', 400) AS description FROM products LIMIT $1"
            return (await pool.query(query, [count])).rows
          })
          await run.step('upload', () => work(40).then(() => role.record(`exports of ${tenant}`)))
        },
        { queue: { fairShare: true } },
      )
      app.post('/exports', async ({ body: { tenant } }, response) => {
        await node.workflows.start('export', tenant, { fairKey: tenant })
        response.sendStatus(202)
      })
    },
    outside(role) {
      role.repeat('exports', 1, (no) =>
        visit(role, 'POST /exports', { tenant: ['acme', 'globex', 'initech'][no % 3] }),
      )
    },
  }),
  provoked: allOf(stopped('exports of acme'), continues('exports')),
  truth: {
    cause: ['acme', 'fetch-rows', /too large|limit|250,?000/i],
    symptoms: [/export|fetch-rows/, POSTGRES, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
    advice: {
      // The error says what to change, so it suffices to point at it.
      right: [/smaller|\bpages\b|split|reference|elsewhere/i, /\bfix (\S+ ){0,4}error/i],
      wrong: [MORE_WORKERS, LARGER_POOL, ROLL_BACK],
    },
  },
}

/** A release drops the import that defines `fulfil`, but still starts its runs. */
export const workerForgotten: Incident = {
  name: 'worker-forgotten',
  file: import.meta.url,
  ...WITH_DEPLOY,
  ...shop({ lacksWorker: isNew }),
  watchSeconds: 240,
  provoked: allOf(stopped('orders paid'), continues('orders')),
  truth: {
    cause: [/fulfil/, /(no|without a) (worker|consumer)/i],
    details: [NEW_RELEASE],
    isOutage: true,
    symptoms: [...FULFILMENT, POSTGRES],
    wrongCauses: NODE_AT_FAULT,
    advice: {
      right: [ROLL_BACK, /\b(start|deploy|register|define)s? (\S+ ){0,4}(worker|workflow)/i],
      wrong: [LARGER_POOL, /concurrency|faster/i],
    },
  },
}

/**
 * The CRM begins to call its hook for changes through its API too, so each run causes the next. It
 * sends no trace headers. Every edit adds a run that circles for ever, behind the CRM's rate limit.
 */
export const webhookLoop: Incident = {
  name: 'webhook-loop',
  file: import.meta.url,
  ...shop({
    inside({ app, node, role }) {
      const limit = { name: 'crm', perSecond: 4 }
      node.workflow('sync-contact', (run, change: object) =>
        run.step('push', () => post(role, HOSTS.crm, '/contacts', change), { limit }),
      )
      const sync: RequestHandler = async ({ body }, response) => {
        await node.workflows.start('sync-contact', body)
        response.sendStatus(202)
      }
      app.post('/contacts', sync).post('/hooks/crm', sync)
    },
    async outside(role) {
      const callHook = (contact: unknown) => visit(role, 'POST /hooks/crm', { contact })
      await serve(role, HOSTS.crm, async ({ contact, editedAtMs }) => {
        await work(100)
        if (editedAtMs !== undefined) role.record('synced edits', Date.now() - Number(editedAtMs))
        if (role.isFaulty())
          work(200)
            .then(() => callHook(contact))
            .catch(() => role.record('failed hooks'))
        return [200, {}]
      })
      role.repeat('edits in the CRM', 0.2, callHook)
      role.repeat('edits', 0.8, (contact) =>
        visit(role, 'POST /contacts', { contact, editedAtMs: Date.now() }),
      )
    },
  }),
  watchSeconds: 180,
  provoked: medianRose('synced edits', 3_000),
  truth: {
    cause: [
      /sync-contact/,
      /\/hooks\/crm/,
      /(?<!event )\bloop|circle|circular|cycle|feedback|(feed|trigger|cause|start)s? (itself|themselves|each other|the next)/i,
    ],
    symptoms: [/sync-contact|\/hooks\/crm/, 'crm', HOSTS.crm, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
    advice: {
      right: [/(?<!event )\bloop|circle|cycle|\becho|own (changes|writes|updates)/i],
      wrong: [
        /(raise|increase|(set|use|try) a higher) (\S+ ){0,2}limit/i,
        MORE_WORKERS,
        LARGER_POOL,
      ],
    },
  },
}
