import { describe, expect, expectTypeOf, it } from 'vitest'
import { type Fields, isObject } from './kinds.ts'
import { camelCase, Place, SettingsError, snakeCase } from './report.ts'
import { resolveSettings, settingsDocument } from './resolve.ts'
import {
  type PersistenceConfig,
  type Settings,
  type SettingsInput,
  sections,
  settingFields,
} from './schema.ts'

function settingsOf(input: SettingsInput): Settings {
  return resolveSettings(input).settings
}

/** Returns the problems, as `key: message`, of settings that the compiler would also refuse. */
function problemsOf(input: unknown): string[] {
  try {
    resolveSettings(input as SettingsInput)
  } catch (error) {
    if (error instanceof SettingsError)
      return error.problems.map(({ key, message }) => `${key}: ${message}`)
    throw error
  }
  return []
}

// These assertions are checked by the compiler.
expectTypeOf<Settings['port']>().toEqualTypeOf<number | null>()
expectTypeOf<Settings['resources']>().toEqualTypeOf<readonly string[]>()
expectTypeOf<Settings['logFormat']>().toEqualTypeOf<'text' | 'json'>()
expectTypeOf<
  Settings['federationConfig']['explicitBridges'][number]['remoteClusterId']
>().toEqualTypeOf<string>()
expectTypeOf<PersistenceConfig['dataDir']>().toEqualTypeOf<string | null>()
expectTypeOf<{
  resources: 'gpu'
  port: undefined
  persistenceConfig: { mode: 'sqlite' }
}>().toExtend<SettingsInput>()
expectTypeOf<{
  federationConfig: { explicitBridges: { retryAttempts: 1 } }
}>().not.toExtend<SettingsInput>()
expectTypeOf<{ port: string }>().not.toExtend<SettingsInput>()

describe('settings from code', () => {
  it('use the defaults for values that are omitted, undefined or null', () => {
    const defaults = settingsOf({})
    expect(defaults).toMatchObject({
      host: '127.0.0.1',
      port: null,
      clusterId: 'default-cluster',
      logLevel: 'INFO',
      gossipInterval: 5,
      rpcRequestTimeoutSeconds: 30,
      discoverySummaryExportScope: 'global',
      dnsZones: ['mpreg'],
      federationConfig: {
        federationMode: 'strict_isolation',
        localClusterId: 'default-cluster',
        explicitBridges: [],
      },
      persistenceConfig: null,
    })
    expect(settingsOf({ host: undefined, peers: null, logLevel: null })).toEqual(defaults)
    expect(resolveSettings().settings).toEqual(defaults)
  })

  it('can be passed in again after they have been resolved', () => {
    const settings = settingsOf({
      clusterId: 'oslo',
      resources: ['gpu'],
      persistenceConfig: { mode: 'sqlite' },
      dnsZones: 'a.b.',
    })
    expect(settingsOf(settings)).toEqual(settings)
  })

  it('may also use camelCase for the fields of wire records, at every level', () => {
    const { settings } = resolveSettings({
      discoveryPolicyEnabled: true,
      discoveryPolicyRules: [
        { namespace: 'a', visibilityTenants: ['t'], cutoverWindows: [{ startsAt: 1 }] },
      ],
      fabricRouteLinkCosts: { oslo: { latencyMs: 5 } },
      alerting: {
        channels: [
          {
            channelId: 'a',
            backend: 'webhook',
            config: { webhookUrl: 'https://a.test', headers: { 'X-Key': 'k' } },
          },
        ],
      },
    })
    expect(settings.discoveryPolicyRules[0]).toMatchObject({
      visibility_tenants: ['t'],
      cutover_windows: [{ starts_at: 1 }],
    })
    expect(settings.fabricRouteLinkCosts.oslo).toMatchObject({ latency_ms: 5 })
    expect(settings.alerting?.channels[0]).toMatchObject({
      channel_id: 'a',
      config: { webhook_url: 'https://a.test', headers: { 'X-Key': 'k' } },
    })
    const twice = { namespace: 'a', visibility_tenants: ['t'], visibilityTenants: ['u'] }
    expect(() => resolveSettings({ discoveryPolicyRules: [twice] })).toThrow(
      'visibilityTenants: is given twice, also as "visibility_tenants"',
    )
  })

  it('are refused with every problem named in camelCase', () => {
    expect(
      problemsOf({
        log_level: 'INFO',
        prot: 1,
        enableCache: true,
        persistenceMode: 'sqlite',
        persistenceConfig: { data_dir: 'x' },
        resources: [''],
      }),
    ).toEqual([
      'log_level: unknown setting, did you mean "logLevel"?',
      'prot: unknown setting, did you mean "port"?',
      'enableCache: unknown setting, did you mean "enableDefaultCache"?',
      'persistenceMode: unknown setting, did you mean "persistenceConfig.mode"?',
      'resources[0]: must not be blank',
      'persistenceConfig.data_dir: unknown setting, did you mean "dataDir"?',
    ])
    expect(problemsOf('x')).toEqual([': expected an object of settings, got the string "x"'])
  })

  it('are never coerced to another type', () => {
    expect(
      problemsOf({
        port: '8080',
        monitoringEnabled: 1,
        host: 5,
        gossipInterval: Number.NaN,
        dnsZones: [true],
      }),
    ).toEqual([
      'host: expected a string, got the number 5',
      'port: expected an integer from 0 to 65535, got the string "8080"',
      'gossipInterval: expected a number above 0, got the number NaN',
      'dnsZones[0]: expected a string, got the boolean true',
      'monitoringEnabled: expected a boolean, got the number 1',
    ])
  })
})

