import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import type { FoundHolder } from '../holders.ts'
import type { Credentials } from './actor.ts'
import { type ActorOptions, Actors } from './actors.ts'
import type { SharedSession } from './sessions.ts'

const actors = (options: Partial<ActorOptions> = {}) =>
  new Actors({
    host: '0.0.0.0',
    port: () => 1,
    clock: createVirtualEnv({ seed: 1 }).clock,
    token: 'secret',
    readToken: null,
    tokenRequired: true,
    allowInsecure: false,
    allowedOrigins: [],
    operatorPermissions: ['operate', 'administer'],
    findHolder: async () => undefined,
    ...options,
  })

const shown = (token: string, holder?: FoundHolder) =>
  ({ address: '10.0.0.1', authorization: `Bearer ${token}`, holder }) as Credentials

describe('a caller that presents', () => {
  it('monitoring_token is an admin, and has all permissions', () => {
    const actor = actors().identify(shown('secret'))
    expect([actor.role, actor.permissions.includes('administer')]).toEqual(['admin', true])
  })

  it('an expired token does not lock out others at its address, unlike one that guesses tokens', () => {
    const all = actors()
    const refusal = 'the token of anna has expired'
    for (let i = 0; i < 20; i++)
      expect(() => all.identify(shown('old', { refusal }))).toThrow(refusal)
    expect(all.identify(shown('secret')).name).toBe('monitoring_token')
    for (let i = 0; i < 10; i++)
      expect(() => all.identify(shown('guess'))).toThrow('not the token of this node')
    expect(() => all.identify(shown('secret'))).toThrow('too many wrong tokens')
  })
})

it('a session whose token was revoked gets no local access, but can sign out', async () => {
  let isValid = true
  const findHolder = async () => ({ name: 'anna', role: 'reader', isValid: () => isValid }) as const
  const all = actors({ host: '127.0.0.1', findHolder })
  const local = { address: '127.0.0.1', host: 'localhost', prefix: '' } as Credentials
  const { cookie } = await all.signIn('of-anna', local)
  isValid = false

  expect(all.identify(local).name).toBe('this machine')
  expect(() => all.identify({ ...local, cookie })).toThrow('the session has ended')
  expect(await all.signOut({ ...local, cookie })).toContain('Max-Age=0')
})

describe('the actor of a session, which an event stream keeps,', () => {
  const visitor = { address: '10.0.0.1' } as Credentials

  it.each(['signs out', 'stays for twelve hours'])(
    'becomes invalid if its user %s',
    async (end) => {
      const { advance, clock } = createVirtualEnv({ seed: 1 })
      const all = actors({ clock })
      const { actor, cookie } = await all.signIn('secret', visitor)
      expect(actor.isValid?.()).toBe(true)
      await (end === 'signs out' ? all.signOut({ ...visitor, cookie }) : advance(12 * 3_600_000))
      expect(actor.isValid?.()).toBe(false)
    },
  )
})

describe('after too many wrong tokens from the address of a proxy', () => {
  const LONG = '0123456789abcdef'.repeat(2)
  const visitor = { address: '10.0.0.1' } as Credentials

  function blocked(options: Partial<ActorOptions>): Actors {
    const all = actors(options)
    for (let i = 0; i < 10; i++) expect(() => all.identify(shown('guess'))).toThrow('not the token')
    return all
  }

  it('a long token still signs in', async () => {
    const all = blocked({ token: LONG })

    expect((await all.signIn(LONG, visitor)).actor.name).toBe('monitoring_token')
    expect(() => all.identify(shown(`${LONG}0`))).toThrow('too many wrong tokens')
  })

  it('a short token does not count as long when it is padded with spaces or sent along with a long one', async () => {
    const ada = { name: 'ada', role: 'admin', isValid: () => true } as const
    const all = blocked({ findHolder: async () => ada })

    await expect(all.signIn('short'.padEnd(40), visitor)).rejects.toThrow('too many wrong tokens')
    expect(() => all.identify({ ...shown(LONG, ada), apiKey: 'short' })).toThrow('too many wrong')
  })

  it('a session opened by another process remains valid, also while its store is down', async () => {
    const records = new Map<string, SharedSession | 'unavailable'>()
    const sharedSessions = {
      put: async (secret: string, session: SharedSession) => records.set(secret, session).size > 0,
      get: async (secret: string) => records.get(secret),
      remove: async () => false,
    }
    const { cookie } = await actors({ sharedSessions }).signIn('secret', visitor)
    const other = blocked({ sharedSessions })

    await other.followSession({ ...visitor, cookie })
    for (const secret of records.keys()) records.set(secret, 'unavailable')
    await other.followSession({ ...visitor, cookie })

    expect(other.identify({ ...visitor, cookie }).name).toBe('monitoring_token')
  })
})

