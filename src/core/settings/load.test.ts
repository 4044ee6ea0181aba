import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { loadSettings } from '../../../test/support/load-settings.ts'
import { SettingsError } from './report.ts'

let directory: string

beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'mpreg-settings-'))
})

afterAll(() => {
  rmSync(directory, { recursive: true })
})

function written(name: string, content: string): string {
  const path = join(directory, name)
  writeFileSync(path, content)
  return path
}

function load(name: string, content: string) {
  return loadSettings(written(name, content))
}

function failure(name: string, content: string): SettingsError {
  const path = written(name, content)
  try {
    loadSettings(path)
  } catch (error) {
    expect(error).toBeInstanceOf(SettingsError)
    const settingsError = error as SettingsError
    expect(settingsError.message).not.toContain('\n')
    return settingsError
  }
  throw new Error(`${name} was accepted`)
}

const complete = `
[mpreg]
host = "127.0.0.1"
port = 0
cluster_id = "edge-1"
resources = ["cpu"]
discovery_policy_enabled = true
[[mpreg.discovery_policy_rules]]
namespace = "svc.private"
visibility = ["edge-1"]
[mpreg.persistence_config]
mode = "sqlite"
data_dir = "state"
`

describe('settings from a file', () => {
  it('load from JSON, and from TOML with an [mpreg] table', () => {
    const expected = {
      host: '127.0.0.1',
      port: null,
      clusterId: 'edge-1',
      resources: ['cpu'],
      discoveryPolicyEnabled: true,
      discoveryPolicyRules: [
        expect.objectContaining({ namespace: 'svc.private', visibility: ['edge-1'], owners: [] }),
      ],
      persistenceConfig: expect.objectContaining({
        mode: 'sqlite',
        dataDir: 'state',
        sqliteFilename: 'mpreg.sqlite',
        sqliteWal: true,
      }),
    }
    const { settings, warnings } = load('complete.toml', complete)
    expect(settings).toMatchObject(expected)
    expect(warnings).toEqual([])
    const json = {
      host: '127.0.0.1',
      port: 0,
      cluster_id: 'edge-1',
      resources: ['cpu'],
      discovery_policy_enabled: true,
      discovery_policy_rules: { namespace: 'svc.private', visibility: ['edge-1'] },
      persistence_config: { mode: 'sqlite', data_dir: 'state' },
    }
    expect(load('complete.json', JSON.stringify({ mpreg: json })).settings).toEqual(settings)
    expect(load('bare.json', JSON.stringify(json)).settings).toEqual(settings)
    expect(load('short.tml', complete).settings).toEqual(settings)
    expect(load('UPPER.TOML', complete).settings).toEqual(settings)
  })

  it('turn resources="gpu" into a list with one item', () => {
    expect(load('resources.toml', 'resources = "gpu"').settings.resources).toEqual(['gpu'])
  })

  it('turn dns_zones="Mpreg." into [mpreg]', () => {
    expect(load('zones.toml', 'dns_zones = "Mpreg."').settings.dnsZones).toEqual(['mpreg'])
  })

  it('are refused for the extension .txt, with an error that lists the supported extensions', () => {
    const remedy = 'the name of a settings file ends in .toml or .json'
    expect(failure('settings.txt', '').message).toBe(
      `Unsupported settings file extension: .txt; ${remedy}`,
    )
    expect(failure('settings', '').message).toBe(
      `Unsupported settings file extension: none; ${remedy}`,
    )
  })

  it('turn discovery_summary_export_scope="Cluster" into zone', () => {
    expect(
      load('scope.toml', 'discovery_summary_export_scope = "Cluster"').settings
        .discoverySummaryExportScope,
    ).toBe('zone')
  })

  it('turn a maximum TTL of 0 and a minimum of 0.2 into 1 each', () => {
    const { settings } = load('ttl.toml', 'dns_min_ttl_seconds = 0.2\ndns_max_ttl_seconds = 0')
    expect([settings.dnsMinTtlSeconds, settings.dnsMaxTtlSeconds]).toEqual([1, 1])
  })

  it('are refused for persistence_config.mode="disk"', () => {
    const error = failure('disk.toml', 'persistence_config.mode = "disk"')
    expect(error).toMatchObject({ code: 'settings_bad_value', key: 'persistence_config.mode' })
    expect(error.message).toMatch(
      /disk\.toml: persistence_config\.mode: expected one of "memory", "sqlite", "postgres", "off", got "disk" \(line 1\)$/,
    )
  })

  it('name the line of a data directory that contradicts the storage mode', () => {
    const error = failure('nowhere.toml', '[persistence_config]\nmode = "memory"\ndata_dir = "a"\n')
    expect(error.message).toMatch(/persistence_config\.data_dir: selects .*"memory".*\(line 3\)$/)
  })

  it('name the key of a missing or invalid PostgreSQL URL, and never show its password', () => {
    const key = 'persistence_config.postgres_url'
    expect(failure('none.toml', 'persistence_config.mode = "postgres"')).toMatchObject({
      code: 'settings_missing_key',
      key,
    })
    const error = failure(
      'other.toml',
      'persistence_config = { mode = "postgres", postgres_url = "mysql://me:hush@host/db" }',
    )
    expect(error).toMatchObject({ code: 'settings_bad_value', key })
    expect(error.message).toContain('expected postgres://USER:PASSWORD@HOST:PORT/DATABASE')
    expect(error.message).not.toContain('hush')
  })

  it('are split at the commas if a list is written as one string', () => {
    const { settings, warnings } = load(
      'commas.toml',
      'resources = "cpu, gpu"\nnode_tags = ["a,b"]\npeers = "ws://a:1,ws://b:2"\nfederation_config.federation_mode = "explicit_bridging"\nfederation_config.allowed_foreign_cluster_ids = "beta, gamma"',
    )
    expect(settings).toMatchObject({
      resources: ['cpu', 'gpu'],
      nodeTags: ['a,b'],
      peers: ['ws://a:1', 'ws://b:2'],
    })
    expect(settings.federationConfig.allowedForeignClusterIds).toEqual(['beta', 'gamma'])
    expect(warnings.join()).toContain('node_tags[0]: "a,b" is one item')
  })

  it('can be read as UTF-16 and in the formats that Windows writes', () => {
    const path = join(directory, 'windows.toml')
    writeFileSync(path, Buffer.from('\ufeff[mpreg]\r\nname = "Zürich" # edge\r\n', 'utf16le'))
    expect(loadSettings(path).settings.name).toBe('Zürich')
  })

  it('take timestamps in seconds, and refuse values that look like milliseconds', () => {
    const keys = {
      clusters: { a: { keys: [{ public_key: 'cd'.repeat(32), expires_at: 1_796_083_200_000 }] } },
    }
    expect(
      failure('milliseconds.json', JSON.stringify({ fabric_route_key_registry: keys })).message,
    ).toContain(
      'expected Unix seconds, got 1796083200000, which seems to be milliseconds: write 1796083200',
    )
  })

  it('allow only cluster ids that every node accepts', () => {
    expect(failure('blank.toml', 'cluster_id = "my cluster"')).toMatchObject({
      code: 'settings_bad_value',
      key: 'cluster_id',
    })
  })

  it('have their federation table parsed into a structure', () => {
    const { settings } = load(
      'federation.toml',
      `
      cluster_id = "oslo"
      [federation_config]
      federation_mode = "explicit_bridging"
      allowed_foreign_cluster_ids = "bergen"
      security_policy.require_encrypted_connections = false
      [[federation_config.explicit_bridges]]
      remote_cluster_id = "moss"
      connection_timeout_seconds = 5
      `,
    )
    expect(settings.federationConfig).toMatchObject({
      federationMode: 'explicit_bridging',
      localClusterId: 'oslo',
      allowedForeignClusterIds: ['bergen'],
      securityPolicy: {
        requireEncryptedConnections: false,
        requireMutualAuthentication: false,
        maxCrossFederationRequestsPerMinute: null,
      },
      explicitBridges: [
        {
          localClusterId: 'oslo',
          remoteClusterId: 'moss',
          bridgeName: 'bridge_oslo_to_moss',
          connectionTimeoutSeconds: 5,
        },
      ],
    })
  })

  it('are refused if bridges would have no effect because no mode was chosen', () => {
    const { message } = failure(
      'isolated.toml',
      '[federation_config]\nallowed_foreign_cluster_ids = ["bergen"]\n',
    )
    expect(message).toMatch(/federation_config.*its mode is "strict_isolation"/)
  })

  it('are refused if the federation table requires something that nothing would enforce', () => {
    const { problems } = failure(
      'demands.toml',
      `
      [federation_config]
      federation_mode = "explicit_bridging"
      connection_retry_attempts = 1
      security_policy.require_encrypted_connections = true
      security_policy.require_mutual_authentication = true
      [[federation_config.explicit_bridges]]
      remote_cluster_id = "moss"
      retry_attempts = 5
      `,
    )
    expect(problems.map(({ key, message }) => `${key} ${message.split(/[,:]/, 1)[0]}`)).toEqual([
      'federation_config.security_policy.require_encrypted_connections requires TLS',
      'federation_config.security_policy.require_mutual_authentication requires client certificates',
      'federation_config.connection_retry_attempts must be 3',
      'federation_config.explicit_bridges[0].retry_attempts must be 3',
    ])
  })

  it('have their route and area policies parsed into structures', () => {
    const { settings } = load(
      'routes.json',
      JSON.stringify({
        fabric_route_policy: {
          weight_hops: 10.0,
          max_hops: 6,
          allowed_tags: ['metro'],
          deny_tags: ['lab'],
        },
        fabric_route_neighbor_policies: {
          default_policy: { deny_tags: ['lab'] },
          neighbor_policies: { oslo: { allowed_destinations: ['oslo', 'bergen'] } },
        },
        fabric_route_stability: {
          hold_down_seconds: 5.0,
          flap_threshold: 3,
          suppression_window_seconds: 60.0,
        },
        fabric_route_security_config: {
          require_signatures: true,
          allow_unsigned: false,
          signature_algorithm: 'ed25519',
        },
        fabric_route_signer: { private_key: 'AB'.repeat(32) },
        fabric_route_key_registry: {
          clusters: {
            oslo: { primary_key_id: 'k', keys: [{ key_id: 'k', public_key: 'cd'.repeat(32) }] },
          },
        },
        fabric_link_state_area_policy: {
          local_areas: ['metro', 'core'],
          default_area: null,
          neighbor_areas: { oslo: ['metro'], 'my_cluster-1': 'core' },
          summary_filters: [
            {
              source_area: 'metro',
              target_area: 'core',
              allowed_neighbors: ['oslo'],
              denied_neighbors: null,
            },
          ],
        },
      }),
    )
    expect(settings).toMatchObject({
      fabricRoutePolicy: {
        weightLatency: 1,
        weightReliability: 50,
        maxHops: 6,
        allowedTags: ['metro'],
        allowedAdvertisers: null,
      },
      fabricRouteNeighborPolicies: {
        defaultPolicy: { denyTags: ['lab'] },
        neighborPolicies: { oslo: { allowedDestinations: ['oslo', 'bergen'], denyTags: null } },
      },
      fabricRouteStability: { holdDownSeconds: 5, flapThreshold: 3, suppressionWindowSeconds: 60 },
      fabricRouteSecurityConfig: {
        requireSignatures: true,
        allowUnsigned: false,
        allowEmbeddedKeys: false,
      },
      fabricRouteSigner: { privateKey: 'ab'.repeat(32) },
      fabricRouteKeyRegistry: {
        clusters: {
          oslo: { primary_key_id: 'k', keys: [{ public_key: 'cd'.repeat(32), expires_at: null }] },
        },
      },
      fabricLinkStateAreaPolicy: {
        defaultArea: null,
        allowUnmappedNeighbors: true,
        neighborAreas: { oslo: ['metro'], 'my_cluster-1': ['core'] },
        summaryFilters: [{ sourceArea: 'metro', deniedNeighbors: null }],
      },
    })
  })
})

