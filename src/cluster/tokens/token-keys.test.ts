import { createPrivateKey, createPublicKey, generateKeyPairSync } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { SignJWT } from 'jose'
import { afterAll, describe, expect, it } from 'vitest'
import { type SignedToken, TokenKeys } from './token-keys.ts'

const directory = mkdtempSync(join(tmpdir(), 'mpreg-token-keys-'))
afterAll(() => rmSync(directory, { recursive: true }))

const NOW = 1_800_000_000
const DAY = 86_400
const token: SignedToken = {
  id: '01K5ZP2M8D3V6T0Q4YB7C9XENA',
  name: 'anna',
  role: 'operator',
  issuedAt: NOW,
  expiresAt: NOW + 30 * DAY,
}
const SECRET = 'a secret that is long enough for HMAC'

function file(name: string, text: string): string {
  const path = join(directory, name)
  writeFileSync(path, text)
  return path
}

const pair = generateKeyPairSync('ed25519', {
  publicKeyEncoding: { type: 'spki', format: 'pem' },
  privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
})
const files = {
  secret: file('secret.key', `${SECRET}\n`),
  private: file('private.pem', pair.privateKey),
  public: file('public.pem', pair.publicKey),
}

describe('signed tokens', () => {
  it.each(['secret', 'private'] as const)(
    'identify their holder when signed with a %s key',
    async (key) => {
      const keys = await TokenKeys.load([files[key]])
      expect(await keys.read(await keys.sign(token), NOW)).toEqual(token)
    },
  )

  it('can be verified with the public key, which cannot sign', async () => {
    const text = await (await TokenKeys.load([files.private])).sign(token)
    const checking = await TokenKeys.load([files.public])
    expect(await checking.read(text, NOW)).toEqual(token)
    await expect(checking.sign(token)).rejects.toThrow('only public keys')
  })

  it('are refused if no known key signed them, or if a public key was used as the secret', async () => {
    const keys = await TokenKeys.load([files.secret, files.public])
    const forge = (secret: string) =>
      new SignJWT({ role: 'admin', iat: NOW, exp: NOW + DAY, jti: 'x', sub: 'eve' })
        .setProtectedHeader({ alg: 'HS256' })
        .sign(new TextEncoder().encode(secret))
    for (const secret of [
      'another secret of the same length',
      pair.publicKey,
      pair.publicKey.trim(),
    ])
      expect(await keys.read(await forge(secret), NOW)).toBeUndefined()
    const unsigned = `${btoa('{"alg":"none"}')}.${btoa(JSON.stringify({ sub: 'eve' }))}.`
    expect(await keys.read(unsigned, NOW)).toBeUndefined()
  })

  it('expire, with a tolerance of one minute for clock skew', async () => {
    const keys = await TokenKeys.load([files.secret])
    const text = await keys.sign(token)
    expect(await keys.read(text, token.expiresAt + 59)).toEqual(token)
    expect(await keys.read(text, token.expiresAt + 61)).toEqual({
      refusal: 'the token of anna expired on 2027-02-14: create another one',
    })
    expect(await keys.read(text, NOW - 59)).toEqual(token)
    expect(await keys.read(text, NOW - 61)).toHaveProperty('refusal')
  })

  it('last at most a year, and have a name that fits in the audit log', async () => {
    const keys = await TokenKeys.load([files.secret])
    const refused = (changes: Partial<SignedToken>) => keys.sign({ ...token, ...changes })
    await expect(refused({ expiresAt: NOW + 367 * DAY })).rejects.toThrow('up to 366 days, not 367')
    await expect(refused({ expiresAt: NOW })).rejects.toThrow('not 0')
    for (const name of ['', 'emea/anna', 'two words', '\u001b[1m'])
      await expect(refused({ name })).rejects.toThrow('cannot be the name in a token')
  })

  it('need a role, an id and an expiry', async () => {
    const keys = await TokenKeys.load([files.secret])
    const whole = { sub: 'eve', role: 'admin', iat: NOW, exp: NOW + DAY, jti: token.id }
    const read = async (claims: object) => {
      const text = await new SignJWT({ ...claims })
        .setProtectedHeader({ alg: 'HS256' })
        .sign(new TextEncoder().encode(SECRET))
      return keys.read(text, NOW)
    }
    expect(await read(whole)).toMatchObject({ name: 'eve' })
    for (const name of Object.keys(whole))
      expect(await read({ ...whole, [name]: undefined })).toHaveProperty('refusal')
    expect(await read({ ...whole, role: 'root' })).toHaveProperty('refusal')
    // A token with such an id could not be revoked.
    expect(await read({ ...whole, jti: 'x' })).toHaveProperty('refusal')
  })

  it('expire after 366 days at most, whatever expiry another application has signed', async () => {
    const keys = await TokenKeys.load([files.secret])
    const claims = { sub: 'eve', role: 'admin', iat: NOW, exp: NOW + 3_650 * DAY, jti: token.id }
    const text = await new SignJWT(claims)
      .setProtectedHeader({ alg: 'HS256' })
      .sign(new TextEncoder().encode(SECRET))
    expect(await keys.read(text, NOW)).toMatchObject({ expiresAt: NOW + 366 * DAY })
  })

  it('need a key, and a node without one explains how to configure it', async () => {
    await expect((await TokenKeys.load([])).sign(token)).rejects.toThrow('set token_key_files')
  })
})

