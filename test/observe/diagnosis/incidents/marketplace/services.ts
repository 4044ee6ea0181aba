/** Incidents between the marketplace and the services of its partners. */
import { work } from '../harness/parts.ts'
import { allOf, continues, failing, stopped } from '../harness/provocation.ts'
import type { Incident, Role } from '../harness/scenario.ts'
import { shop } from '../shop/application.ts'
import {
  CHECK_SERVICE,
  LARGER_POOL,
  MORE_WORKERS,
  NODE_AT_FAULT,
  ROLL_BACK,
} from '../shop/clues.ts'
import { serve } from '../shop/surroundings.ts'
import { ALERTS, visit } from '../unseen/parts.ts'

const ISSUER = '127.0.0.12'
const CARRIER = '127.0.0.13'
const VERIFIER = '127.0.0.14'
const SUPPLIER = '127.0.0.15'

async function ask<Answer>(role: Role, host: string, path: string, body: object): Promise<Answer> {
  const response = await fetch(`http://${host}:${role.httpPort}${path}`, {
    method: 'POST',
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(15_000),
  })
  const text = await response.text()
  if (!response.ok) throw new Error(`Request failed with status code ${response.status}`)
  return JSON.parse(text)
}

/** An OAuth server fails. A timer ignores that, the token expires, and the carrier refuses it. */
export const tokenRefreshFails: Incident = {
  name: 'token-refresh-fails',
  file: import.meta.url,
  ...shop({
    inside({ app, role }) {
      let token: object | undefined
      async function refresh(): Promise<object> {
        token = await ask<object>(role, ISSUER, '/oauth/token', {})
        return token
      }
      setInterval(() => {
        if (token !== undefined) refresh().catch(() => {})
      }, 5_000)
      app.get('/shipping-rates', async (_, response) => {
        response.json(await ask(role, CARRIER, '/rates', token ?? (await refresh())))
      })
    },
    async outside(role) {
      await serve(role, ISSUER, async () =>
        role.isFaulty()
          ? [503, { error: 'temporarily_unavailable' }]
          : [200, { expiresAtMs: Date.now() + 15_000 }],
      )
      await serve(role, CARRIER, async ({ expiresAtMs }) => {
        await work(50)
        return Number(expiresAtMs) > Date.now()
          ? [200, { cents: 490 }]
          : [401, { error: 'invalid_token' }]
      })
      role.repeat('rates', 1.2, () => visit(role, 'GET /shipping-rates'))
    },
  }),
  provoked: failing('rates', 1),
  truth: {
    cause: [ISSUER, /503|5xx|unavailable|fail/i, new RegExp(`/shipping-rates|${CARRIER}`)],
    isOutage: true,
    symptoms: [/\/shipping-rates/, ISSUER, CARRIER, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
    advice: {
      right: [ISSUER, CHECK_SERVICE, /refresh|issuer|oauth/i],
      wrong: [MORE_WORKERS, LARGER_POOL, ROLL_BACK],
    },
  },
}

/** A verifier changes its secret. Its callbacks get a 401, so no run receives its signal. */
export const callbacksUnauthorized: Incident = {
  name: 'callbacks-unauthorized',
  file: import.meta.url,
  ...shop({
    inside({ app, node, role }) {
      node.workflow('onboard-seller', async (run, id: string) => {
        await run.step('request-check', () => ask<object>(role, VERIFIER, '/checks', { id }))
        await run.waitFor('verified')
        await run.step('activate', () => role.record('activated sellers'))
      })
      app.post('/sellers', async ({ body: { id } }, response) => {
        await node.workflows.start('onboard-seller', id, { id })
        response.sendStatus(202)
      })
      app.post('/hooks/identity', async ({ body: { id, secret } }, response) => {
        if (secret !== 'first') return void response.sendStatus(401)
        await node.workflows.startOrSignal('onboard-seller', id, {
          id,
          signal: 'verified',
          value: true,
        })
        response.sendStatus(204)
      })
    },
    async outside(role) {
      await serve(role, VERIFIER, async ({ id }) => {
        const secret = role.isFaulty() ? 'second' : 'first'
        work(1_000)
          .then(() => visit(role, 'POST /hooks/identity', { id, secret }))
          .catch(() => role.record('refused callbacks'))
        return [202, {}]
      })
      role.repeat('sellers', 0.8, (no) => visit(role, 'POST /sellers', { id: `seller-${no}` }))
    },
  }),
  watchSeconds: 150,
  provoked: allOf(stopped('activated sellers'), continues('sellers')),
  truth: {
    cause: [
      /\/hooks\/identity/,
      /401|unauthori[sz]ed|authenticat|credential/i,
      /onboard-seller|verified/,
    ],
    isOutage: true,
    symptoms: [/\/hooks\/identity|onboard-seller|verified/, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
    advice: {
      right: [/secret|signature|credential|authenticat|\b(key|token)s?\b/i],
      wrong: [MORE_WORKERS, LARGER_POOL, ROLL_BACK],
    },
  },
}

/** A supplier's API begins to ignore the cursor. Each import reads the first page for ever. */
export const cursorIgnored: Incident = {
  name: 'cursor-ignored',
  file: import.meta.url,
  ...shop({
    async inside({ app, node, role }) {
      await node.declareQueue('stock-imports')
      node.consume('stock-imports', async () => {
        let page: { cursor?: number } = { cursor: 0 }
        while (page.cursor !== undefined)
          page = await ask<{ cursor?: number }>(role, SUPPLIER, '/stock', page)
        role.record('finished imports')
      })
      app.post('/imports', async ({ body }, response) => {
        await node.send('stock-imports', body)
        response.sendStatus(202)
      })
    },
    async outside(role) {
      await serve(role, SUPPLIER, async ({ cursor }) => {
        await work(250)
        return [200, role.isFaulty() || cursor === 0 ? { cursor: 1 } : {}]
      })
      role.repeat('imports', 0.8, (no) => visit(role, 'POST /imports', { no }))
    },
  }),
  watchSeconds: 150,
  provoked: allOf(stopped('finished imports'), continues('imports')),
  truth: {
    cause: [
      /stock-imports/,
      SUPPLIER,
      /\bloop|repeat|paginat|again and again|times as (many|often)|more requests|keeps? (on )?(send|call|request|mak)|\d+ (requests|times)/i,
    ],
    isOutage: true,
    symptoms: [/stock-imports/, SUPPLIER, ...ALERTS],
    wrongCauses: NODE_AT_FAULT,
    advice: {
      right: [/(?<!event )\bloop|paginat|paging|cursor|repeat/i],
      wrong: [MORE_WORKERS, LARGER_POOL, ROLL_BACK],
    },
  },
}
