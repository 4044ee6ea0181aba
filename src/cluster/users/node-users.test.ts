import { describe, expect, it } from 'vitest'
import { logLines } from '../../../test/support/log-lines.ts'
import { createVirtualEnv, type Env } from '../../core/base/index.ts'
import type { UserOrder } from '../../core/wire/index.ts'
import { type AdmittedLogin, Logins } from './logins.ts'
import { NodeUsers, type UserConnection } from './node-users.ts'
import { ENDLESS_MAX, ENDLESS_MS, ORDERS_MAX } from './user-orders.ts'
import type { UserGrant, UserOptions } from './users-api.ts'

const NOW = 1_700_000_000
const ADA = { id: 'ada', issuedAt: 1 }

/** @param rows The revocations in the database of a replica. Without them there is no storage. */
async function start(options: UserOptions = {}, rows?: Map<string, string>, host = {}) {
  const virtual = createVirtualEnv({ seed: 1, startWall: NOW })
  const { clock, random, timers } = virtual
  const { lines, log } = logLines()
  const env = { clock, random, timers, log: { scope: () => log } } as never as Env
  /** For how many seconds after the start each write is kept. */
  const expiries: number[] = []
  const keys = {
    list: async () => Array.from(rows ?? [], ([key, value]) => ({ key, value })),
    async put(_namespace: string, key: string, value: string, expiresMs: number) {
      rows?.set(key, value)
      expiries.push(expiresMs / 1000 - NOW)
    },
  }
  const settings = { clusterId: 'here', databaseUrl: rows === undefined ? null : 'postgres://' }
  const storage = () => rows && { keys }
  const users = new NodeUsers({ env, settings, storage, visibility: {}, ...host } as never)
  /** The neighbours that have been sent a frame, in order. */
  const told: string[] = []
  const links = {
    clusterOf: (nodeId: string) => (nodeId === 'stranger' ? 'elsewhere' : 'here'),
    connectedWith: () => ['first', 'second', 'stranger'],
    has: () => true,
    send: (nodeId: string) => told.push(nodeId) > 0,
  }
  const part = users.join({ links } as never)
  const receiveFrame = part.frames?.['fabric-users'] as (from: string, frame: object) => void
  const logins = new Logins(env, {
    authenticate: ({ token }) => JSON.parse(token ?? ''),
    ...options,
  })
  const logIn = (grant: UserGrant) =>
    users.logIn(logins, { token: JSON.stringify(grant), cookies: {}, headers: {}, address: 'a' })
  return {
    virtual,
    expiries,
    lines,
    logins,
    part,
    told,
    users,
    logIn,
    statusOf: (grant: UserGrant) =>
      logIn(grant).then((one) => ('status' in one ? one.status : 200)),
    receive: (from: string, order: UserOrder) =>
      receiveFrame(from, { payload: { orders: [order] } }),
  }
}

function revocation(user: string): UserOrder {
  return { id: user, user, reason: 'gone', issued_until: NOW, age_ms: 0, lifetime_ms: 60_000 }
}

