import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../base/index.ts'
import type { AccessRequest } from '../transport.ts'
import { createAccess, DEFAULT_ACCESS, originAllowed, refusalResponse } from './access.ts'
import { parseTokenFile } from './token-file.ts'

function request(
  headers: Record<string, string> = {},
  rest: Partial<AccessRequest> = {},
): AccessRequest {
  return { remoteAddress: '10.0.0.9', headers, path: '/', ...rest }
}

const env = createVirtualEnv({ seed: 1 })

describe('origin check', () => {
  it.each([
    [undefined, true],
    ['http://localhost', true],
    ['http://localhost:3000', true],
    ['https://localhost:3000', true],
    ['http://127.0.0.1:8080', true],
    ['http://127.8.9.10', true],
    ['http://[::1]:99', true],
    ['https://evil.example', false],
    ['http://localhost.evil.example', false],
    ['http://127.0.0.1.evil.example', false],
    ['http://[::2]', false],
    ['null', false],
    ['', false],
    ['file:///etc/passwd', false],
    ['ftp://localhost', false],
    ['chrome-extension://abc', false],
  ])('admits %s by default: %s', (origin, allowed) => {
    expect(originAllowed(origin, [])).toBe(allowed)
    const verdict = DEFAULT_ACCESS.check(request(origin === undefined ? {} : { origin }))
    expect('status' in verdict ? verdict.status : verdict.method).toBe(allowed ? 'none' : 403)
  })

  it('admits exactly the listed origins, and any origin if so configured', () => {
    const access = createAccess(env, {
      allowedOrigins: ['https://App.example/', 'https://app.example:8443'],
    })
    const status = (origin: string) =>
      (access.check(request({ origin })) as { status?: number }).status
    expect(status('https://app.example')).toBeUndefined()
    expect(status('https://app.example:8443')).toBeUndefined()
    expect(status('http://app.example')).toBe(403)
    expect(status('https://app.example:9')).toBe(403)
    expect(status('http://localhost:1')).toBeUndefined()
    expect(originAllowed('https://anybody.example', ['*'])).toBe(true)
    expect(access.snapshot()).toMatchObject({ admitted: 3, refusedOrigin: 2 })
    expect(() => createAccess(env, { allowedOrigins: ['app.example'] })).toThrow(
      'Not an origin: app.example',
    )
  })

  it.each([
    ['https://shop.example.org', true],
    ['https://eu.shop.example.org', true],
    ['https://example.org', false],
    ['https://evilexample.org', false],
    ['https://.example.org', false],
    ['http://shop.example.org', false],
    ['https://shop.example.org:8443', false],
    ['https://shop.example.org.evil.example', false],
  ])('with https://*.example.org listed admits %s: %s', (origin, allowed) => {
    const access = createAccess(env, { allowedOrigins: ['https://*.example.org'] })
    expect('status' in access.check(request({ origin }))).toBe(!allowed)
  })

  it('refuses a wildcard that would match nothing', () => {
    for (const origin of [
      'https://shop.*.org',
      'https://shop*.example.org',
      '*.example.org',
      'https://a.example:*',
    ]) {
      expect(() => createAccess(env, { allowedOrigins: [origin] })).toThrow(
        `Not an origin: ${origin}`,
      )
    }
  })
})