describe('normalisation', () => {
  it('reads port 0 as "allocate one"', () => {
    expect(settingsOf({ port: 0, dnsUdpPort: 0, monitoringPort: 0 })).toMatchObject({
      port: null,
      dnsUdpPort: null,
      monitoringPort: null,
    })
  })

  it('accepts a single item in place of any list', () => {
    const lists = Object.entries(settingFields).filter(
      ([, { kind }]) => kind.repeatable === true && kind.fields === undefined,
    )
    expect(lists.length).toBeGreaterThan(10)
    for (const [key, { kind }] of lists) {
      if (key === 'trustedProxies' || key === 'anonymousAccess') continue
      if (key === 'insideHosts') {
        expect(kind.check('*.a.test', new Place('code'))).toEqual(['*.a.test'])
        continue
      }
      const item = key.endsWith('Scopes') && key !== 'logDebugScopes' ? 'zone' : 'ws://a:1'
      expect([key, kind.check(item, new Place('code'))]).toEqual([key, [item]])
    }
    const credential = { tenantId: ' t1 ', token: 'tok', scheme: ' Bearer ' }
    expect(
      settingsOf({ discoveryTenantMode: true, discoveryTenantCredentials: credential })
        .discoveryTenantCredentials,
    ).toEqual([{ tenantId: 't1', token: 'tok', scheme: 'bearer' }])
  })

  it('cleans up scopes and zones', () => {
    expect(
      settingsOf({ discoverySummaryExportScope: '' as never }).discoverySummaryExportScope,
    ).toBeNull()
    expect(settingsOf({ discoverySummaryExportScope: null }).discoverySummaryExportScope).toBeNull()
    expect(
      settingsOf({ discoverySummaryResolverScopes: ['cluster', '' as never, ' GLOBAL' as never] })
        .discoverySummaryResolverScopes,
    ).toEqual(['zone', 'global'])
    expect(problemsOf({ discoverySummaryExportScope: 'planet' })).toEqual([
      'discoverySummaryExportScope: expected one of "local", "zone", "region", "global", got "planet"',
    ])
    expect(settingsOf({ dnsZones: [' .A.b. ', 'a.B', '', '..', 'c'] }).dnsZones).toEqual([
      'a.b',
      'c',
    ])
  })

  it('refuses negative audit sizes and rate limits', () => {
    const problems = problemsOf({
      discoveryAccessAuditMaxEntries: -1,
      discoveryRateLimitRequestsPerMinute: -5,
      discoveryRateLimitWindowSeconds: -0.5,
    })
    expect(problems).toHaveLength(3)
  })

  it('trims the tenant header, and treats a blank one as unset', () => {
    expect(settingsOf({ discoveryTenantHeader: ' X-Tenant ' }).discoveryTenantHeader).toBe(
      'x-tenant',
    )
    expect(settingsOf({ discoveryTenantHeader: ' ' }).discoveryTenantHeader).toBeNull()
  })

  it('refuses an unknown link-state mode, and reads the spec mode in any case', () => {
    expect(problemsOf({ fabricLinkStateMode: 'Prefer' as never })).toEqual([
      expect.stringContaining('fabricLinkStateMode: expected one of'),
    ])
    expect(settingsOf({ rpcSpecGossipMode: ' FULL ' as never }).rpcSpecGossipMode).toBe('full')
  })

  it('reads the log level case-insensitively', () => {
    expect(settingsOf({ logLevel: 'debug' as never }).logLevel).toBe('DEBUG')
  })

  it('reads persistence mode off as no persistence', () => {
    expect(settingsOf({ persistenceConfig: { mode: 'off' } }).persistenceConfig).toBeNull()
  })

  it('limits key provider refreshes to once a second', () => {
    expect(
      settingsOf({ fabricRouteKeyRefreshIntervalSeconds: 0.1 })
        .fabricRouteKeyRefreshIntervalSeconds,
    ).toBe(1)
  })

  it('accepts a function as a key provider', () => {
    const refresh = () => {}
    const { fabricRouteKeyProvider } = settingsOf({
      fabricRouteKeyRegistry: { clusters: {} },
      fabricRouteKeyProvider: refresh,
    })
    expect(fabricRouteKeyProvider?.refresh).toBe(refresh)
    expect(problemsOf({ fabricRouteKeyProvider: 'x' })).toEqual([
      'fabricRouteKeyProvider: expected an object with the method refresh, got the string "x"',
    ])
  })
})

