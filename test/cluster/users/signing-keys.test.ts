/** The keys of a real provider on the loopback address, in virtual time. */

import { generateKeyPairSync, type KeyObject } from 'node:crypto'
import { createServer } from 'node:http'
import * as fc from 'fast-check'
import { SignJWT } from 'jose'
import { describe, expect, it } from 'vitest'
import { Logins } from '../../../src/cluster/users/logins.ts'
import { createRealEnv, createVirtualTime } from '../../../src/core/base/index.ts'
import type { JwtOptions } from '../../../src/index.ts'
import { listen, pagesServer, startNode } from '../../node/web/web-world.ts'
import { logLines } from '../../support/log-lines.ts'
import { sampled } from '../../support/sampled.ts'
import { until } from './users-world.ts'

type Mode = 'up' | 'down' | 'garbage' | 'huge' | 'hangs'
const KIDS = ['a', 'b', 'c']
const pairs = new Map(KIDS.map((kid) => [kid, generateKeyPairSync('ed25519')]))
const pairOf = (kid: string) => pairs.get(kid) as Record<'privateKey' | 'publicKey', KeyObject>
const grant = () => ({})
const MINUTE_MS = 60_000

async function startProvider() {
  const provider = { mode: 'up' as Mode, kids: ['a'], fetches: 0, url: '' }
  const server = createServer(({ url = '' }, response) => {
    const [, hops] = /^\/moved\/(\d+)/.exec(url) ?? []
    if (hops !== undefined && hops !== '0')
      return response.writeHead(302, { location: `/moved/${Number(hops) - 1}` }).end()
    provider.fetches++
    const { kids, mode } = provider
    if (mode === 'hangs') return undefined
    const keys = kids.map((kid) => ({ ...pairOf(kid).publicKey.export({ format: 'jwk' }), kid }))
    const padding = mode === 'huge' ? ' '.repeat(1_100_000) : ''
    const body = mode === 'garbage' ? '{"error":"busy"}' : JSON.stringify({ keys }) + padding
    return response.writeHead(mode === 'down' ? 500 : 200).end(body)
  })
  provider.url = `http://${await listen(server)}`
  return provider
}

function startLogins(jwksUrl: string, more: Partial<JwtOptions> = {}) {
  const time = createVirtualTime()
  const { lines, log } = logLines()
  const env = {
    ...createRealEnv({ log: { scope: () => log } as never }),
    clock: time.clock,
    timers: time.timers,
  }
  const logins = new Logins(env, { jwt: { jwksUrl, issuer: 'id', grant, ...more } })
  async function statusOf(kid: string, claims: object = {}, header: object = {}): Promise<number> {
    const token = await new SignJWT({ sub: 'ada', iss: 'id', exp: 4e9, iat: 1, ...claims })
      .setProtectedHeader({ alg: 'Ed25519', kid, ...header })
      .sign(pairOf(kid).privateKey)
    const login = await logins.admit({ token, cookies: {}, headers: {}, address: '' })
    return 'status' in login ? login.status : 200
  }
  return { lines, statusOf, time }
}

