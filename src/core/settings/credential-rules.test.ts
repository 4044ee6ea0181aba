import { describe, expect, it } from 'vitest'
import { fabricLimits } from './credential-rules.ts'
import { resolveSettings } from './resolve.ts'
import type { SettingsInput } from './schema.ts'

const warnings = (input: SettingsInput) => resolveSettings(input).warnings

describe('credentials', () => {
  it('for clients cause a warning if they also admit nodes', () => {
    expect(warnings({ authTokens: { app: 'T' } })).toEqual([
      'authTokens: admits nodes as well as clients: give nodes credentials of their own in peerAuthTokens. Until then, a function that reads caller.credential or caller.identity answers 403 to calls that another node forwards',
    ])
    expect(
      warnings({ authTokens: { app: 'T' }, peerAuthTokens: { fabric: 'N' }, peerAuthToken: 'N' }),
    ).toEqual([])
    expect(
      warnings({ authTokens: { app: 'N' }, peerAuthTokens: { fabric: 'N' }, peerAuthToken: 'N' }),
    ).toEqual(['peerAuthTokens.fabric: admits clients too: anyone who has it may join as a node'])
  })

  it('with listed rights admit no node, and cause no warning', () => {
    const pages = { authTokens: { pages: 'T' }, tokenRights: { pages: { call: ['price'] } } }
    const admitsNodes = (key: string) => [expect.stringContaining(`${key}: admits nodes`)]

    expect(warnings(pages)).toEqual([])
    expect(warnings({ ...pages, authTokens: { pages: 'T', app: 'U' } })).toEqual(
      admitsNodes('authTokens'),
    )
    expect(warnings({ ...pages, apiKeys: { app: 'U' } })).toEqual(admitsNodes('apiKeys'))
    expect(warnings({ ...pages, authTokenFile: 'tokens' })).toEqual(admitsNodes('authTokenFile'))
    expect(warnings({ ...pages, tokenRights: { pages: { role: 'reader' } } })).toEqual(
      admitsNodes('authTokens'),
    )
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

  it('that apply to no token cause a warning, unless the token may be defined elsewhere', () => {
    const limitsNobody = expect.stringContaining('tokenRights.page: does not restrict any client')
    const authTokens = { pages: 'T' }
    expect(warnings({ ...peers, authTokens, tokenRights: { page: pages } })).toEqual([limitsNobody])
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

  it('cause a warning when combined with empty lists, which would allow nothing without a role', () => {
    const warned = (right: object) =>
      warnings({
        peerAuthTokens: { fabric: 'N' },
        peerAuthToken: 'N',
        authTokens: { anna: 'T' },
        tokenRights: { anna: right },
      })
    expect(warned({ role: 'reader', call: [] })).toEqual([
      expect.stringContaining('tokenRights.anna: does not restrict the token in the fabric'),
    ])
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
    ['discoveryTenantMode: separates tenants, but', { discoveryTenantMode: true }],
    ['monitoringLocalAccess: is off and no token may read', { monitoringLocalAccess: false }],
    [
      'monitoringLocalAccess: has no effect',
      { monitoringLocalAccess: false, monitoringRequireToken: false },
    ],
    [
      'discoveryRateLimitRequestsPerMinute: has no effect',
      { discoveryRateLimitRequestsPerMinute: 5, discoveryRateLimitWindowSeconds: 0 },
    ],
    [
      'discoveryRateLimitRequestsPerMinute: -5 is read as 0',
      { discoveryRateLimitRequestsPerMinute: -5 },
    ],
  ])('causes a warning: %s', (text, input) => {
    expect(warnings(input)).toEqual([expect.stringContaining(text)])
  })
})
