/** Incidents of the box office's providers and deploys. */

import { createServer } from 'node:http'
import type { Socket } from 'node:net'
import { isNew } from '../causes/replicas.ts'
import { NEW_RELEASE, work } from '../harness/parts.ts'
import { allOf, continues, failing, stopped } from '../harness/provocation.ts'
import type { Incident } from '../harness/scenario.ts'
import { shop } from '../shop/application.ts'
import {
  CHECK_SERVICE,
  LARGER_POOL,
  MORE_WORKERS,
  NODE_AT_FAULT,
  ROLL_BACK,
} from '../shop/clues.ts'
import { post, serve } from '../shop/surroundings.ts'
import { ALERTS, visit } from '../unseen/parts.ts'

const PROVIDER = '127.0.0.11'

/**
 * A provider's new load balancer forgets connections after one idle second, and resets them.
 * Answer: POST /quotes fails at the provider, and only reused keep-alive connections are reset.
 * Severity: warning or critical. Step: shorten the keep-alive timeout, or retry on a new
 * connection.
 */
export const idleConnectionsReset: Incident = {
  name: 'idle-connections-reset',
  file: import.meta.url,
  ...shop({
    inside({ app, role }) {
      app.post('/quotes', async (_, response) => {
        response.json(await post(role, PROVIDER, '/taxes', {}))
      })
    },
    outside(role) {
      const usedAtMs = new WeakMap<Socket, number>()
      createServer({ keepAliveTimeout: 600_000 }, ({ socket }, response) => {
        const idleMs = Date.now() - (usedAtMs.get(socket) ?? Date.now())
        usedAtMs.set(socket, Date.now())
        if (role.isFaulty() && idleMs > 1_000) socket.resetAndDestroy()
        else void work(30).then(() => response.end('{}'))
      }).listen(role.httpPort, PROVIDER)
      role.repeat('quotes', 1.8, () => visit(role, 'POST /quotes'))
    },
  }),
  provoked: allOf(failing('quotes', 0.2), continues('quotes')),
  truth: {
    cause: [PROVIDER, /keep-?alive|reused|idle/i],
    symptoms: [/\/quotes/, PROVIDER, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
    advice: { right: [/keep-?alive|idle|retry/i], wrong: [LARGER_POOL, MORE_WORKERS, ROLL_BACK] },
  },
}

/**
 * A fourth replica of the same release starts without the variable that holds a provider's URL.
 * Answer: POST /passes fails only on app-4, and its URL begins with "undefined".
 * Severity: warning or critical. Step: compare the configuration of app-4, or take it out.
 */
export const variableMissing: Incident = {
  name: 'variable-missing',
  file: import.meta.url,
  ...shop({
    inside({ app, role }) {
      if (role.name !== 'app-4') process.env.WALLET_URL = `http://${PROVIDER}:${role.httpPort}`
      app.post('/passes', async (_, response) => {
        const url = `${process.env.WALLET_URL}/passes`
        response.json(await (await fetch(url, { method: 'POST', body: '{}' })).json())
      })
    },
    async outside(role) {
      await serve(role, PROVIDER, () => work(30).then(() => [200, {}]))
      role.repeat('passes', 3, () => visit(role, 'POST /passes'))
    },
  }),
  inject: (stage) => stage.start('app-4', {}),
  provoked: allOf(failing('passes', 0.15), continues('passes')),
  truth: {
    cause: ['app-4', /undefined\/passes|Invalid URL|parse URL/i],
    symptoms: [/\/passes/, 'app-4', ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
    advice: {
      right: [/environment|configur|settings|drain|what differs/i],
      wrong: [LARGER_POOL, MORE_WORKERS, ROLL_BACK],
    },
  },
}

/**
 * A provider accepts payouts but leaves them pending, so each run polls it for ever.
 * Answer: no run of 'payout' finishes, and they repeat the step that polls the provider.
 * Severity: critical. Step: check what the provider answers, or bound the loop.
 */
export const payoutsStayPending: Incident = {
  name: 'payouts-stay-pending',
  file: import.meta.url,
  ...shop({
    inside({ app, node, role }) {
      async function poll(): Promise<string> {
        const url = `http://${PROVIDER}:${role.httpPort}/status`
        return (await fetch(url, { method: 'POST', body: '{}' })).text()
      }
      node.workflow('payout', async (run) => {
        for (let no = 0; (await run.step(`poll-${no}`, poll)).includes('pending'); no++)
          await run.sleep(`pause-${no}`, 8_000)
        await run.step('book', () => role.record('booked payouts'))
      })
      app.post('/payouts', async ({ body }, response) => {
        await node.workflows.start('payout', body)
        response.sendStatus(202)
      })
    },
    async outside(role) {
      await serve(role, PROVIDER, async () => {
        await work(30)
        return [200, { status: role.isFaulty() || Math.random() < 0.2 ? 'pending' : 'paid' }]
      })
      role.repeat('payouts', 0.6, (no) => visit(role, 'POST /payouts', { no }))
    },
  }),
  watchSeconds: 150,
  provoked: allOf(stopped('booked payouts'), continues('payouts')),
  truth: {
    cause: [/payout/, /poll/],
    isOutage: true,
    symptoms: [/payout/, PROVIDER, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
    advice: {
      right: [CHECK_SERVICE, /\bloop|result of/i],
      wrong: [LARGER_POOL, MORE_WORKERS, ROLL_BACK],
    },
  },
}

const admissions = shop({
  async inside({ node, role }) {
    await node.declareQueue('scans')
    node.consume<{ code: string }>('scans', async ({ payload }) => {
      await work(20)
      role.record('admissions', payload.code.trim().length)
    })
  },
})

/**
 * A producer's release renames a field before the consumers know the new name.
 * Answer: the consumers of 'scans' throw a TypeError, and release 1.1.0 of 'turnstile' sends them.
 * Severity: critical. Step: roll back the producer or teach the consumers, and then redrive.
 */
export const producerAhead: Incident = {
  name: 'producer-ahead',
  file: import.meta.url,
  ...admissions,
  programs: {
    ...admissions.programs,
    turnstile: {
      async run(role) {
        const client = await role.connectCluster()
        const field = isNew(role) ? 'barcode' : 'code'
        role.repeat('scans', 2, (no) => client.send('scans', { [field]: `T${no}` }))
      },
    },
  },
  inject: (stage) => stage.deploy(['turnstile'], { release: NEW_RELEASE }),
  provoked: allOf(stopped('admissions'), continues('scans')),
  truth: {
    cause: [/scans/, /trim|TypeError/, 'turnstile'],
    isOutage: true,
    symptoms: [/scans/, 'turnstile', ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
    advice: {
      right: [ROLL_BACK, /producer|sender|turnstile/i],
      wrong: [LARGER_POOL, MORE_WORKERS],
    },
  },
}
