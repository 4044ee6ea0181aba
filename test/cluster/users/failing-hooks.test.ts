/** A hook that throws or hangs has not said no. It grants nothing, and ends nothing for good. */
import * as fc from 'fast-check'
import { errors } from 'jose'
import { describe, expect, it } from 'vitest'
import {
  connect,
  LoginRefusedError,
  LoginUnavailableError,
  type UserGrant,
} from '../../../src/index.ts'
import { connected, post } from '../../node/web/web-world.ts'
import { ADA, type Answer, answer, never, startRooms } from './rooms-world.ts'
import { authenticate, rawSocket, startSite, tokenOf, until } from './users-world.ts'
import { createWorld } from './virtual-world.ts'

describe('an error of a hook', () => {
  const named = (name: string) => Object.assign(new Error('secret'), { name })
  it.each<[string, unknown, number, string]>([
    [
      'a timeout of jose',
      new errors.JWKSTimeout('secret'),
      503,
      'the login cannot be checked right now',
    ],
    ['status 500', { status: 500 }, 503, 'the login cannot be checked right now'],
    ['LoginUnavailableError', new LoginUnavailableError('back at noon'), 503, 'back at noon'],
    ['LoginRefusedError', new LoginRefusedError('suspended'), 401, 'suspended'],
    ['status 401', { status: 401 }, 401, 'the login was not accepted'],
    ['statusCode 403', { statusCode: 403 }, 401, 'the login was not accepted'],
    ['an expiry in jsonwebtoken', named('TokenExpiredError'), 401, 'the login was not accepted'],
    [
      'a signature in jose',
      new errors.JWSSignatureVerificationFailed(),
      401,
      'the login was not accepted',
    ],
  ])('is classified alike for logins and topics: %s', async (_what, error, status, reason) => {
    const fail = () => Promise.reject(error)
    const { host, logIn, url } = await startSite({
      authenticate: (login) => (login.token === 'fails' ? fail() : authenticate(login)),
      canSubscribe: fail,
      gateway: { functions: ['echo'] },
    })
    await expect(connect({ url, authToken: 'fails' })).rejects.toMatchObject({ status, reason })
    const response = await post(`http://${host}/api/echo`, [1], { authorization: 'Bearer fails' })
    expect(response.status).toBe(status)
    const refusal = await (await logIn(ADA)).subscribe('room', () => {}).catch((thrown) => thrown)
    expect(refusal).toMatchObject({ name: 'OperationRefusedError', isTemporary: status === 503 })
    expect(refusal.message).not.toContain('secret')
  })
})

describe('an error that is neither a known refusal nor a known outage', () => {
  it.each([new Error('secret'), undefined])(
    'leaves a login and a topic open: %s',
    async (error) => {
      const fail = () => Promise.reject(error)
      const { host, logIn, url } = await startSite({
        authenticate: (login) => (login.token === 'fails' ? fail() : authenticate(login)),
        canSubscribe: fail,
        gateway: { functions: ['echo'] },
      })
      const outage = { status: 503, reason: 'the login cannot be checked right now' }
      await expect(connect({ url, authToken: 'fails' })).rejects.toMatchObject(outage)
      const response = await post(`http://${host}/api/echo`, [1], { authorization: 'Bearer fails' })
      expect(response.status).toBe(503)
      const subscribing = (await logIn(ADA)).subscribe('room', () => {})
      await expect(subscribing).rejects.toMatchObject({ isTemporary: true })
    },
  )
})