describe('the role of a credential', () => {
  const role = (
    access: ReturnType<typeof createAccess>,
    headers: Record<string, string>,
    rest: Partial<AccessRequest> = {},
  ) => {
    const verdict = access.check(request(headers, rest))
    return 'status' in verdict ? verdict.status : (verdict.role ?? 'any')
  }

  it('is "client" for every token and key of a client, also while nodes have none', () => {
    const access = createAccess(env, { tokens: { shared: 'T1' }, apiKeys: { bolt: 'K1' } })
    expect(role(access, { authorization: 'Bearer T1' })).toBe('client')
    expect(role(access, { 'x-api-key': 'K1' })).toBe('client')
    expect(role(access, {}, { path: '/?access_token=T1' })).toBe('client')
  })

  it('is "client" for the certificates that are configured as clients', () => {
    const access = createAccess(env, { clientNames: ['pages'] })
    expect(role(access, {}, { clientCertificate: 'pages' })).toBe('client')
    expect(role(access, {}, { clientCertificate: 'oak' })).toBe('any')
  })

  it('is "client" for all other credentials, including certificates, once nodes have their own', () => {
    const access = createAccess(env, {
      tokens: { app: 'T1' },
      peerTokens: { old: 'N1', new: 'N2' },
      peerApiKeys: { robot: 'K1' },
    })
    expect(
      ['N1', 'N2', 'T1', 'T0'].map((token) => role(access, { authorization: `Bearer ${token}` })),
    ).toEqual(['node', 'node', 'client', 401])
    expect(role(access, { 'x-api-key': 'K1' })).toBe('node')
    expect(role(access, {})).toBe(401)
    expect(role(access, {}, { clientCertificate: 'someone' })).toBe('client')
    expect(role(access, { authorization: 'Bearer N2' }, { clientCertificate: 'someone' })).toBe(
      'node',
    )
    expect(role(access, {}, { path: '/?access_token=N1' })).toBe(401)
  })
})

describe('credential check', () => {
  const access = createAccess(env, {
    tokens: { alice: 'tok-a', bob: 'tok-b' },
    apiKeys: { robot: 'key-r' },
  })

  it.each<[string, AccessRequest, object]>([
    [
      'a bearer token',
      request({ authorization: 'Bearer tok-b' }),
      { method: 'bearer', name: 'bob' },
    ],
    [
      'a scheme in any case',
      request({ authorization: 'bEARER   tok-a' }),
      { method: 'bearer', name: 'alice' },
    ],
    ['an API key', request({ 'x-api-key': ' key-r ' }), { method: 'api-key', name: 'robot' }],
    [
      'a right key beside a wrong token',
      request({ authorization: 'Bearer no', 'x-api-key': 'key-r' }),
      { name: 'robot' },
    ],
    [
      'a token in the query',
      request({}, { path: '/x?y=1&access_token=tok-a' }),
      { method: 'bearer', name: 'alice' },
    ],
    [
      'a verified client certificate',
      request({}, { clientCertificate: 'node-1' }),
      { method: 'client-cert', name: 'node-1' },
    ],
  ])('admits %s and identifies its holder', (_name, asked, identity) => {
    expect(access.check(asked)).toMatchObject(identity)
  })

  it.each<[string, AccessRequest]>([
    ['nothing', request()],
    ['a wrong token', request({ authorization: 'Bearer tok-c' })],
    ['another scheme', request({ authorization: 'Basic tok-a' })],
    ['no scheme', request({ authorization: 'tok-a' })],
    ['a token as key', request({ 'x-api-key': 'tok-a' })],
    ['a key as token', request({ authorization: 'Bearer key-r' })],
    ['an empty token', request({ authorization: 'Bearer ' })],
    ['an empty query token', request({}, { path: '/?access_token=' })],
  ])('refuses %s with 401', (_name, asked) => {
    expect(access.check(asked)).toMatchObject({ status: 401 })
  })

  it('refuses a foreign web page even with a token', () => {
    expect(
      access.check(request({ origin: 'https://evil.example', authorization: 'Bearer tok-a' })),
    ).toMatchObject({ status: 403 })
  })

  it('requires nothing when no credentials are configured', () => {
    const open = createAccess(env, {})
    expect(open.credentialsRequired).toBe(false)
    expect(open.check(request({ authorization: 'Bearer whatever' }))).toEqual({ method: 'none' })
  })

  it('accepts only certificates when they are required', () => {
    const strict = createAccess(env, {
      tokens: { a: 'tok' },
      requireClientCertificate: true,
      readSigned: async () => ({ method: 'bearer', name: 'anna' }),
    })
    expect(strict.check(request({ authorization: 'Bearer tok' }))).toMatchObject({ status: 401 })
    expect(
      strict.checkSigned?.(request({ authorization: 'Bearer eyJh.eyJz.c2ln' })),
    ).toBeUndefined()
    expect(strict.check(request({}, { clientCertificate: 'x' }))).toMatchObject({
      method: 'client-cert',
    })
  })

  it('refuses a signed token only for now if it cannot be checked', async () => {
    const failing = createAccess(env, {
      tokens: { a: 'tok' },
      readSigned: () => Promise.reject(new Error('no keys')),
    })
    const asked = request({ authorization: 'Bearer eyJh.eyJz.c2ln' })
    expect(await failing.checkSigned?.(asked)).toMatchObject({ status: 503 })
  })

  it('shows names, never secrets', () => {
    expect(JSON.stringify(access.snapshot())).not.toMatch(/tok-|key-/)
    expect(access.snapshot()).toMatchObject({
      credentialsRequired: true,
      tokens: ['alice', 'bob'],
      apiKeys: ['robot'],
    })
  })
})