describe('an order', () => {
  it('is passed on once, only within the cluster, and to a node that links later', async () => {
    const { part, receive, statusOf, told, users } = await start()
    part.linked?.('first', true)
    receive('stranger', revocation('ada'))
    expect([told, await statusOf(ADA)]).toEqual([[], 200])
    receive('first', revocation('ada'))
    receive('second', revocation('ada'))
    expect([told.splice(0), await statusOf(ADA)]).toEqual([['second'], 401])
    users.disconnect('bob')
    for (const nodeId of ['later', 'stranger']) part.linked?.(nodeId, true)
    part.linked?.('lost', false)
    expect(told).toEqual(['first', 'second', 'later'])
  })

  it('refuses the connection of a login that was admitted just before it', async () => {
    const { logIn, users } = await start()
    const login = (await logIn(ADA)) as AdmittedLogin
    users.disconnect('ada', { reason: 'gone' })
    expect(users.connectionRefusal(login)).toEqual({ status: 401, reason: 'gone' })
  })

  it('that does not fit is reported to its author, but that of another node is kept', async () => {
    const { receive, statusOf, told, users } = await start()
    for (let at = 0; at < ORDERS_MAX; at++) receive('first', revocation(`${at}`))
    told.length = 0
    receive('first', revocation('ada'))
    expect([told, await statusOf(ADA)]).toEqual([['second'], 401])
    expect(() => users.revoke('bob')).toThrow('20000 revocations are in force')
    expect(() => users.disconnect('bob')).not.toThrow()
  })

  it('without an end leaves room for those that end, and takes the place of an older one', async () => {
    const { receive, statusOf, users, virtual } = await start()
    for (let at = 0; at < ENDLESS_MAX; at++)
      receive('first', { ...revocation(`${at}`), lifetime_ms: ENDLESS_MS })
    await virtual.advance(5_000)
    expect(() => users.revoke('ada')).toThrow(/10000 revocations without an end.*'seconds'/)
    await virtual.advance(3_600_000)
    expect(await statusOf(ADA)).toBe(401)
    void users.revoke('ada', { seconds: 60 })
    void users.revoke('7')
    await virtual.advance(1)
    const issuedAt = NOW + 1
    expect([await statusOf(ADA), await statusOf({ id: '7', issuedAt })]).toEqual([401, 401])
  })

  it('to revoke refuses an old token for good, and admits a newer one', async () => {
    const { statusOf, users, virtual } = await start()
    void users.revoke('ada')
    await virtual.advance(20 * 365 * 86_400_000)
    expect([await statusOf(ADA), await statusOf({ ...ADA, issuedAt: NOW + 1 })]).toEqual([401, 200])
  })

  it('to revoke refuses a login without issuedAt, and the log says what it needs', async () => {
    const { lines, statusOf, users, virtual } = await start()
    void users.revoke('ada', { seconds: 60 })
    users.disconnect('bob')
    await virtual.advance(5_000)
    expect([await statusOf({ id: 'ada' }), await statusOf({ id: 'bob' })]).toEqual([401, 200])
    expect(lines.join()).toContain('return issuedAt from authenticate')
  })

  it.each([
    [{ seconds: 100 }, 100],
    [{ seconds: 100, clockSkewSeconds: 60 }, 160],
  ])('to revoke with %j lasts %i seconds', async (options, seconds) => {
    const { statusOf, users, virtual } = await start()
    void users.revoke('ada', options)
    await virtual.advance(seconds * 1000 - 1)
    expect(await statusOf(ADA)).toBe(401)
    await virtual.advance(1)
    expect(await statusOf(ADA)).toBe(200)
  })

  it('to revoke takes effect in production without a storage, but is not confirmed', async () => {
    const { statusOf, users } = await start({}, undefined, { refusesQueues: true })
    await expect(users.revoke('ada')).rejects.toMatchObject({ code: 'no_storage' })
    expect(await statusOf(ADA)).toBe(401)
  })

  it('to revoke is confirmed just after the next second has begun', async () => {
    const { users, virtual } = await start()
    await virtual.advance(250)
    const confirmed = users.revoke('ada').then(() => virtual.clock.wall() - NOW)
    await virtual.advance(2_000)
    expect(await confirmed).toBeCloseTo(1.005, 3)
  })

  it('is stored if it revokes, even before the start or from another node', async () => {
    const rows = new Map<string, string>()
    const { expiries, receive, users } = await start({}, rows)
    void users.revoke('ada')
    await users.restore()
    users.disconnect('bob')
    receive('first', revocation('eve'))
    expect([...rows.values()].map((row) => JSON.parse(row).user)).toEqual(['ada', 'eve'])
    expect(expiries).toEqual([ENDLESS_MS / 1000, 60])
  })

  it('expires in the storage once a later one without an end is stored', async () => {
    const { expiries, users, virtual } = await start({}, new Map())
    await users.restore()
    void users.revoke('ada')
    await virtual.advance(5_000)
    void users.revoke('ada')
    await virtual.advance(0)
    expect(expiries).toEqual([ENDLESS_MS / 1000, ENDLESS_MS / 1000 + 5, 5])
  })

  it('that another replica has stored is read within ten seconds, until the stop', async () => {
    const rows = new Map([['bob', JSON.stringify(revocation('bob'))]])
    const { statusOf, users, virtual } = await start({}, rows)
    await virtual.advance(1_000)
    await users.restore()
    rows.set('ada', JSON.stringify(revocation('ada')))
    expect([await statusOf({ ...ADA, id: 'bob' }), await statusOf(ADA)]).toEqual([401, 200])
    await virtual.advance(9_000)
    expect(await statusOf(ADA)).toBe(401)
    expect(await statusOf({ id: 'ada', issuedAt: NOW + 1 })).toBe(200)
    await users.stop()
    await statusOf({ id: 'eve' })
    expect(virtual.pendingTimers).toBe(0)
  })
})