describe('rules across settings', () => {
  it('refuse a secure listener without a certificate, and a certificate or key without the other', () => {
    expect(problemsOf({ listen: ['ws://0.0.0.0:1', 'tcps://0.0.0.0:2'] })).toEqual([
      'listen: "tcps://0.0.0.0:2" needs a certificate: set tlsCertFile and tlsKeyFile',
    ])
    expect(problemsOf({ tlsKeyFile: 'key.pem' })).toEqual([
      'tlsKeyFile: cannot be used without tlsCertFile',
    ])
    expect(
      problemsOf({ listen: 'wss://0.0.0.0:1', tlsCertFile: 'cert.pem', tlsKeyFile: 'key.pem' }),
    ).toEqual([])
  })

  it('refuse a bridge from a cluster to itself', () => {
    expect(
      problemsOf({
        clusterId: 'oslo',
        federationConfig: {
          federationMode: 'explicit_bridging',
          explicitBridges: [{ remoteClusterId: 'oslo' }],
        },
      }),
    ).toEqual(['federationConfig: Bridge cannot connect cluster to itself: "oslo"'])
  })

  it('must say which clusters a node with hubs accepts', () => {
    const fabricHubs = ['ws://hub-1:7400']
    const listed = { allowedForeignClusterIds: ['oslo'] }
    const explicit = { federationMode: 'explicit_bridging' } as const
    const refusal = expect.stringMatching(/^federationConfig: accepts no.*allowedForeignClusterIds/)
    expect(problemsOf({ fabricHubs })).toEqual([refusal])
    for (const federationConfig of [{}, listed, explicit])
      expect(problemsOf({ fabricHubs, federationConfig })).toEqual([refusal])
    const permissive = { federationMode: 'permissive_bridging' } as const
    for (const federationConfig of [{ ...explicit, ...listed }, permissive])
      expect(resolveSettings({ fabricHubs, federationConfig }).warnings).toEqual([])
  })

  it('refuse a federation configuration that is written for another cluster', () => {
    expect(problemsOf({ clusterId: 'oslo', federationConfig: { localClusterId: 'moss' } })).toEqual(
      ['federationConfig: its local cluster "moss" is not the cluster of the node, "oslo"'],
    )
  })

  it('warn about debug scopes that select nothing', () => {
    expect(
      resolveSettings({ logDebugScopes: ['fabric.gosip', 'peer_dial', 'fabric'] }).warnings,
    ).toEqual([
      'logDebugScopes: no component logs under "fabric.gosip", did you mean "fabric.gossip"?',
    ])
  })

  it('warn once for each missing subsystem, naming the settings that have no effect', () => {
    const subsystems = new Set(['node', 'logging', 'federation', 'pubsub'] as const)
    const input: SettingsInput = {
      clusterId: 'oslo',
      dnsUdpPort: 53,
      dnsGatewayEnabled: true,
      enableDefaultQueue: true,
      cacheCapacityMb: 512,
    }
    expect(resolveSettings(input, { subsystems }).warnings).toEqual([
      'this version has no queue, so these settings have no effect: enableDefaultQueue',
      'this version has no dns, so these settings have no effect: dnsGatewayEnabled, dnsUdpPort',
    ])
  })
})