describe('a first request for topics', () => {
  it('is granted if all answers are yes, and refused for good only if one is no', async () => {
    const rooms = new Map<string, Answer>()
    const { logIn, node } = await startSite({
      canSubscribe: (_user, name) => answer(rooms.get(name) ?? 'no'),
      userLimits: { requestsPerSecond: 10_000 },
    })
    const client = await logIn(ADA)
    const kinds = fc.constantFrom('yes', 'no', 'throws', 'listed', 'wildcard')
    await fc.assert(
      fc.property(fc.array(kinds, { minLength: 1, maxLength: 4 }), async (given) => {
        const names = given.map((kind, at) => {
          if (kind === 'listed' || kind === 'wildcard') return kind === 'listed' ? 'news' : '*.x'
          rooms.set(`room.${at}`, kind)
          return `room.${at}`
        })
        const outcome = await client
          .subscribe(names, () => {})
          .then(
            (held) => held.unsubscribe().then(() => 'granted'),
            ({ isTemporary }) => (isTemporary ? 'later' : 'refused'),
          )
        const isDenied = given.includes('no') || given.includes('wildcard')
        expect(outcome).toBe(isDenied ? 'refused' : given.includes('throws') ? 'later' : 'granted')
        for (const name of rooms.keys()) expect(node.publish(name, 1)).toBe(0)
      }),
    )
  })

  it('is refused for now in presence, and in a call that waits', async () => {
    const client = await (await startSite({ canSubscribe: () => answer('throws') })).logIn(ADA)
    const forNow = { isTemporary: true, message: expect.stringContaining('cannot be checked') }
    await expect(client.watchPresence('room', () => {})).rejects.toMatchObject(forNow)
    await expect(client.subscribe('room', () => {}, { presence: 1 })).rejects.toMatchObject(forNow)
    await expect(
      client.callWith({ waitFor: { event: { topic: 'room' } } }, 'echo', 'event'),
    ).rejects.toMatchObject({ name: 'OverloadedError' })
  })

  it('is refused for now if the hook takes eight seconds', async () => {
    const { rooms, time, timesAsked, url } = await startRooms()
    const client = await connected({ url, authToken: tokenOf(ADA) })
    rooms.set('room', 'hangs')
    const outcome = client.subscribe('room', () => {}).catch((error) => error)
    await until(() => timesAsked('room'))
    await time.advance(8_000)
    expect(await outcome).toMatchObject({ isTemporary: true })
  })

  it("is refused for now beyond the user's rate, and for good beyond their number", async () => {
    const { startSite: start } = createWorld()
    const { url } = await start({ userLimits: { requestsPerSecond: 1, subscriptionsMax: 1 } })
    const client = await connected({ url, authToken: tokenOf(ADA) })
    const subscribe = () => client.subscribe('news', () => {})
    await subscribe()
    await expect(subscribe()).rejects.toMatchObject({ isTemporary: false })
    await expect(subscribe()).rejects.toMatchObject({ isTemporary: true })
  })
})