describe('a settings file with mistakes', () => {
  it('has all of them reported together, each with its key', () => {
    const error = failure(
      'many.toml',
      `
      [mpreg]
      log_levl = "INFO"
      logLevel = "INFO"
      port = "8080"
      peers = ["ws://a:1", 7]
      gossip_interval = 0
      [mpreg.federation_config]
      explicit_bridges = [{ retry_attempts = 2.5 }]
      `,
    )
    expect(error.problems).toEqual([
      {
        code: 'settings_unknown_key',
        key: 'mpreg.log_levl',
        message: 'unknown setting, did you mean "log_level"?',
        line: 3,
      },
      {
        code: 'settings_unknown_key',
        key: 'mpreg.logLevel',
        message: 'unknown setting, did you mean "log_level"?',
        line: 4,
      },
      {
        code: 'settings_wrong_type',
        key: 'mpreg.port',
        message: 'expected an integer from 0 to 65535, got the string "8080"',
        line: 5,
      },
      {
        code: 'settings_wrong_type',
        key: 'mpreg.peers[1]',
        message: 'expected a string, got the number 7',
        line: 6,
      },
      {
        code: 'settings_bad_value',
        key: 'mpreg.gossip_interval',
        message: 'expected a number above 0, got 0',
        line: 7,
      },
      {
        code: 'settings_missing_key',
        key: 'mpreg.federation_config.explicit_bridges[0].remote_cluster_id',
        message: 'is required: a string',
        line: 9,
      },
      {
        code: 'settings_wrong_type',
        key: 'mpreg.federation_config.explicit_bridges[0].retry_attempts',
        message: 'expected an integer of at least 0, got the number 2.5',
        line: 9,
      },
    ])
    expect(error.message).toContain(
      'many.toml: mpreg.log_levl: unknown setting, did you mean "log_level"? (line 3); mpreg.logLevel: ',
    )
  })

  it('is refused when it is not an object, is missing, or cannot be parsed', () => {
    expect(failure('list.json', '[]')).toMatchObject({ code: 'settings_wrong_type', key: '' })
    expect(failure('table.json', '{"mpreg": 5}')).toMatchObject({
      code: 'settings_wrong_type',
      key: 'mpreg',
    })
    expect(failure('broken.json', '{"host": ').message).toMatch(
      /broken\.json: Invalid JSON document: expected a value; the text ends here \(line 1, column 10\)$/,
    )
    expect(failure('broken.toml', 'host = "a"\nport = = 1').message).toMatch(
      /broken\.toml: .*line 2, column \d+/,
    )
    expect(() => loadSettings(join(directory, 'absent.toml'))).toThrow(
      expect.objectContaining({ code: 'settings_unreadable' }),
    )
  })

  it('cannot contain settings that only code can supply', () => {
    expect(failure('callback.json', '{"on_port_assigned": "print"}')).toMatchObject({
      code: 'settings_code_only',
      key: 'on_port_assigned',
    })
    expect(failure('provider.json', '{"fabric_route_key_provider": {}}')).toMatchObject({
      code: 'settings_code_only',
    })
  })

  it('never has a secret quoted in the error', () => {
    const error = failure(
      'secret.json',
      JSON.stringify({
        auth_tokens: { ci: 123456 },
        fabric_route_signer: { private_key: 'hunter2' },
        peer_auth_token: ['hunter2'],
      }),
    )
    expect(error.problems).toHaveLength(3)
    expect(error.message).not.toMatch(/hunter2|123456/)
  })

  it.each(['[mprge]', '[MPREG]', '[mpeg]'])(
    'gets a suggestion if its only table is misspelt: %s',
    (header) => {
      expect(failure('table.toml', `${header}\nport = 1`).message).toMatch(
        /: unknown table, did you mean "mpreg"\? \(line 1\)$/,
      )
    },
  )

  it('never has a secret quoted, even in place of a structure or next to a syntax error', () => {
    const misplaced = {
      fabric_route_signer: 'hunter2',
      auth_tokens: 'hunter2',
      discovery_tenant_credentials: ['hunter2'],
    }
    expect(
      failure('misplaced.json', JSON.stringify(misplaced)).problems.map(
        ({ key, message }) => `${key} ${message}`,
      ),
    ).toEqual([
      'auth_tokens expected an object (under each name a string (secret)), got a string',
      'fabric_route_signer expected an object, got a string',
      'discovery_tenant_credentials[0] expected an object, got a string',
    ])
    for (const [name, content] of [
      ['syntax.json', '{"peer_auth_token": hunter2}'],
      ['syntax.toml', 'peer_auth_token = hunter2'],
    ] as const) {
      const error = failure(name, content)
      expect(inspect(error)).not.toContain('hunter2')
    }
  })

  it('cannot inject prototypes', () => {
    expect(failure('proto.json', '{"__proto__": {"host": "evil"}}')).toMatchObject({
      code: 'settings_unknown_key',
    })
    expect(failure('proto.toml', '__proto__.host = "evil"')).toMatchObject({
      code: 'settings_syntax',
    })
  })

  it.each([
    ['auth_tokens', '[auth_tokens]\nops = "s3cret"'],
    ['auth-tokens', '[auth-tokens]\nops = "s3cret"'],
    ['authTokens', '[authTokens]\nops = "s3cret"'],
    ['auth_token', '[auth_token]\nops = "s3cret"'],
    ['tokens', '[tokens]\nops = "s3cret"'],
    ['security.auth_tokens', '[security.auth_tokens]\nops = "s3cret"'],
    ['tls-cert-file', '[tls-cert-file]'],
    ['Mpreg', '[Mpreg]\nport = 1'],
  ])('is refused when %s is outside the mpreg table, where it has no effect', (key, table) => {
    expect(failure('beside.toml', `[mpreg]\nport = 1\n${table}`).problems).toEqual([
      expect.objectContaining({ code: 'settings_unknown_key', key, line: 3 }),
    ])
  })

  it('is refused when a setting comes before the mpreg table, or when only the name of the table is wrong', () => {
    expect(failure('above.toml', 'host = "0.0.0.0"\n[mpreg]\nport = 1').key).toBe('host')
    expect(failure('table.toml', '[mpregg]\nport = 1').key).toBe('mpregg')
  })

  it('may contain tables of other applications, which are listed in one warning', () => {
    const path = written(
      'shared.toml',
      'title = "x"\n[mpreg]\nport = 1\n[nats]\nport = 4222\n[http.server]\nhost = "a"',
    )
    const { settings, warnings } = loadSettings(path)
    expect(settings).toMatchObject({ host: '127.0.0.1', port: 1 })
    expect(warnings).toEqual([
      `${path}: ignored, because they are outside the table mpreg: title, nats, http`,
    ])
  })

  it('is refused when settings are mistaken for tokens because they follow the token table', () => {
    const error = failure('swallowed.toml', '[auth_tokens]\nops = "s3cret"\nlog_level = "DEBUG"')
    expect(error).toMatchObject({ code: 'settings_bad_value', key: 'auth_tokens.log_level' })
    expect(load('meant.toml', '[auth_tokens]\npeers = "s3cret"').warnings.join()).toContain(
      'auth_tokens.peers: is the name of a setting',
    )
  })

  it('causes a warning when it has no settings at all', () => {
    expect(load('empty.toml', '# port = 1\n').warnings.join()).toContain('contains no settings')
  })
})