describe('token file', () => {
  let directory: string
  let file: string
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'mpreg-tokens-'))
    file = join(directory, 'tokens')
  })
  afterEach(() => rmSync(directory, { recursive: true, force: true }))

  it('holds one name and token per line', () => {
    expect(parseTokenFile('# people\nalice: tok:with:colons \r\n\n bob:b\n', 'f')).toEqual([
      ['alice', 'tok:with:colons'],
      ['bob', 'b'],
    ])
  })

  it.each([
    ['just-a-secret', 'f line 1: expected name:token'],
    ['a:1\n:secret', 'f line 2: expected name:token'],
    ['a:', 'f line 1: expected name:token'],
    ['a:1\na:2', 'f line 2: the name a is used twice'],
  ])('that is malformed is refused without quoting its content: %j', (text, message) => {
    expect(() => parseTokenFile(text, 'f')).toThrow(message)
  })

  it('can be changed without a restart, and a malformed change keeps the old tokens', async () => {
    writeFileSync(file, 'alice:one\n')
    const access = createAccess(env, { tokenFile: file })
    const admitted = (token: string) =>
      'method' in access.check(request({ authorization: `Bearer ${token}` }))
    expect(admitted('one')).toBe(true)
    writeFileSync(file, 'alice:two\n')
    expect(await access.reload()).toBe(true)
    expect([admitted('one'), admitted('two')]).toEqual([false, true])
    writeFileSync(file, 'broken')
    expect(await access.reload()).toBe(false)
    expect(admitted('two')).toBe(true)
    access.close()
  })

  it('cannot give a client the secret of the nodes', () => {
    writeFileSync(file, 'alice:N\n')
    expect(() => createAccess(env, { tokenFile: file, peerTokens: { nodes: 'N' } })).toThrow(
      'The credential of the client alice is also that of the nodes',
    )
  })

  it('that is emptied or missing does not disable authentication', async () => {
    writeFileSync(file, '')
    const access = createAccess(env, { tokenFile: file })
    expect(access.check(request())).toMatchObject({ status: 401 })
    rmSync(file)
    expect(await access.reload()).toBe(false)
    expect(access.check(request())).toMatchObject({ status: 401 })
    access.close()
    expect(() => createAccess(env, { tokenFile: file })).toThrow(
      `Cannot read the token file ${file}`,
    )
  })
})

describe('refusal', () => {
  it('is a complete HTTP response, with a challenge for 401', () => {
    expect(refusalResponse(401, 'Credential required')).toMatch(
      /^HTTP\/1\.1 401 Unauthorized\r\n.*WWW-Authenticate: Bearer.*\r\n\r\nCredential required\n$/s,
    )
    expect(refusalResponse(403, 'no')).toMatch(
      /^HTTP\/1\.1 403 Forbidden\r\n(?!.*WWW-Authenticate).*Content-Length: 3\r\n\r\nno\n$/s,
    )
  })
})
