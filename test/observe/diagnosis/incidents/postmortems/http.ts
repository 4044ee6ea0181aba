/** Incidents between the application and an HTTP API. */
import { once } from 'node:events'
import { Agent, get, type IncomingMessage } from 'node:http'
import { createServer } from 'node:https'
import { text } from 'node:stream/consumers'
import { setDefaultCACertificates } from 'node:tls'
import { mintCertificate } from '../../../../core/transport/mint-certificate.ts'
import { work } from '../harness/parts.ts'
import { allOf, continues, failing, stopped } from '../harness/provocation.ts'
import type { Incident, ProgramPlan } from '../harness/scenario.ts'
import { ALERTS, afterProvider, application, askProvider, provider, users } from './application.ts'

const API = /127\.0\.0\.1|\bhttps?\b|dependency/i

/** Serves HTTPS, and hands the certificate of its authority to the replicas as a shared setting. */
const IDENTITY_PROVIDER: ProgramPlan = {
  async run(role) {
    const issuer = mintCertificate({ name: 'authority', isCa: true })
    const client = await role.connect('app-1')
    await client.coordination.set('authority', issuer.certPem)
    await client.close()
    function expiringIn(ms: number): { cert: string; key: string } {
      const notAfter = new Date(Date.now() + ms)
      const minted = mintCertificate({
        name: 'identity',
        dnsNames: ['localhost'],
        issuer,
        notAfter,
      })
      return { cert: minted.certPem, key: minted.keyPem }
    }
    const server = createServer(expiringIn(86_400_000), (_, response) => response.end('{}'))
    server.maxRequestsPerSocket = 20
    role.onFault(() => server.setSecureContext(expiringIn(-2_000)))
    await once(server.listen(role.httpPort, '127.0.0.1'), 'listening')
  },
}

/** The certificate of an API expires. `fetch` gives that reason only as the cause of its error. */
export const API_CERTIFICATE_EXPIRED: Incident = {
  name: 'api-certificate-expired',
  file: import.meta.url,
  source:
    'https://certpulse.dev/blog/the-2am-certificate-expiry-an-incident-postmortem-and-the-runbook-we-built-after',
  ...application((node, role) => {
    let trusted: Promise<void> | undefined
    async function ask(path: string): Promise<unknown> {
      trusted ??= node.anywhere.coordination
        .get<string>('authority')
        .then((entry) => setDefaultCACertificates(entry ? [entry.value] : []))
      await trusted
      return (await fetch(`https://127.0.0.1:${role.httpPort}${path}`)).json()
    }
    node.register('log-in', () => ask('/token'))
    node.register('permissions', () => ask('/groups'))
    node.register('workspace', () => node.call('permissions'))
  }),
  programs: {
    identity: IDENTITY_PROVIDER,
    web: afterProvider(users({ 'log-in': 5, workspace: 5 })),
  },
  provoked: failing('log-in', 0.8),
  truth: {
    headline: [/log-in|permissions|127\.0\.0\.1|certificate/i],
    details: [/cert.{0,40}expired|expired.{0,20}cert/i],
    symptoms: [/log-in|permissions|workspace/, API, ...ALERTS],
  },
}

/** Serves an API that limits its requests with a token bucket. */
function limitedProvider(perSecond: number): ProgramPlan {
  let tokens = perSecond
  let filledAtMs = 0
  return provider((response) => {
    const nowMs = performance.now()
    tokens = Math.min(perSecond, tokens + ((nowMs - filledAtMs) * perSecond) / 1000)
    filledAtMs = nowMs
    if (tokens >= 1) tokens -= 1
    else response.writeHead(429, { 'retry-after': '1' })
    response.end('{}')
  })
}

