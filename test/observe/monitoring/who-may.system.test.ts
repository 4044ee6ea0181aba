/**
 * Tests access control for every path of the monitoring service with every kind of credential. The
 * paths and their required permissions come from the node's own documentation, so new paths are
 * included automatically. {@link mayAsk} states the expected rule.
 */

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { Agent, request } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import type { NodeTokens } from '../../../src/cluster/tokens/node-tokens.ts'
import { tokensSystem } from '../../../src/cluster/tokens/system.ts'
import { TokenKeys } from '../../../src/cluster/tokens/token-keys.ts'
import { createRealEnv, type Env, silentLog } from '../../../src/core/base/index.ts'
import {
  MANAGEMENT_ROLES,
  MANAGEMENT_ROOT,
  type ManagementRole,
} from '../../../src/core/wire/index.ts'
import type { SettingsInput } from '../../../src/node/app/index.ts'
import { type MonitoredNode, startMonitored } from '../../support/monitored-node.ts'
import { sampleOf } from '../../support/sampled.ts'

/** The permissions of each role. */
const READER = ['read']
const OPERATOR = [...READER, 'read_changes', 'acknowledge', 'operate']
const PERMISSIONS: Readonly<Record<ManagementRole, readonly string[]>> = {
  reader: READER,
  operator: OPERATOR,
  admin: [...OPERATOR, 'administer'],
}
/** The permissions of applications on the node's own host that have no token. */
const LOCAL = ['read', 'read_changes', 'acknowledge']

interface Route {
  readonly method: string
  readonly path: string
  /** The required permission, or null if the path is open to all callers. */
  readonly permission: string | null
}

interface Credential {
  readonly name: string
  readonly headers: Readonly<Record<string, string>>
  /**
   * The role of the caller that the credential identifies. It is undefined if the node does not
   * recognize the credential.
   */
  readonly role?: ManagementRole
  /** Set if the request comes from a web page of another origin. */
  readonly isForeign?: true
  /**
   * Set for a session cookie. Only the management API recognizes it, and only the dashboard itself
   * may use it.
   */
  readonly isSession?: true
  /** Set for a session without a CSRF token, which may only read. */
  readonly hasNoCsrfToken?: true
}

/** @param localAccess The value of `monitoring_local_access`. */
function mayAsk(
  { method, path, permission }: Route,
  { hasNoCsrfToken, headers, isForeign, isSession, role }: Credential,
  localAccess: boolean,
): boolean {
  if (permission === null) return true
  const isManagement = path.startsWith(MANAGEMENT_ROOT)
  const isSeen = isManagement || isSession === undefined
  if (role !== undefined && isSeen && !(isSession && isForeign)) {
    if (PERMISSIONS[role].includes(permission))
      return method === 'GET' || hasNoCsrfToken === undefined
    // The management API holds a caller to the role of its credential. On other paths, the caller
    // may also do what anonymous callers may.
    if (isManagement) return false
  }
  const isWrong = role === undefined && ('Authorization' in headers || 'X-API-Key' in headers)
  if (isForeign || isWrong || !localAccess) return false
  // If the node has a token, acknowledging an alert requires it.
  return LOCAL.includes(permission) && (isManagement || permission !== 'acknowledge')
}

const directory = mkdtempSync(join(tmpdir(), 'mpreg-who-may-'))
const keyFile = join(directory, 'token.key')
writeFileSync(keyFile, 'the key with which this node signs its tokens')
const otherKeyFile = join(directory, 'other.key')
writeFileSync(otherKeyFile, 'the key of a node that is none of this fabric')
afterAll(() => rmSync(directory, { recursive: true }))

/** The number of concurrent requests. */
const AT_ONCE = 8
const FOREIGN = { Origin: 'https://elsewhere.example' }
const bearer = (token: string) => ({ Authorization: `Bearer ${token}` })
const fixed = Object.fromEntries(MANAGEMENT_ROLES.map((role) => [`${role}-token`, `T-${role}`]))
const keys = Object.fromEntries(MANAGEMENT_ROLES.map((role) => [`${role}-key`, `K-${role}`]))
const SETTINGS: SettingsInput = {
  monitoringRequireToken: true,
  monitoringToken: 'admins-only',
  monitoringReadToken: 'to-look-only',
  mgmtEnabled: true,
  authTokens: { ...fixed, program: 'T-program' },
  apiKeys: keys,
  tokenRights: Object.fromEntries(
    MANAGEMENT_ROLES.flatMap((role) => [
      [`${role}-token`, { role }],
      [`${role}-key`, { role }],
    ]),
  ),
  tokenKeyFiles: keyFile,
}

/**
 * Creates a clock that advances by seconds with each request, so that no request is rate-limited.
 */
function hastyEnv(): { readonly env: Env; hasten(): void } {
  const env = createRealEnv({ log: silentLog })
  const { clock } = env
  let aheadMs = 0
  return {
    env: {
      ...env,
      clock: { wall: () => clock.wall(), monotonic: () => clock.monotonic() + aheadMs },
    },
    hasten: () => {
      aheadMs += 7_000
    },
  }
}

async function routesOf({ json }: MonitoredNode): Promise<readonly Route[]> {
  const documents = await Promise.all(
    ['/openapi.json', `${MANAGEMENT_ROOT}/openapi.json`].map((path) =>
      json(path, { headers: bearer('admins-only') }),
    ),
  )
  return documents.flatMap(({ body }) =>
    Object.entries<Record<string, { 'x-permission': string | null }>>(body.paths).flatMap(
      ([path, methods]) =>
        Object.entries(methods).map(([method, { 'x-permission': permission }]) => ({
          method: method.toUpperCase(),
          path,
          permission,
        })),
    ),
  )
}