describe('a renewal of the token', () => {
  /** The test plays the client, so that it alone decides when a token is renewed. */
  async function inRooms(names: readonly string[], first: UserGrant = ADA, seconds?: number) {
    const site = await startRooms()
    const expiresAt = seconds && site.time.clock.wall() + seconds
    const token = tokenOf({ ...first, expiresAt })
    const raw = await rawSocket(site.url, { authorization: `Bearer ${token}` })
    let requests = 0
    /** Resolves when the node has dealt with the frame, and with the hooks that answer at once. */
    async function send(frame?: object): Promise<void> {
      if (frame !== undefined) raw.send(frame)
      for (const u of [`heartbeat-${requests++}`, `heartbeat-${requests++}`]) {
        raw.send({ role: 'rpc', u, cmds: [{ name: 'a', fun: 'echo', args: [] }] })
        await until(() => raw.frames.some((one) => one.u === u))
      }
    }
    for (const name of names) await send(subscribeFrame(name))
    return {
      ...site,
      renew: (grant: UserGrant = ADA) => send({ role: 'auth-renew', token: tokenOf(grant) }),
      async pass(seconds: number) {
        for (let left = seconds; left > 0; left -= 30) {
          await site.time.advance(Math.min(left, 30) * 1000)
          await send()
        }
      },
      send,
      closed: new Promise((resolve) => raw.socket.once('close', resolve)),
      raw,
      ended: () =>
        raw.frames
          .filter(({ role }) => role === 'pubsub-ended')
          .map(({ subscription_id: id, temporary }) => `${id}${temporary ? ' for now' : ''}`),
    }
  }

  it('ends only the rooms that are denied, and those without an answer after five minutes', async () => {
    const names: Answer[] = ['yes', 'no', 'throws', 'hangs']
    const { ended, isHeard, pass, renew, rooms } = await inRooms(names)
    for (const name of names) rooms.set(name, name)
    await renew()
    await pass(150)
    // A further renewal does not extend the time.
    await renew()
    await pass(149)
    expect(ended()).toEqual(['no'])
    await pass(11)
    expect(ended()).toEqual(['no', 'throws for now', 'hangs for now'])
    expect(names.filter(isHeard)).toEqual(['yes'])
  })

  it('asks again meanwhile, and follows the late answers', async () => {
    const { ended, pass, renew, rooms, timesAsked } = await inRooms(['stays', 'leaves'])
    rooms.set('stays', 'throws').set('leaves', 'throws')
    await renew()
    await pass(31)
    expect(timesAsked('stays')).toBe(4)
    rooms.set('stays', 'yes').set('leaves', 'no')
    await pass(330)
    expect([ended(), timesAsked('stays')]).toEqual([['leaves'], 5])
  })

  it('keeps a room that a new subscription has confirmed', async () => {
    const { ended, pass, renew, rooms, send } = await inRooms(['room'])
    rooms.set('room', 'throws')
    await renew()
    rooms.delete('room')
    await send(subscribeFrame('room', 'again'))
    rooms.set('room', 'throws')
    await pass(330)
    expect(ended()).toEqual([])
  })

  it('is ignored while the previous one is checked, so that no verdict can be outrun', async () => {
    const { ended, logins, pass, renew, rooms } = await inRooms(['slow', 'denied'])
    rooms.set('slow', 'hangs').set('denied', 'no')
    await renew()
    await pass(7)
    await renew()
    await pass(1)
    expect([ended(), logins.count]).toEqual([['denied'], 2])
  })

  it.each([
    [600, 540, 30],
    [40, 20, 10],
  ])(
    'is requested, for a login of %i s, after %i s and again %i s later',
    async (seconds, firstAfter, secondAfter) => {
      const { closed, pass, raw, time } = await inRooms([], ADA, seconds)
      const requestsAfter = async (passed: number) => {
        await pass(passed)
        return raw.frames.filter(({ role }) => role === 'auth-expiring').length
      }
      expect([await requestsAfter(firstAfter - 1), await requestsAfter(1)]).toEqual([0, 1])
      expect([await requestsAfter(secondAfter - 1), await requestsAfter(1)]).toEqual([1, 2])
      await pass(seconds - firstAfter - secondAfter - 1)
      await time.advance(1_000)
      expect(await closed).toBe(4401)
    },
  )

  it('for another user closes the connection with 401', async () => {
    const { closed, raw } = await inRooms([])
    raw.send({ role: 'auth-renew', token: tokenOf({ id: 'bob' }) })
    expect(await closed).toBe(4401)
  })

  it('keeps a room without an answer for good once a later grant lists it', async () => {
    const { ended, pass, renew, rooms } = await inRooms(['room'])
    rooms.set('room', 'throws')
    await renew()
    await renew({ ...ADA, subscribe: ['room'] })
    await pass(330)
    expect(ended()).toEqual([])
  })

  it('does not keep a room that only the previous grant allowed', async () => {
    const { ended, renew, rooms } = await inRooms(['staff'], { ...ADA, subscribe: ['staff'] })
    rooms.set('staff', 'throws')
    await renew()
    expect(ended()).toEqual(['staff for now'])
  })
})

function subscribeFrame(pattern: string, id = pattern): object {
  const subscription = {
    subscription_id: id,
    patterns: [{ pattern, exact_match: true }],
    subscriber: 'test',
    created_at: 0,
    get_backlog: false,
  }
  return { role: 'pubsub-subscribe', u: `subscribe-${id}`, subscription }
}