describe('the keys of a provider', () => {
  it('follow its rotations, and outlast its outages for a day', async () => {
    const provider = await startProvider()
    const step = fc.record({
      mode: fc.constantFrom<Mode>('up', 'up', 'down', 'garbage'),
      kids: fc.subarray(KIDS),
      pauseMs: fc.constantFrom(2_000, 9 * MINUTE_MS, 11 * MINUTE_MS, 1_400 * MINUTE_MS),
      kid: fc.constantFrom(...KIDS),
    })
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 6 }), async (steps) => {
        const { statusOf, time } = startLogins(provider.url)
        let known: readonly string[] = []
        let ageMs = Number.POSITIVE_INFINITY
        let isFailing = false
        for (const { kid, kids, mode, pauseMs } of steps) {
          Object.assign(provider, { kids, mode })
          await time.advance(pauseMs)
          ageMs += pauseMs
          const isKnown = known.includes(kid) && ageMs < 1_440 * MINUTE_MS
          const isFresh = isKnown && ageMs < 10 * MINUTE_MS
          // During an outage, a known key is used while the keys are fetched in the background.
          if (isKnown && !isFresh && isFailing && pauseMs < MINUTE_MS) {
            const { fetches } = provider
            expect(await statusOf(kid)).toBe(200)
            await until(() => provider.fetches > fetches)
            return
          }
          if (!isFresh) isFailing = mode !== 'up'
          if (!isFresh && !isFailing) [known, ageMs] = [kids, 0]
          const expected = isFailing ? (isKnown ? 200 : 503) : known.includes(kid) ? 200 : 401
          expect(await statusOf(kid)).toBe(expected)
        }
      }),
      { numRuns: sampled(60) },
    )
  })

  it('delay only the first login while the provider hangs, and recover afterwards', async () => {
    const provider = await startProvider()
    const { lines, statusOf, time } = startLogins(provider.url)
    await statusOf('a')
    provider.mode = 'hangs'
    await time.advance(11 * MINUTE_MS)
    const first = statusOf('a')
    await until(() => provider.fetches === 2)
    await time.advance(5_000)
    expect([await first, await statusOf('a')]).toEqual([200, 200])
    await until(() => provider.fetches === 3)
    Object.assign(provider, { mode: 'up', kids: ['b'] })
    await time.advance(5_000)
    expect(await statusOf('b')).toBe(200)
    await time.advance(2_000)
    expect(await statusOf('a')).toBe(401)
    expect(lines).toEqual([expect.stringMatching(/cannot be read.*within 5 s.*known keys/)])
  })

  it('are dropped when they are withdrawn, also by the first login long after an outage', async () => {
    const provider = await startProvider()
    const { statusOf, time } = startLogins(provider.url)
    const statusAfter = async (minutes: number, change: Partial<typeof provider>) => {
      Object.assign(provider, change)
      await time.advance(minutes * MINUTE_MS)
      return statusOf('a')
    }
    expect(await statusAfter(0, {})).toBe(200)
    expect(await statusAfter(10, { mode: 'down' })).toBe(200)
    expect(await statusAfter(1, { mode: 'up', kids: [] })).toBe(401)
    expect(await statusAfter(1, { kids: ['a'] })).toBe(200)
    expect(await statusAfter(1_439, { mode: 'down' })).toBe(200)
    expect(await statusAfter(1, {})).toBe(503)
  })

  it('are fetched at most every two seconds, for which a token with a new key waits', async () => {
    const provider = await startProvider()
    const { statusOf, time } = startLogins(provider.url)
    await statusOf('a')
    provider.kids = ['a', 'b']
    const logins = Promise.all([statusOf('b'), statusOf('b'), statusOf('b')])
    await time.advance(1_999)
    expect([await statusOf('a'), provider.fetches]).toEqual([200, 1])
    await time.advance(1)
    expect([await logins, provider.fetches]).toEqual([[200, 200, 200], 2])
  })

  it('are found behind three redirects, and not in a huge answer', async () => {
    const provider = await startProvider()
    expect(await startLogins(`${provider.url}/moved/3`).statusOf('a')).toBe(200)
    const { lines, statusOf } = startLogins(`${provider.url}/moved/4`)
    expect(await statusOf('a')).toBe(503)
    expect(lines).toEqual([expect.stringMatching(/a login cannot be checked.*status 302$/)])
    provider.mode = 'huge'
    expect(await startLogins(provider.url).statusOf('a')).toBe(503)
  })
})

