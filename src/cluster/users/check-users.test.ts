import { describe, expect, it } from 'vitest'
import { checkOwnPortUsers, grantProblem } from './check-users.ts'

const grant = () => ({})
const authenticate = () => undefined
const secret = 's'.repeat(32)
const provider = { jwksUrl: 'https://id.example/keys', issuer: 'id', grant }

describe('the options for users', () => {
  it.each<[object, string]>([
    [{}, "needs 'authenticate' or 'jwt'"],
    [{ authenticate: 1 }, "'authenticate'"],
    [{ userLimits: {} }, "need the option 'authenticate'"],
    [{ authenticate, userLimits: { connectionsMax: 0 } }, "'connectionsMax'"],
    [{ jwt: { grant } }, "either 'secret' or 'jwksUrl'"],
    [{ jwt: { ...provider, secret } }, "either 'secret' or 'jwksUrl'"],
    [{ jwt: { secret } }, "needs 'grant'"],
    [{ jwt: { secret: secret.slice(1), grant } }, '32 bytes'],
    [{ jwt: { secret: 32, grant } }, '32 bytes'],
    [{ jwt: { ...provider, jwksUrl: 'id.example/keys' } }, "'jwksUrl'"],
    [{ jwt: { ...provider, jwksUrl: 'file:///keys' } }, "'jwksUrl'"],
    [{ jwt: { ...provider, jwksUrl: new URL(provider.jwksUrl) } }, "'jwksUrl'"],
    [{ jwt: { ...provider, claims: ['azp'] } }, "'claims'"],
    [{ jwt: { ...provider, claims: 'azp' } }, "'claims'"],
  ])('are refused with an explanation: %j', (users, explanation) => {
    expect(() => checkOwnPortUsers(users, { anonymousAccess: [] })).toThrow(explanation)
  })

  it.each<object>([
    { authenticate, userLimits: { connectionsMax: 1 } },
    { jwt: { secret, grant }, canSubscribe: () => true },
    { jwt: { ...provider, claims: { azp: ['web'], version: 2 } } },
  ])('are accepted: %j', (users) => {
    expect(() => checkOwnPortUsers(users, { anonymousAccess: [] })).not.toThrow()
  })
})

describe('a grant', () => {
  it.each<[string, object, object]>([
    ['the length of the id', { id: 'x'.repeat(256) }, { id: 'x'.repeat(257) }],
    ['the characters of the id', { id: '😀' }, { id: '😀'.slice(0, 1) }],
    ['the presence of the id', {}, { id: undefined }],
    ['the size of the data', { data: 'x'.repeat(4094) }, { data: 'x'.repeat(4095) }],
    ['the earliest time', { issuedAt: 0 }, { issuedAt: -1 }],
    ['the latest time', { expiresAt: 1e11 - 1 }, { expiresAt: 1e11 }],
    ['the latest date', { expiresAt: new Date(1e14 - 1) }, { expiresAt: new Date(1e14) }],
    ['the type of a time', { expiresAt: 1 }, { expiresAt: '1' }],
    ['the limits', { limits: { connectionsMax: 1 } }, { limits: { connections: 1 } }],
  ])('is checked for %s', (_what, valid, invalid) => {
    expect(grantProblem({ id: 'ada', ...valid })).toBeUndefined()
    expect(grantProblem({ id: 'ada', ...invalid })).toEqual(expect.any(String))
  })
})