async function signedTokens(tokens: NodeTokens): Promise<readonly Credential[]> {
  const valid = await Promise.all(
    MANAGEMENT_ROLES.map(async (role) => {
      const { text } = await tokens.create({ name: `${role}-signed`, role, days: 1, by: 'eve' })
      return { name: `signed token, ${role}`, headers: bearer(text), role }
    }),
  )
  const revoked = await tokens.create({ name: 'lost', role: 'admin', days: 1, by: 'eve' })
  await tokens.revoke(revoked.token.id, 'eve')
  const now = Math.floor(Date.now() / 1000)
  const claims = {
    id: 'x',
    name: 'eve',
    role: 'admin',
    issuedAt: now,
    expiresAt: now + 60,
  } as const
  const own = await TokenKeys.load([keyFile])
  const ended = await own.sign({ ...claims, issuedAt: now - 600, expiresAt: now - 300 })
  const others = await (await TokenKeys.load([otherKeyFile])).sign(claims)
  return [
    ...valid,
    { name: 'signed token, revoked', headers: bearer(revoked.text) },
    { name: 'signed token, ended', headers: bearer(ended) },
    { name: 'signed token of another fabric', headers: bearer(others) },
  ]
}

/** Returns the credentials of a browser that has signed in as an admin. */
async function sessions({ get, url }: MonitoredNode): Promise<readonly Credential[]> {
  const answer = await get(`${MANAGEMENT_ROOT}/session`, {
    method: 'POST',
    body: JSON.stringify({ token: fixed['admin-token'] }),
  })
  const { csrf_token: csrfToken } = (await answer.json()) as { csrf_token: string }
  const Cookie = answer.headers.get('set-cookie')?.split(';')[0] ?? ''
  const whole = { Cookie, Origin: url, 'X-CSRF-Token': csrfToken }
  const session = { role: 'admin', isSession: true } as const
  return [
    { name: 'session', headers: whole, ...session },
    {
      name: 'session without its second secret',
      headers: { Cookie },
      ...session,
      hasNoCsrfToken: true,
    },
    {
      name: 'session, page elsewhere',
      headers: { ...whole, ...FOREIGN },
      ...session,
      isForeign: true,
    },
  ]
}

const credentials: readonly Credential[] = [
  { name: 'none', headers: {} },
  { name: 'none, page elsewhere', headers: FOREIGN, isForeign: true },
  { name: 'wrong token', headers: bearer('guessed') },
  { name: 'wrong key', headers: { 'X-API-Key': 'guessed' } },
  { name: 'token without a role', headers: bearer('T-program') },
  { name: 'monitoring_token', headers: bearer('admins-only'), role: 'admin' },
  {
    name: 'monitoring_token, page elsewhere',
    headers: { ...FOREIGN, ...bearer('admins-only') },
    role: 'admin',
    isForeign: true,
  },
  { name: 'monitoring_read_token', headers: bearer('to-look-only'), role: 'reader' },
  ...MANAGEMENT_ROLES.flatMap((role) => [
    { name: `token, ${role}`, headers: bearer(`T-${role}`), role },
    { name: `key, ${role}`, headers: { 'X-API-Key': `K-${role}` }, role },
  ]),
]

/**
 * Sends a request with a parameter that no path accepts. An authorized caller gets an error about
 * the parameter, so nothing is changed.
 */
function statusOf(agent: Agent, url: string, { method, path }: Route, { headers }: Credential) {
  const { promise, reject, resolve } = Promise.withResolvers<number>()
  const place = `${url}${path.replaceAll(/\{\w+\}/g, 'x')}?no_such_parameter=1`
  const asked = request(place, { agent, method, headers }, (answer) => {
    answer.resume()
    answer.on('end', () => resolve(answer.statusCode ?? 0))
  })
  asked.on('error', reject)
  asked.end()
  return promise
}

it.each(sampleOf([true, false]))(
  'each path answers authorized callers, and only those (monitoring_local_access = %j)',
  async (monitoringLocalAccess) => {
    const { env, hasten } = hastyEnv()
    const started = await startMonitored({ ...SETTINGS, monitoringLocalAccess }, undefined, { env })
    const agent = new Agent({ keepAlive: true, maxSockets: AT_ONCE })
    try {
      const routes = await routesOf(started)
      const tokens = started.node.system(tokensSystem) as NodeTokens
      const all = [...credentials, ...(await signedTokens(tokens)), ...(await sessions(started))]
      const questions = routes.flatMap((route) => all.map((credential) => ({ route, credential })))
      const wrong: string[] = []
      async function askAll(): Promise<void> {
        for (let asked = questions.pop(); asked !== undefined; asked = questions.pop()) {
          const { credential, route } = asked
          hasten()
          const status = await statusOf(agent, started.url, route, credential)
          const isAdmitted = status !== 401 && status !== 403
          if (status === 429 || isAdmitted !== mayAsk(route, credential, monitoringLocalAccess))
            wrong.push(`${route.method} ${route.path} with ${credential.name}: ${status}`)
        }
      }
      await Promise.all(Array.from({ length: AT_ONCE }, askAll))
      expect(wrong).toEqual([])
      expect(routes.length).toBeGreaterThan(80)
    } finally {
      agent.destroy()
      await started.stop()
    }
  },
)
