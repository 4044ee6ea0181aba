import { describe, expect, it } from 'vitest'
import { isLoopbackHost } from '../../core/base/index.ts'
import { type AccessOptions, type AccessRequest, createAccess, opennessWarning } from './access.ts'

const local = { host: '127.0.0.1', token: 'secret', tokenRequired: true, allowedOrigins: [] }
const asked: AccessRequest = {
  method: 'GET',
  path: '/health',
  host: '127.0.0.1:50000',
  authorization: undefined,
}

function statusOf(options: Partial<AccessOptions>, request: Partial<AccessRequest>): number {
  try {
    createAccess({ ...local, ...options }).admit({ ...asked, ...request })
    return 200
  } catch (error) {
    return (error as { status: number }).status
  }
}

describe('access to the monitoring service', () => {
  it('needs the token from a proxy, and for a Host that is missing or a network address', () => {
    for (const request of [{ isProxied: true }, { host: undefined }, { host: '192.0.2.7' }]) {
      expect(statusOf({}, request)).toBe(401)
      expect(statusOf({ token: null }, { ...request, method: 'POST', isHarmless: true })).toBe(403)
      expect(statusOf({}, { ...request, authorization: 'Bearer secret' })).toBe(200)
    }
  })

  it('refuses a credential that has failed, also where none is needed', () => {
    const revoked = { authorization: 'Bearer old', holder: { refusal: 'it was revoked' } }
    for (const request of [{ authorization: 'Bearer wrong' }, { hasApiKey: true }, revoked])
      expect(statusOf({ hasHolders: true }, request)).toBe(401)
    expect(statusOf({ token: null }, { authorization: 'Bearer for-other-nodes' })).toBe(200)
  })

  it('lets any client on this host read', () => {
    expect(statusOf({}, {})).toBe(200)
    expect(statusOf({}, { method: 'HEAD' })).toBe(200)
  })

  it.each([
    undefined,
    '',
    'secret',
    'Bearer',
    'Bearer ',
    'Bearer secre',
    'Bearer secret2',
    'Bearer SECRET',
    'Basic secret',
  ])('does not accept %j as the token', (authorization) => {
    expect(statusOf({}, { method: 'POST', authorization })).toBe(401)
    expect(statusOf({ host: '0.0.0.0' }, { authorization })).toBe(401)
  })

  it('answers web pages from this host, from allowed origins, and those that present the token', () => {
    const page = (origin: string, options: Partial<AccessOptions> = {}) =>
      statusOf(options, { origin })
    expect(
      [
        'http://localhost:3000',
        'http://127.0.0.1:8080',
        'http://[::1]:1',
        'http://ui.localhost',
      ].map((origin) => page(origin)),
    ).toEqual([200, 200, 200, 200])
    expect(
      ['https://evil.example', 'null', 'http://localhost.evil.example'].map((origin) =>
        page(origin),
      ),
    ).toEqual([403, 403, 403])
    expect(page('https://ops.example', { allowedOrigins: ['https://ops.example'] })).toBe(200)
    expect(page('https://evil.example', { allowedOrigins: ['https://ops.example'] })).toBe(403)
    expect(page('https://evil.example', { allowedOrigins: ['*'] })).toBe(200)
    expect(page('https://eu.ops.example', { allowedOrigins: ['https://*.ops.example'] })).toBe(200)
    expect(page('https://evilops.example', { allowedOrigins: ['https://*.ops.example'] })).toBe(403)
    expect(statusOf({}, { origin: 'https://evil.example', authorization: 'Bearer secret' })).toBe(
      200,
    )
    // Disabling tokens opens the service to applications on this host, but not to the web pages
    // that a user visits.
    expect(page('https://evil.example', { tokenRequired: false })).toBe(403)
  })

  it('accepts the token wherever one is required', () => {
    for (const authorization of ['Bearer secret', 'bearer  secret ']) {
      expect(statusOf({}, { method: 'POST', authorization })).toBe(200)
      expect(statusOf({ host: '10.0.0.1' }, { method: 'DELETE', authorization })).toBe(200)
    }
  })

  it('names a token that the node actually has when it asks for one', () => {
    const ask = (token: string | null) =>
      createAccess({ ...local, token, hasHolders: true }).admit({ ...asked, method: 'POST' })
    expect(() => ask('secret')).toThrow("this needs the node's monitoring_token as")
    expect(() => ask(null)).toThrow('this needs a token with the role operator as')
  })

  it('warns if a service exposed to other hosts is unreadable or open to everyone', () => {
    const warning = (options: Partial<AccessOptions>) =>
      opennessWarning({ ...local, host: '10.0.0.1', token: null, ...options }, 50_000)
    expect(warning({})).toContain('set monitoring_token')
    expect(warning({ tokenRequired: false })).toContain(
      'open to anyone who can reach 10.0.0.1:50000',
    )
    for (const options of [{ token: 'a' }, { readToken: 'a' }, { hasHolders: true }])
      expect(warning(options)).toBeUndefined()
    expect(warning({ host: '127.0.0.1' })).toBeUndefined()
  })

  it('refuses requests that need a token while the node has none', () => {
    expect(statusOf({ token: null }, { method: 'POST', authorization: 'Bearer ' })).toBe(403)
    expect(statusOf({ token: null, host: '::' }, {})).toBe(403)
  })

  it('lets local applications, but no foreign web page, acknowledge an alert while there is no token', () => {
    const acknowledge = (request: Partial<AccessRequest>, options: Partial<AccessOptions> = {}) =>
      statusOf({ token: null, ...options }, { method: 'POST', isHarmless: true, ...request })
    expect(acknowledge({})).toBe(200)
    expect(acknowledge({ origin: 'http://localhost:3000' })).toBe(200)
    expect(
      acknowledge({ origin: 'https://ops.example' }, { allowedOrigins: ['https://ops.example'] }),
    ).toBe(200)
    for (const origin of ['https://evil.example', 'null']) {
      expect(acknowledge({ origin })).toBe(403)
      expect(acknowledge({ origin }, { allowedOrigins: ['*'] })).toBe(403)
    }
    expect(acknowledge({ host: 'evil.example:50000' })).toBe(403)
    expect(acknowledge({}, { token: 'secret' })).toBe(401)
    expect(acknowledge({}, { host: '0.0.0.0' })).toBe(403)
    expect(acknowledge({ isHarmless: false })).toBe(403)
  })

  it('requires no token when tokens are disabled', () => {
    expect(statusOf({ tokenRequired: false, host: '0.0.0.0' }, { method: 'POST' })).toBe(200)
  })

  it('answers probes and preflight requests without a token', () => {
    expect(statusOf({ host: '0.0.0.0' }, { path: '/readyz' })).toBe(200)
    expect(statusOf({ host: '0.0.0.0' }, { method: 'OPTIONS', path: '/alerts/acknowledge' })).toBe(
      200,
    )
  })

  it.each([
    'evil.example',
    'evil.example:50000',
    'localhost.evil.example',
    '127.0.0.1.evil.example',
  ])('refuses a request without a token whose Host header is %s', (host) => {
    expect(statusOf({}, { host })).toBe(403)
    expect(statusOf({}, { host, authorization: 'Bearer secret' })).toBe(200)
  })

  it.each([
    'localhost',
    'localhost:1',
    'node.localhost',
    '127.0.0.1',
    '[::1]:50000',
    '127.0.0.9:80',
  ])('accepts %s as a name of this host', (host) => {
    expect(statusOf({}, { host })).toBe(200)
  })

  it('does not check the Host header beyond loopback, where a web page could connect directly', () => {
    expect(statusOf({ host: '0.0.0.0', tokenRequired: false }, { host: 'mpreg.example' })).toBe(200)
  })
})

describe('loopback', () => {
  it('does not include any other address', () => {
    expect(['localhost', '127.0.0.1', '127.9.9.9', '::1', '[::1]'].map(isLoopbackHost)).toEqual([
      true,
      true,
      true,
      true,
      true,
    ])
    expect(['0.0.0.0', '::', '10.0.0.1', '127.evil.example', ''].map(isLoopbackHost)).toEqual([
      false,
      false,
      false,
      false,
      false,
    ])
  })
})