it('keeps a session ended, although the store could not remove it', async () => {
  const records = new Map<string, SharedSession>()
  const sharedSessions = {
    put: async (secret: string, session: SharedSession) => records.set(secret, session).size > 0,
    get: async (secret: string) => records.get(secret),
    remove: async () => false,
  }
  const visitor = { address: '10.0.0.1', host: 'localhost', prefix: '' } as Credentials
  const replica = actors({ sharedSessions })
  const { cookie } = await replica.signIn('secret', visitor)
  await replica.signOut({ ...visitor, cookie })
  await replica.followSession({ ...visitor, cookie })
  expect(() => replica.identify({ ...visitor, cookie })).toThrow(/session/)
})

it.each([
  ['signs out at another process', undefined, false],
  ['stays while the store is down', 'unavailable', true],
] as const)('the actor of a stream notices that its user %s', async (_, record, isValid) => {
  const { advance, clock } = createVirtualEnv({ seed: 1 })
  const sharedSessions = {
    put: async () => true,
    get: async () => record,
    remove: async () => true,
  }
  const visitor = { address: '10.0.0.1', host: 'localhost', prefix: '' } as Credentials
  const { actor } = await actors({ clock, sharedSessions }).signIn('secret', visitor)
  const atHeartbeats: unknown[] = []
  for (let beat = 0; beat < 2; beat++) {
    await advance(15_000)
    atHeartbeats.push(actor.isValid?.())
  }
  expect(atHeartbeats).toEqual([true, isValid])
})

describe('the proof of the token of a session', () => {
  const visitor = { address: '10.0.0.1', host: 'localhost', prefix: '' } as Credentials
  const provingAs = (node: string) => async (token: string) =>
    ({ kind: 'static', digest: `${node} ${token.length}` }) as const

  it('is made by each replica itself, and is not stored', async () => {
    const records = new Map<string, SharedSession>()
    const sharedSessions = {
      put: async (secret: string, session: SharedSession) => records.set(secret, session).size > 0,
      get: async (secret: string) => records.get(secret),
      remove: async () => false,
    }
    const first = actors({ sharedSessions, proofOfToken: provingAs('first') })
    const second = actors({ sharedSessions, proofOfToken: provingAs('second') })
    const { actor, cookie } = await first.signIn('secret', visitor)
    await second.followSession({ ...visitor, cookie })

    expect(actor.proof).toMatchObject({ digest: 'first 6' })
    expect(second.identify({ ...visitor, cookie }).proof).toMatchObject({ digest: 'second 6' })
    expect(JSON.stringify([...records])).not.toContain('first')
    expect(JSON.stringify(actor)).not.toContain('secret')
  })

  it('leaves out the spaces that would make a short token look long', async () => {
    const ada = { name: 'ada', role: 'admin', isValid: () => true } as const
    const all = actors({ findHolder: async () => ada, proofOfToken: provingAs('first') })
    const { actor } = await all.signIn('short'.padEnd(40), visitor)
    expect(actor.proof).toMatchObject({ digest: 'first 5' })
  })
})
