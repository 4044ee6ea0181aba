import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { givenByEnvironment, settingsFromEnvironment } from './environment.ts'
import { operatorSettings } from './operator-settings.ts'
import { givenByOptions } from './options.ts'
import { SettingsError } from './report.ts'
import { resolveSettings } from './resolve.ts'
import { settingVariables } from './variables.ts'

let directory: string
beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'mpreg-environment-'))
})
afterAll(() => rmSync(directory, { recursive: true }))

function file(text: string): string {
  const path = join(directory, 'node.toml')
  writeFileSync(path, text)
  return path
}

function failure(environment: Record<string, string>, path?: string): SettingsError {
  try {
    operatorSettings({ environment, ...(path !== undefined && { file: path }) })
  } catch (error) {
    expect(error).toBeInstanceOf(SettingsError)
    return error as SettingsError
  }
  throw new Error('was accepted')
}

describe('settings from the environment', () => {
  it('each have their own variable, which collides with no other setting and no CLI variable', () => {
    const names = settingVariables().map(({ name }) => name)
    expect(new Set(names).size).toBe(names.length)
    expect(names).toEqual(
      expect.arrayContaining([
        'MPREG_PORT',
        'MPREG_PERSISTENCE_CONFIG__MODE',
        'MPREG_NODE_MONITORING_TOKEN',
      ]),
    )
    for (const taken of ['MPREG_MONITORING_TOKEN', 'MPREG_FEDERATION_CONFIG', 'MPREG_URL'])
      expect(names).not.toContain(taken)
  })

  it('include the first variable of a file with a byte order mark, unless it is set without', () => {
    expect(settingsFromEnvironment({ '\ufeffMPREG_PORT': '7' })).toEqual({ port: 7 })
    expect(settingsFromEnvironment({ MPREG_PORT: '8', '\ufeffMPREG_PORT': '7' })).toEqual({
      port: 8,
    })
  })

  it('warn of another variable that a byte order mark hides from the program', () => {
    expect(givenByEnvironment({ '\ufeffDATABASE_URL': 'postgres://a:hush@b' }).warnings).toEqual([
      expect.stringMatching(/^DATABASE_URL: .*byte order mark(?!.*hush)/),
    ])
  })

  it('have a syntax for each kind of value', () => {
    const environment = {
      MPREG_PORT: '9001',
      MPREG_GOSSIP_INTERVAL: ' 0.5\n',
      MPREG_MONITORING_ENABLED: 'false',
      MPREG_RESOURCES: 'cpu, gpu-0',
      MPREG_AUTH_TOKENS: '{"Ops":"s3cret"}',
      MPREG_PERSISTENCE_CONFIG__MODE: 'sqlite',
      MPREG_PERSISTENCE_CONFIG__DATA_DIR: 'state',
      MPREG_FEDERATION_CONFIG__FEDERATION_MODE: 'explicit_bridging',
      MPREG_FEDERATION_CONFIG__EXPLICIT_BRIDGES: '[{"remote_cluster_id":"west"}]',
      MPREG_NODE_SCOPE: 'null',
      MPREG_NAME: '',
    }
    const expected = {
      port: 9001,
      gossipInterval: 0.5,
      monitoringEnabled: false,
      resources: ['cpu', 'gpu-0'],
      authTokens: { Ops: 's3cret' },
      persistenceConfig: { mode: 'sqlite', dataDir: resolve('state') },
      federationConfig: { explicitBridges: [{ remoteClusterId: 'west' }] },
      nodeScope: null,
    }
    const { settings, warnings } = operatorSettings({ environment })
    expect(settings).toMatchObject({ ...expected, name: 'MPREG Server' })
    expect(warnings).toEqual([])
    const forCode = settingsFromEnvironment(environment)
    expect(forCode).toMatchObject(expected)
    expect(forCode).not.toHaveProperty('name')
    expect(resolveSettings(forCode).settings).toMatchObject(expected)
  })

  it('override the file and are overridden by options, and each setting shows its source', () => {
    const path = file(
      '[mpreg]\nport = 1\nname = "from the file"\ncluster_id = "a"\n\n[mpreg.persistence_config]\nmode = "sqlite"\ndata_dir = "state"\n',
    )
    const environment = {
      MPREG_PORT: '2',
      MPREG_NAME: 'from the environment',
      MPREG_PERSISTENCE_CONFIG__SQLITE_FILENAME: 'x.sqlite',
    }
    const operated = operatorSettings({
      file: path,
      environment,
      options: givenByOptions({ port: '3' }),
    })
    expect(operated.settings).toMatchObject({
      port: 3,
      name: 'from the environment',
      clusterId: 'a',
      persistenceConfig: { dataDir: join(directory, 'state'), sqliteFilename: 'x.sqlite' },
    })
    const origins = Object.fromEntries(operated.show().map(({ from, setting }) => [setting, from]))
    expect(origins).toMatchObject({
      port: '--port',
      name: 'MPREG_NAME',
      cluster_id: `${path}, line 4`,
      'persistence_config.data_dir': `${path}, line 8`,
      'persistence_config.sqlite_filename': 'MPREG_PERSISTENCE_CONFIG__SQLITE_FILENAME',
      host: null,
    })
    expect(operated.givenApart).toEqual(new Set(['port', 'name', 'persistence_config']))
  })

  it('are refused under the name of their variable, together with any errors in the file', () => {
    const environment = {
      MPREG_PORT: 'abc',
      MPREG_MONITORING_ENABLED: 'yes',
      MPREG_AUTH_TOKENS: '{"ops":hidden}',
      MPREG_DISCOVERY_POLICY_RULES: '[{"owners":"a"}]',
    }
    const error = failure(environment, file('nmae = "x"\n'))
    expect(error.message).toMatch(
      /^\S+node\.toml: nmae: unknown setting, did you mean "name"\? \(line 1\); MPREG_/,
    )
    expect(error.message).not.toContain('hidden')
    const problems = Object.fromEntries(
      error.problems.map(({ code, givenBy = '', message }) => [givenBy, `${code}: ${message}`]),
    )
    expect(problems).toMatchObject({
      MPREG_PORT: 'settings_wrong_type: expected an integer from 0 to 65535, got the string "abc"',
      MPREG_MONITORING_ENABLED: 'settings_wrong_type: expected true or false, got "yes"',
      MPREG_AUTH_TOKENS: expect.stringMatching(
        /^settings_syntax: expected an object .* as JSON: .*\(line 1, column 8\)/,
      ),
      'MPREG_DISCOVERY_POLICY_RULES[0].namespace': 'settings_missing_key: is required: a string',
    })
    expect(() => settingsFromEnvironment({ MPREG_PORT: '70000' })).toThrow(
      'MPREG_PORT: expected an integer from 0 to 65535, got 70000',
    )
    expect(failure({ MPREG_TLS_CERT_FILE: '/cert.pem' }).message).toBe(
      'MPREG_TLS_CERT_FILE: cannot be used without tls_key_file',
    )
  })

  it.for([
    ['MPREG_DATABSE_URL', 'MPREG_DATABASE_URL'],
    ['MPREG_AUTH_TOKEN', 'MPREG_AUTH_TOKENS'],
    ['MPREG_ALERTING__CHANNELS', 'MPREG_ALERTING'],
    ['MPREG_DEFAULTS__PERSISTENCE_CONFIG_DATA_DIR', 'MPREG_PERSISTENCE_CONFIG__DATA_DIR'],
  ] as const)('are refused if they are misspelt, like %s', ([name, meant]) => {
    const message = `${name}: no setting has this environment variable, did you mean ${meant}?`
    expect(failure({ [name]: 'x' }).message).toBe(message)
    expect(() => settingsFromEnvironment({ [name]: 'x' })).toThrow(message)
  })

  it('cause a warning if they are unknown, but unrelated variables do not', () => {
    const { settings, warnings } = operatorSettings({
      environment: {
        MPREG_PROT: '1',
        MPREG_PERSISTENCE_CONFIG: 'sqlite',
        MPREG_MONITORING_TOKEN: 'of commands',
        MPREG_FEDERATION_CONFIG: 'clusters.json',
        MPREG_URL: 'ws://127.0.0.1:1',
        MPREG_DEBUG_PEER_DIAL: '1',
        // Kubernetes sets these variables for a service named mpreg.
        MPREG_PORT: 'tcp://10.0.0.7:7400',
        MPREG_SERVICE_HOST: '10.0.0.7',
        MPREG_SERVICE_PORT_WS: '7400',
        MPREG_PORT_7400_TCP_ADDR: '10.0.0.7',
      },
    })
    expect(warnings).toEqual([
      'MPREG_PROT: no setting has this environment variable, did you mean MPREG_PORT?',
      expect.stringContaining('did you mean MPREG_PERSISTENCE_CONFIG__MODE?'),
    ])
    expect(settings).toMatchObject({ port: null, monitoringToken: null })
  })
})

