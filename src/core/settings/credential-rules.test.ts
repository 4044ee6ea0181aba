import { describe, expect, it } from 'vitest'
import { resolveSettings } from './resolve.ts'
import { fabricLimits } from './rights-rules.ts'
import type { SettingsInput } from './schema.ts'

const warnings = (input: SettingsInput) => resolveSettings(input).warnings

describe('credentials', () => {
  it('of clients and of nodes must differ', () => {
    const peers = { peerAuthTokens: { fabric: 'N' }, peerAuthToken: 'N' }
    expect(warnings({ authTokens: { app: 'T' } })).toEqual([])
    expect(warnings({ ...peers, authTokens: { app: 'T' } })).toEqual([])
    for (const key of ['authTokens', 'apiKeys']) {
      expect(() => resolveSettings({ ...peers, [key]: { app: 'N' } })).toThrow(
        'peerAuthTokens.fabric: is also the credential of a client',
      )
      expect(() => resolveSettings({ peerAuthToken: 'N', [key]: { app: 'N' } })).toThrow(
        'peerAuthToken: is the credential of a client, which admits no node',
      )
    }
  })

  it('of a tenant cannot also be those of a node', () => {
    const tenants = {
      discoveryTenantMode: true,
      discoveryTenantCredentials: [{ tenantId: 'acme', token: 'N' }],
    }
    expect(() => resolveSettings({ ...tenants, peerAuthTokens: { fabric: 'N' } })).toThrow(
      'peerAuthTokens.fabric: is also the credential of a tenant',
    )
  })

  it('that no header can carry are refused for nodes, and cause a warning for clients, which send them in the URL', () => {
    for (const token of ['two words', 'ключ', 'a\nb']) {
      const fault = 'has a space or a character that is not allowed in an Authorization header'
      expect(() => resolveSettings({ peerAuthTokens: { app: token } })).toThrow(
        `peerAuthTokens.app: ${fault}`,
      )
      expect(() => resolveSettings({ monitoringToken: token })).toThrow(`monitoringToken: ${fault}`)
      expect(warnings({ authTokens: { app: token } })).toContain(
        `authTokens.app: ${fault}: clients send it in the URL, which proxies may log`,
      )
    }
  })

  it('are trimmed of surrounding whitespace', () => {
    expect(() => resolveSettings({ monitoringToken: ' ' })).toThrow(
      'monitoringToken: must not be blank',
    )
    expect(resolveSettings({ monitoringToken: ' T ' }).settings.monitoringToken).toBe('T')
  })

  it('cause a warning if nodes need one and this node has none', () => {
    expect(warnings({ peerAuthTokens: { fabric: 'N' } })).toEqual([
      expect.stringContaining('this node has none to send to them'),
    ])
  })
})

describe('token rights', () => {
  const pages = { call: ['shop.*'] }
  const peers = { peerAuthTokens: { fabric: 'N' }, peerAuthToken: 'N' }

  it('allow nothing for a list that is omitted', () => {
    const { settings } = resolveSettings({ authTokens: { pages: 'T' }, tokenRights: { pages } })
    expect(settings.tokenRights).toEqual({
      pages: { ...pages, publish: [], subscribe: [], role: null },
    })
  })

  it('may contain only wildcards that can match', () => {
    for (const list of ['publish', 'subscribe'])
      expect(() => resolveSettings({ tokenRights: { pages: { [list]: ['orders.eu*'] } } })).toThrow(
        '"orders.eu*" has a wildcard inside a word',
      )
  })

  it.each<[string, SettingsInput]>([
    ['page', { authTokens: { pages: 'T' } }],
    ['browsers', { authTokens: { pages: 'T' } }],
    ['page', { apiKeys: { pages: 'K' } }],
    ['page', { authTokens: { pages: 'T' }, tokenKeyFiles: 'token.key' }],
    ['guests', { anonymousAccess: 'web' }],
  ])('under the misspelt name %s are refused beside %j', (name, input) => {
    expect(() => resolveSettings({ ...input, tokenRights: { [name]: pages } })).toThrow(
      `tokenRights.${name}: names no token or key of this node`,
    )
  })

  it('may name a token that is defined elsewhere', () => {
    const authTokens = { pages: 'T' }
    expect(warnings({ ...peers, tokenRights: { pages } })).toEqual([])
    expect(warnings({ authTokens, tokenRights: { pages, other: pages } })).toEqual([])
    expect(warnings({ authTokens, tokenKeyFiles: 'key', tokenRights: { anna: pages } })).toEqual([])
    expect(
      warnings({ ...peers, authTokens, tokenRights: { pages, unproved: {}, 'emea/pages': pages } }),
    ).toEqual([])
    expect(() =>
      resolveSettings({ authTokens: { unproved: 'T' }, tokenRights: { unproved: {} } }),
    ).toThrow('tokenRights.unproved: is reserved for callers whose identity cannot be verified')
  })
})

describe('token roles', () => {
  it('do not restrict fabric access', () => {
    const { settings } = resolveSettings({
      tokenRights: {
        anna: { role: 'operator' },
        pages: { role: 'reader', call: 'shop.*' },
        none: {},
      },
    })
    expect(Object.keys(fabricLimits(settings.tokenRights))).toEqual(['pages', 'none'])
  })

  it('are refused when combined with empty lists, which would allow nothing without a role', () => {
    const warned = (right: object) =>
      warnings({
        peerAuthTokens: { fabric: 'N' },
        peerAuthToken: 'N',
        authTokens: { anna: 'T' },
        tokenRights: { anna: right },
      })
    expect(() => warned({ role: 'reader', call: [] })).toThrow(
      'tokenRights.anna: has a role and only empty lists',
    )
    for (const right of [{ role: 'reader' }, { call: [] }, { role: 'reader', call: 'shop.*' }])
      expect(warned(right)).toEqual([])
  })

  it('can be given only to tokens of this cluster', () => {
    for (const name of ['unproved', 'emea/pages'])
      expect(() => resolveSettings({ tokenRights: { [name]: { role: 'reader' } } })).toThrow(
        `tokenRights.${name}: cannot have a role`,
      )
  })
})

it('TLS for the monitoring service requires a certificate', () => {
  expect(() => resolveSettings({ monitoringTls: true })).toThrow(
    'monitoringTls: needs a certificate: set tlsCertFile',
  )
})

describe('a protection that is configured but has no effect', () => {
  it.each<[string, SettingsInput]>([
    ['discoveryPolicyRules: have no effect', { discoveryPolicyRules: [{ namespace: 'bank' }] }],
    [
      'discoveryTenantCredentials: have no effect',
      { discoveryTenantCredentials: [{ tenantId: 'acme', token: 'T' }] },
    ],
    [
      'monitoringLocalAccess: has no effect',
      { monitoringLocalAccess: false, monitoringRequireToken: false },
    ],
    [
      'discoveryRateLimitRequestsPerMinute: has no effect',
      { discoveryRateLimitRequestsPerMinute: 5, discoveryRateLimitWindowSeconds: 0 },
    ],
  ])('is refused: %s', (text, input) => {
    expect(() => resolveSettings(input)).toThrow(text)
  })

  it('is accepted if the settings say that it is off', () => {
    const discoveryPolicyRules = [{ namespace: 'bank' }]
    expect(warnings({ discoveryPolicyRules, discoveryPolicyEnabled: false })).toEqual([])
  })

  it.each<[string, SettingsInput]>([
    ['monitoringLocalAccess: is off and no token may read', { monitoringLocalAccess: false }],
  ])('causes a warning: %s', (text, input) => {
    expect(warnings(input)).toEqual([expect.stringContaining(text)])
  })
})