describe('a signed token', () => {
  it('is no login if it announces a logout or another event', async () => {
    const { statusOf } = startLogins((await startProvider()).url)
    for (const typ of ['JWT', 'at+jwt', 'session+jwt'])
      expect(await statusOf('a', {}, { typ })).toBe(200)
    for (const typ of ['logout+jwt', 'application/secevent+JWT'])
      expect(await statusOf('a', {}, { typ })).toBe(401)
    const events = { 'http://schemas.openid.net/event/backchannel-logout': {} }
    expect(await statusOf('a', { events })).toBe(401)
    expect(await statusOf('a', { events: ['concert'] })).toBe(200)
  })

  it('may come from an issuer whose clock is five seconds ahead', async () => {
    const { statusOf, time } = startLogins((await startProvider()).url)
    const now = Math.floor(time.clock.wall())
    expect(await statusOf('a', { nbf: now + 5 })).toBe(200)
    expect(await statusOf('a', { nbf: now + 6 })).toBe(401)
  })

  it('needs a text as its subject', async () => {
    expect(await startLogins((await startProvider()).url).statusOf('a', { sub: 7 })).toBe(401)
  })

  it('needs one of the listed values in each of the required claims', async () => {
    const claims = { azp: ['web', 'app'], verified: true }
    const { statusOf } = startLogins((await startProvider()).url, { claims })
    expect(await statusOf('a', { azp: 'app', verified: true })).toBe(200)
    for (const wrong of [{ azp: 'we' }, { azp: undefined }, { verified: 'true' }])
      expect(await statusOf('a', { azp: 'app', verified: true, ...wrong })).toBe(401)
  })

  it.each<[string, object, Partial<JwtOptions>, number]>([
    ['an unchecked azp', { azp: 'web' }, {}, 401],
    ['an unchecked client_id', { client_id: 'web' }, {}, 401],
    ['a checked azp', { azp: 'web' }, { claims: { azp: 'web' } }, 200],
    ['an azp that is left to grant', { azp: 'web' }, { claims: {} }, 200],
    ['an audience', { azp: 'web', aud: 'api' }, { audience: 'api' }, 200],
    ['no iat', { iat: undefined }, {}, 200],
  ])('with %s gets the right answer', async (_what, claims, options, status) => {
    const { statusOf } = startLogins((await startProvider()).url, options)
    expect(await statusOf('a', claims)).toBe(status)
  })
})

describe('jwt.secret', () => {
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const pem = publicKey.export({ type: 'spki', format: 'pem' }) as string
  const der = publicKey.export({ type: 'spki', format: 'der' })
  const attach = async (jwt: object) =>
    (await startNode()).attach(pagesServer(), { jwt: { grant, ...jwt } })

  it.each<[string, string | Uint8Array]>([
    ['PEM', pem],
    ['PEM with escaped line ends', pem.replaceAll('\n', '\\n')],
    ['the bytes of PEM', new TextEncoder().encode(pem)],
    ['PEM in base64', btoa(pem)],
    ['DER', der],
    ['DER in base64', der.toString('base64')],
    ['a JWK', JSON.stringify(publicKey.export({ format: 'jwk' }))],
    ['the URL of the keys', 'https://id.example.org/.well-known/jwks.json'],
    ['an anonymous token', 'eyJhbGciOiJIUzI1NiJ9.eyJyb2xlIjoiYW5vbiJ9.c2lnbmF0dXJl'],
    ['a publishable key', `pk_live_${'Y'.repeat(32)}`],
  ])('must not be a public text, such as %s', async (_what, secret) => {
    await expect(attach({ secret })).rejects.toThrow(/'secret' is .*jwksUrl/)
  })

  it('may be any text or bytes that only the application knows', async () => {
    const privatePem = privateKey.export({ type: 'pkcs8', format: 'pem' })
    for (const secret of ['ab'.repeat(32), new Uint8Array(32).fill(7), privatePem])
      await expect(attach({ secret })).resolves.not.toThrow()
  })

  it.each([{ azp: [] }, { azp: undefined }, { azp: {} }, { azp: [1] }])(
    'is refused together with the claims %j',
    async (claims) => {
      await expect(attach({ secret: 'ab'.repeat(32), claims })).rejects.toThrow("'claims'")
    },
  )
})
