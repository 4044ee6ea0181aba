/** Runs each recipe of the guide with locally signed tokens in the form of its provider. */
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { exportJWK, generateKeyPair, SignJWT } from 'jose'
import { describe, expect, it } from 'vitest'
import { root } from '../../../scripts/bootstrap.mjs'
import { connect, type JwtOptions, topic } from '../../../src/index.ts'
import { connected, listen } from '../../node/web/web-world.ts'
import { startSite } from './users-world.ts'

type Claims = Readonly<Record<string, unknown>>

interface Provider {
  readonly alg: string
  readonly keysAt: string
  readonly claims: Claims & { readonly sub: string }
  /** Changes that make a token which the provider also signs, but which is no login here. */
  readonly others: readonly Claims[]
}

const COGNITO = 'https://cognito-idp.eu-west-1.amazonaws.com/eu-west-1_Example'
const ENTRA = 'https://login.microsoftonline.com/your-tenant-id'
const UUID = '6f1c1f0e-5f0b-4c7e-9d55-0c2a5a1d7e42'
const PROVIDERS: Readonly<Record<string, Provider>> = {
  Auth0: {
    alg: 'RS256',
    keysAt: 'https://example.eu.auth0.com/.well-known/jwks.json',
    claims: {
      iss: 'https://example.eu.auth0.com/',
      sub: 'auth0|65f2.a1',
      aud: ['https://api.example.org', 'https://example.eu.auth0.com/userinfo'],
      azp: 'spa-client-id',
      scope: 'openid profile',
    },
    others: [{ aud: 'spa-client-id' }, { aud: 'https://billing.example.org' }],
  },
  Clerk: {
    alg: 'RS256',
    keysAt: 'https://clerk.example.org/.well-known/jwks.json',
    claims: {
      iss: 'https://clerk.example.org',
      sub: 'user_2abc',
      azp: 'https://app.example.org',
      sid: 'sess_2abc',
      sts: 'active',
    },
    others: [
      { azp: 'https://blog.example.org' },
      { azp: undefined },
      { aud: 'another-service' },
      { sts: 'pending' },
    ],
  },
  Supabase: {
    alg: 'ES256',
    keysAt: 'https://example.supabase.co/auth/v1/.well-known/jwks.json',
    claims: {
      iss: 'https://example.supabase.co/auth/v1',
      sub: UUID,
      aud: 'authenticated',
      role: 'authenticated',
      is_anonymous: false,
    },
    others: [
      { is_anonymous: true },
      { client_id: UUID },
      { aud: undefined, sub: undefined, role: 'anon' },
    ],
  },
  Keycloak: {
    alg: 'RS256',
    keysAt: 'https://id.example.org/realms/shop/protocol/openid-connect/certs',
    claims: {
      iss: 'https://id.example.org/realms/shop',
      sub: UUID,
      aud: ['shop-api', 'account'],
      azp: 'shop-web',
      typ: 'Bearer',
    },
    others: [{ aud: 'account', azp: 'wiki' }, { typ: 'ID' }, { typ: 'Logout' }],
  },
  'Amazon Cognito': {
    alg: 'RS256',
    keysAt: `${COGNITO}/.well-known/jwks.json`,
    claims: {
      iss: COGNITO,
      sub: UUID,
      client_id: 'your-app-client-id',
      token_use: 'access',
      username: 'ada',
    },
    others: [
      { client_id: 'another-client' },
      { token_use: 'id', aud: 'your-app-client-id', client_id: undefined },
      { sub: 'your-app-client-id', username: undefined },
    ],
  },
  'Microsoft Entra ID': {
    alg: 'RS256',
    keysAt: `${ENTRA}/discovery/v2.0/keys`,
    claims: {
      iss: `${ENTRA}/v2.0`,
      sub: 'AAAAAAAAAAAAAAAAAAAAAIkzqFVrSaSaFHy782bbtaQ',
      aud: 'your-api-client-id',
      scp: 'files.read access_as_user',
      groups: Array.from({ length: 200 }, () => UUID),
    },
    others: [{ scp: undefined, roles: ['daemon'] }, { scp: 'files.read' }, { aud: 'graph' }],
  },
}

const page = readFileSync(`${root}/docs/reference/login-providers.md`, 'utf8')
const recipes = [...page.matchAll(/^## ([^\n]+)\n\n```ts\n.*?JwtOptions = (.*?)^```/gms)].map(
  ([, name = '', source]) => [name, new Function('topic', `return ${source}`)(topic)] as const,
)

it('the guide has a recipe for each provider', () => {
  expect(recipes.map(([name]) => name)).toEqual(Object.keys(PROVIDERS))
})

describe.each(recipes)('the recipe for %s', (name, recipe: JwtOptions) => {
  it("admits the application's users, and no other token of the provider", async () => {
    const { alg, claims, keysAt, others } = PROVIDERS[name] as Provider
    const { privateKey, publicKey } = await generateKeyPair(alg)
    const keys = [{ ...(await exportJWK(publicKey)), kid: 'first', use: 'sig' }]
    const provider = createServer((_request, response) => response.end(JSON.stringify({ keys })))
    expect(recipe.jwksUrl).toBe(keysAt)
    const jwksUrl = `http://${await listen(provider)}/`
    const { url } = await startSite({ jwt: { ...recipe, jwksUrl } })
    const sign = (changes: Claims) =>
      new SignJWT({ ...claims, ...changes })
        .setProtectedHeader({ alg, kid: 'first', typ: 'JWT' })
        .setIssuedAt()
        .setExpirationTime('1h')
        .sign(privateKey)

    const client = await connected({ url, authToken: await sign({}) })
    await client.subscribe(topic`user.${claims.sub}.#`, () => {})
    await expect(client.subscribe('user.*.news', () => {})).rejects.toThrow('may not')
    for (const changes of [...others, { iss: 'https://another.example.org' }]) {
      const login = connect({ url, authToken: await sign(changes) })
      await expect(login, JSON.stringify(changes)).rejects.toMatchObject({ status: 401 })
    }
  })
})