describe("a user's account", () => {
  const userLimits = { requestsPerSecond: 1, subscriptionsMax: 2 }

  it('allows a burst, outlasts the connections until it has refilled, and is then dropped', async () => {
    const { lines, statusOf, users, virtual } = await start({ userLimits })
    const burst = async (count: number) => {
      const statuses: number[] = []
      while (statuses.length < count) statuses.push(await statusOf(ADA))
      return statuses
    }
    expect(await burst(5)).toEqual([200, 200, 200, 200, 429])
    await virtual.advance(2_000)
    expect(await burst(3)).toEqual([200, 200, 429])
    expect(users.snapshot()).toEqual({ connections: 0, logins_refused: 2, limited: 2 })
    expect(lines).toEqual([
      expect.stringMatching(/request refused: .*1 requests a second.*requestsPerSecond/),
      expect.stringContaining('login refused remote=a'),
    ])
    await virtual.advance(5_000)
    expect(virtual.pendingTimers).toBe(0)
  })

  it('follows the limits of the latest login', async () => {
    const { statusOf } = await start({ userLimits })
    while ((await statusOf(ADA)) === 200);
    expect(await statusOf({ ...ADA, limits: { requestsPerSecond: 5 } })).toBe(200)
  })

  it('checks the deadlines of its connections each second, and counts each once', async () => {
    const { logIn, users, virtual } = await start()
    const checked: number[] = []
    const connection: UserConnection = {
      login: (await logIn(ADA)) as AdmittedLogin,
      subscriptionCount: 0,
      obey() {},
      checkDeadlines: (now) => checked.push(now - NOW),
    }
    users.opened(connection)
    await virtual.advance(3_000)
    expect([checked, users.snapshot().connections]).toEqual([[1, 2, 3], 1])
    users.closed(connection)
    users.closed(connection)
    await virtual.advance(3_000)
    expect([checked.length, users.snapshot().connections]).toEqual([3, 0])
  })
})

describe('a login', () => {
  it('is refused from the moment of its expiry', async () => {
    const { statusOf } = await start()
    expect(await statusOf({ id: 'ada', expiresAt: NOW })).toBe(401)
    expect(await statusOf({ id: 'ada', expiresAt: NOW + 1 })).toBe(200)
  })

  it('may grant a pattern in which its id occurs by chance, if another has it escaped', async () => {
    const { statusOf } = await start()
    expect(await statusOf({ id: '#', subscribe: ['user.%23', 'news.#'] })).toBe(200)
    expect(await statusOf({ id: '#', subscribe: ['news.#'] })).toBe(401)
  })

  it('is refused for now while 10,000 others are being checked', async () => {
    const { promise, resolve } = Promise.withResolvers<undefined>()
    const { statusOf } = await start({ authenticate: () => promise })
    const pending = Array.from({ length: 10_000 }, () => statusOf(ADA))
    expect(await statusOf(ADA)).toBe(503)
    resolve(undefined)
    expect([...new Set(await Promise.all(pending)), await statusOf(ADA)]).toEqual([401, 401])
  })
})

describe.each([
  ['authenticate', 'a login'],
  ['canSubscribe', 'a subscription'],
])('the log of a failure of %s', (hook, subject) => {
  const failing = (fields: object) => () => Promise.reject(Object.assign(new Error('why'), fields))
  const open = `${subject} cannot be checked, and will be tried again:`
  const unanswered = `${open} ${hook} threw: why. If that means no, throw a`

  it.each<[string, () => Promise<never>, string[]]>([
    ['an error', failing({}), [unanswered]],
    ['a network error', failing({ code: 'ECONNRESET' }), [unanswered]],
    ['an outage', failing({ code: 'login_unavailable' }), [`${open} why`]],
    ['a timeout', () => new Promise(() => {}), [`${open} ${hook} did not return within 8 s`]],
    ['a status of 401', failing({ status: 401 }), [`${subject} is refused: ${hook} threw: why`]],
    ['a refusal that the client is told', failing({ code: 'login_refused' }), []],
  ])('explains %s once a minute', async (_what, fail, expected) => {
    const { lines, logins, virtual } = await start({ authenticate: fail, canSubscribe: fail })
    const ask = () =>
      hook === 'authenticate' ? logins.admit({} as never) : logins.ask({ id: 'ada' }, ['room'])
    for (const pauseMs of [50_000, 11_000, 8_000]) {
      const asked = ask()
      await virtual.advance(pauseMs)
      await asked
    }
    expect(lines).toEqual([...expected, ...expected].map((part) => expect.stringContaining(part)))
  })
})

describe("a change of a user's limits", () => {
  it('gives a full allowance once, and not at each further login', async () => {
    const { statusOf } = await start()
    const limited = { ...ADA, limits: { requestsPerSecond: 1, subscriptionsMax: 1 } }
    const statuses = [await statusOf(ADA)]
    for (let login = 0; login < 4; login++) statuses.push(await statusOf(limited))
    expect(statuses).toEqual([200, 200, 200, 200, 429])
  })
})