it('report what is wrong with a key file that has no usable key', async () => {
  const load = (name: string, text: string) => TokenKeys.load([file(name, text)])
  await expect(load('short.key', 'secret')).rejects.toThrow('at least 32 characters')
  await expect(load('broken.pem', '-----BEGIN PUBLIC KEY-----\nxx\n')).rejects.toThrow('broken.pem')
  await expect(TokenKeys.load([join(directory, 'none')])).rejects.toThrow('none cannot be used')
  const { publicKey } = generateKeyPairSync('ec', {
    namedCurve: 'P-256',
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  })
  await expect(load('ec.pem', publicKey)).rejects.toThrow('not an Ed25519 key')
})

describe('a public key', () => {
  const key = createPublicKey(pair.publicKey)
  const der = key.export({ type: 'spki', format: 'der' })
  const jwk = JSON.stringify(key.export({ format: 'jwk' }))

  it('is found after a comment, and signs nothing', async () => {
    const keys = await TokenKeys.load([
      file('noted.pem', `# not the PRIVATE KEY\n${pair.publicKey}`),
    ])
    const signed = await (await TokenKeys.load([files.private])).sign(token)
    expect(await keys.read(signed, NOW)).toEqual(token)
    await expect(keys.sign(token)).rejects.toThrow('only public keys')
  })

  it.each(
    Object.entries({
      JWK: jwk,
      'a set of JWKs': `{"keys":[${jwk}]}`,
      'JWK in base64': btoa(jwk),
      'PEM in base64': btoa(pair.publicKey),
      'PEM as a JSON string': JSON.stringify(pair.publicKey),
      'PEM without its boundaries': `# staging\n${der.toString('base64')}`,
      'DER in base64url': der.toString('base64url'),
      'DER in hex': der.toString('hex').replace(/..(?!$)/g, '$&:'),
      OpenSSH: `ssh-ed25519 ${'A'.repeat(68)} anna@example`,
      'OpenSSH without its label': btoa(`\0\0\0\vssh-ed25519\0\0\0 ${'k'.repeat(32)}`),
      'RFC 4716': `---- BEGIN SSH2 PUBLIC KEY ----\n${'A'.repeat(68)}`,
    }),
  )('as %s is refused, and never becomes a secret', async (_form, text) => {
    await expect(TokenKeys.load([file('other.key', text)])).rejects.toThrow('cannot be used')
  })
})

describe('the audience of a token', () => {
  it.each([
    [null, 'billing', false],
    ['shop', 'billing', false],
    ['shop', undefined, false],
    ['shop', 'shop', true],
    ['shop', ['billing', 'shop'], true],
  ])('at a node for %j may be %j: %s', async (own, aud, isAccepted) => {
    const claims = { role: 'admin', iat: NOW, exp: NOW + DAY, jti: token.id, sub: 'anna' }
    const text = await new SignJWT({ ...claims, ...(aud && { aud }) })
      .setProtectedHeader({ alg: 'Ed25519' })
      .sign(createPrivateKey(pair.privateKey))
    const found = await (await TokenKeys.load([files.public], own)).read(text, NOW)
    expect(found).toMatchObject(
      isAccepted ? { name: 'anna' } : { refusal: expect.stringContaining('token_audience') },
    )
  })

  it('is that of the node that signs it', async () => {
    const keys = await TokenKeys.load([files.secret], 'shop')
    expect(await keys.read(await keys.sign(token), NOW)).toEqual(token)
  })
})