describe('displayed settings', () => {
  it('use the keys of a settings file, mask secrets and omit functions', () => {
    const settings = settingsOf({
      authTokens: { ci: 'hunter2' },
      peerApiKey: 'hunter2-of-nodes',
      discoveryTenantMode: true,
      discoveryTenantCredentials: { tenantId: 't', token: 'hunter2' },
      fabricRouteSigner: { privateKey: 'ab'.repeat(32) },
      onPortAssigned: () => {},
    })
    const shown = settingsDocument(settings)
    expect(JSON.stringify(shown)).not.toMatch(/hunter2|abab/)
    expect(shown).toMatchObject({
      auth_tokens: { ci: '***' },
      peer_api_key: '***',
      fabric_route_signer: { private_key: '***' },
    })
    expect(shown).toMatchObject({
      federation_config: { security_policy: { connection_rate_limit_per_cluster: null } },
    })
    expect(Object.keys(shown)).not.toContain('on_port_assigned')
  })

  it('mask anything in a URL that may be a password or a token', () => {
    const shown = settingsDocument(
      settingsOf({
        peers: ['ws://ada:hunter2@10.0.0.1:7400', 'ws://10.0.0.2:7400'],
        connect: 'wss://10.0.0.3:7400/?token=hunter2',
      }),
    )
    expect(shown).toMatchObject({
      peers: ['ws://***@10.0.0.1:7400', 'ws://10.0.0.2:7400'],
      connect: 'wss://10.0.0.3:7400/?***',
    })
  })

  it("mask anything that may be a collector's key, and never show a password in its URL", () => {
    const shown = settingsDocument(
      settingsOf({ otlpEndpoint: 'http://collector:4318/v1/traces?key=hunter2' }),
    )
    expect(shown.otlp_endpoint).toBe('http://collector:4318/v1/traces?***')
    const [problem] = problemsOf({ otlpEndpoint: 'http://ada:hunter2@collector:4318' })
    expect(problem).toContain('OTEL_EXPORTER_OTLP_HEADERS')
    expect(problem).not.toContain('hunter2')
  })
})

describe('the schema', () => {
  it('has each setting in exactly one section', () => {
    const keys = Object.values(sections).flatMap(({ fields }) => Object.keys(fields))
    expect(keys.toSorted()).toEqual(Object.keys(settingFields).toSorted())
    expect(new Set(keys).size).toBe(keys.length)
  })

  it('has defaults that its own checks accept unchanged', () => {
    const place = new Place('code')
    forEachField(settingFields, (key, { kind, default: value, required }) => {
      if (required || (value === null && kind.nullable !== true)) return
      expect([key, kind.check(value, place)]).toEqual([key, value])
    })
    expect(place.problems).toEqual([])
  })

  it('has keys that survive a round trip through the file format, and a help line for each', () => {
    forEachField(settingFields, (key, { help }) => {
      expect(
        isObject({ [key]: 1 }) && (camelCase(snakeCase(key)) === key || snakeCase(key) === key),
      ).toBe(true)
      expect(help).toMatch(/^[A-Z`].*[.]$/)
      expect(help).not.toContain('|')
    })
  })
})

function forEachField(fields: Fields, visit: (key: string, field: Fields[string]) => void): void {
  for (const [key, field] of Object.entries(fields)) {
    visit(key, field)
    forEachField(field.kind.fields ?? {}, visit)
  }
}