describe('defaults from the environment', () => {
  const environment = {
    MPREG_DEFAULTS__PORT: '7400',
    MPREG_DEFAULTS__NAME: 'image',
    MPREG_DEFAULTS__PERSISTENCE_CONFIG__MODE: 'sqlite',
    MPREG_DEFAULTS__PERSISTENCE_CONFIG__DATA_DIR: '/state',
  }

  it('are overridden by a file, which is overridden by a variable without the defaults prefix', () => {
    const path = file('port = 1\nname = "oak"')
    const { givenApart, settings, show } = operatorSettings({
      environment: { ...environment, MPREG_NAME: 'elm' },
      file: path,
    })
    expect(settings).toMatchObject({ port: 1, name: 'elm', persistenceConfig: { mode: 'sqlite' } })
    expect([...givenApart]).toEqual(['name'])
    expect(show().find(({ setting }) => setting === 'persistence_config.mode')?.from).toBe(
      'MPREG_DEFAULTS__PERSISTENCE_CONFIG__MODE',
    )
  })

  it('do not fill in a table that a file disables', () => {
    const path = file('[persistence_config]\nmode = "off"')
    const { settings, warnings } = operatorSettings({ environment, file: path })
    expect([settings.persistenceConfig, warnings]).toEqual([null, []])
  })

  it('fill in what a program leaves open, and replace nothing that it sets', () => {
    const ofUnit = settingsFromEnvironment({
      MPREG_DEFAULTS__DRAIN_SECONDS: '30',
      MPREG_DEFAULTS__PORT: '7400',
      MPREG_DEFAULTS__PERSISTENCE_CONFIG__MODE: 'sqlite',
      MPREG_DEFAULTS__PERSISTENCE_CONFIG__DATA_DIR: resolve('/state'),
      MPREG_NAME: 'oak',
    })
    const settingsOf = (own: object) => resolveSettings({ ...own, ...ofUnit }).settings
    const postgres = { mode: 'postgres', postgresUrl: 'postgres://db/shop' }
    const own = { drainSeconds: 90, persistenceConfig: postgres }
    expect(settingsOf({ ...own, name: 'elm' })).toMatchObject({ ...own, port: 7400, name: 'oak' })
    for (const partial of [{}, { persistenceConfig: { mode: 'sqlite' } }])
      expect(settingsOf(partial).persistenceConfig?.dataDir).toBe(resolve('/state'))
  })

  it('apply without a file, and to applications', () => {
    expect(operatorSettings({ environment }).settings).toMatchObject({ port: 7400, name: 'image' })
    expect(settingsFromEnvironment({ ...environment, MPREG_PORT: '1' })).toMatchObject({
      ...{ port: 1, name: 'image' },
    })
    expect(() => settingsFromEnvironment({ MPREG_DEFAULTS__PORT: 'x' })).toThrow(
      'MPREG_DEFAULTS__PORT',
    )
  })
})