describe('an order to end subscriptions', () => {
  it('spares a login that began after it, at a node that learns of it late', async () => {
    const { during, startSite, time } = createWorld()
    const [first, second] = [await startSite(), await startSite()]
    first.node.users.endSubscriptions('ada', 'news')
    await time.advance(10_000)
    const logIn = (id: string) =>
      connected({ url: second.url, authToken: tokenOf({ ...ADA, id }), reconnect: false })
    const [ada, bob] = [await logIn('ada'), await logIn('bob')]
    await ada.subscribe('news', () => {})
    first.node.users.disconnect('bob')
    await startSite({}, { peers: [first.node.url, second.node.url] })
    await during(until(() => bob.state === 'closed'))
    expect(second.node.publish('news', 1)).toBe(1)
  })
})

describe('the checks of one connection', () => {
  it('run at the same time, and a slow one holds up only the later calls', async () => {
    const answers = new Map<string, (isAllowed: boolean) => void>()
    const { url } = await createWorld().startSite({
      canSubscribe: (_user, name) => new Promise((resolve) => answers.set(name, resolve)),
    })
    const client = await connected({ url, authToken: tokenOf(ADA) })
    const done: string[] = []
    const track = (name: string, work: Promise<unknown>) => work.then(() => done.push(name))
    const join = (name: string) =>
      track(
        name,
        client.subscribe(name, () => {}),
      )
    const [left, current] = [join('left'), join('current')]
    await join('news')
    const later = [track('call', client.call('echo', 1)), join('after')]
    await until(() => answers.size === 3)
    for (const name of ['after', 'current']) answers.get(name)?.(true)
    await current
    expect(done).toEqual(['news', 'current'])
    answers.get('left')?.(true)
    await Promise.all([left, ...later])
  })

  it('hold up no call while they are repeated after a failure', async () => {
    const { rooms, timesAsked, url } = await startRooms()
    const client = await connected({ url, authToken: tokenOf(ADA) })
    rooms.set('room', 'throws')
    await client.subscribe('room', () => {}).catch(() => {})
    rooms.set('room', 'hangs')
    client.subscribe('room', () => {}).catch(() => {})
    expect([await client.call('echo', 1), timesAsked('room')]).toEqual([1, 2])
  })

  it('run no call that has waited for them, if the user has been disconnected', async () => {
    const { promise: wasAsked, resolve: asked } = Promise.withResolvers<void>()
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const { node, url } = await createWorld().startSite({
      canSubscribe(_user, name) {
        if (name === 'last') asked()
        return promise
      },
    })
    let calls = 0
    node.register('count', () => ++calls)
    const authorization = `Bearer ${tokenOf({ ...ADA, call: ['count'] })}`
    const raw = await rawSocket(url, { authorization })
    raw.send(subscribeFrame('room'))
    raw.send({ role: 'rpc', u: 'call', cmds: [{ name: 'a', fun: 'count', args: [] }] })
    raw.send(subscribeFrame('last'))
    await wasAsked
    node.users.disconnect('ada')
    resolve(true)
    await until(() => raw.socket.readyState === raw.socket.CLOSED)
    expect(calls).toBe(0)
  })

  it('leave no subscription behind that was ended while it was checked', async () => {
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const { node, url } = await createWorld().startSite({ canSubscribe: () => promise })
    const raw = await rawSocket(url, { authorization: `Bearer ${tokenOf(ADA)}` })
    raw.send(subscribeFrame('room'))
    raw.send({ role: 'pubsub-unsubscribe', u: 'end', subscription_id: 'room' })
    raw.send(subscribeFrame('news'))
    await until(() => raw.frames.length === 1)
    resolve(true)
    await until(() => raw.frames.length === 3)
    expect(node.publish('room', 1)).toBe(0)
  })

  it.each([
    ['many', 10_001, 0],
    ['large', 9, 1024 * 1024],
  ])('close the connection if too %s frames wait behind them', async (_how, count, size) => {
    const { url } = await createWorld().startSite({ canSubscribe: never })
    const raw = await rawSocket(url, { authorization: `Bearer ${tokenOf(ADA)}` })
    const closed = new Promise((resolve) => raw.socket.once('close', resolve))
    raw.send(subscribeFrame('room'))
    const frame = { role: 'pubsub-unsubscribe', subscription_id: 'room', u: 'x'.repeat(size) }
    for (let sent = 0; sent < count; sent++) raw.send(frame)
    expect(await closed).toBe(4429)
  })
})