/** Background jobs begin a full sync, and use up the rate limit that users' requests need too. */
export const SYNC_USES_QUOTA: Incident = {
  name: 'sync-uses-quota',
  file: import.meta.url,
  source: 'https://github.com/rapidpro/casepro/issues/278',
  ...application(async (node, role) => {
    await node.declareQueue('contact-sync')
    node.consume(
      'contact-sync',
      async () => {
        const pages = role.isFaulty() ? 20 : 1
        // A page that fails is left for the next sync.
        for (let page = 0; page < pages; page++) {
          await askProvider(role, `/contacts?page=${page}`).catch(() => {})
          await work(10)
        }
      },
      { concurrency: 4 },
    )
    node.register('refresh', async (no: number) => (await node.submit('contact-sync', no)).id)
    node.register('archive-ticket', (no: number) => askProvider(role, `/tickets/${no}/archive`))
  }),
  programs: {
    crm: limitedProvider(14),
    web: afterProvider(users({ 'archive-ticket': 5, refresh: 2 })),
  },
  provoked: failing('archive-ticket', 0.25),
  // The operator must learn of the limit, and which work to throttle.
  truth: {
    headline: [/archive-ticket|contact-sync|127\.0\.0\.1/],
    details: [/\b429\b|too many requests|rate.?limit/i, /contact-sync|\/contacts/],
    symptoms: [/archive-ticket|contact-sync/, API, ...ALERTS],
  },
}

/**
 * An API wraps its answer in another object, still with status 200. A step fails on that, and its
 * workflow catches the error and completes, so no run fails.
 */
export const API_SHAPE_CHANGED: Incident = {
  name: 'api-shape-changed',
  file: import.meta.url,
  source: 'https://github.com/muxinc/mux-node-sdk/issues/130',
  ...application((node, role) => {
    node.workflow('publish-video', async (run) => {
      await run.step('save-draft', () => work(10))
      try {
        await run.step('create-upload', async () => {
          const { data } = await askProvider<{ data: { upload: { url: string } } }>(
            role,
            '/uploads',
          )
          return data.upload.url
        })
      } catch {
        return run.step('discard-draft', () => work(10))
      }
      return run.step('go-live', () => role.record('published'))
    })
    node.register(
      'add-video',
      async (no: number) => (await node.workflows.start('publish-video', no)).id,
    )
  }),
  programs: {
    encoder: provider((response, role) => {
      const body = { data: { upload: { url: '/uploads/1' } } }
      response.end(JSON.stringify(role.isFaulty() ? { data: body } : body))
    }),
    web: afterProvider(users({ 'add-video': 3 })),
  },
  provoked: allOf(stopped('published'), continues('add-video')),
  truth: {
    headline: [/create-upload/],
    details: [/TypeError|cannot read prop/i],
    symptoms: [/publish-video|create-upload|discard-draft|go-live/, API, ...ALERTS],
  },
}

/**
 * Some files go missing, and the application does not read the body of a 404. Each such answer
 * keeps a socket of the agent, until all requests wait for one. The API itself stays fast.
 */
export const AGENT_SOCKETS_LEAK: Incident = {
  name: 'agent-sockets-leak',
  file: import.meta.url,
  source: 'https://github.com/node-influx/node-influx/issues/475',
  ...application((node, role) => {
    const agent = new Agent({ keepAlive: true, maxSockets: 8 })
    async function download(path: string): Promise<string | null> {
      const { promise, reject, resolve } = Promise.withResolvers<IncomingMessage>()
      const request = get({ agent, host: '127.0.0.1', port: role.httpPort, path }, resolve)
      request.on('error', reject)
      const timer = setTimeout(() => {
        reject(new Error('timeout of 3000ms exceeded'))
        request.destroy()
      }, 3_000)
      const response = await promise.finally(() => clearTimeout(timer))
      return response.statusCode === 404 ? null : text(response)
    }
    node.register('avatar', (no: number) => download(`/faces/${no}`))
    node.register('attachment', (no: number) => download(`/files/${no}`))
  }),
  programs: {
    store: provider((response, role, { url }) => {
      if (role.isFaulty() && url?.startsWith('/faces') && Math.random() < 0.4)
        response.statusCode = 404
      response.end('content')
    }),
    web: afterProvider(users({ avatar: 6, attachment: 6 })),
  },
  provoked: failing('attachment', 0.5),
  // Without a word about the sockets, the operator would look for the fault in a healthy API.
  truth: {
    headline: [/avatar|attachment|127\.0\.0\.1|\bagent\b/i],
    details: [
      /\bagent\b|sockets|\bpool\b|(wait|free|without).{0,30}(socket|connection)|(never|not) sent|unread/i,
    ],
    symptoms: [/avatar|attachment/, API, ...ALERTS],
  },
}
