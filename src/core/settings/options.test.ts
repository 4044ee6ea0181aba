import { describe, expect, it } from 'vitest'
import { operatorSettings } from './operator-settings.ts'
import { givenByOptions, problemsOfOptions, serverStartOptions } from './options.ts'
import type { SettingsError } from './report.ts'
import { resolveSettings } from './resolve.ts'

describe('the options of server start', () => {
  it('include every expected flag', () => {
    const flags = serverStartOptions().map(({ flags }) => flags.split(' ')[0])
    expect(flags.toSorted()).toEqual(
      [
        '--advertised-url',
        '--cache-capacity-mb',
        '--cache-latitude',
        '--cache-longitude',
        '--cache-region',
        '--cluster-id',
        '--connect',
        '--database-url',
        '--enable-cache',
        '--enable-cache-federation',
        '--enable-ledger',
        '--enable-queue',
        '--host',
        '--monitoring',
        '--monitoring-cors',
        '--monitoring-host',
        '--monitoring-port',
        '--monitoring-read-token',
        '--monitoring-require-token',
        '--monitoring-token',
        '--name',
        '--no-monitoring',
        '--no-monitoring-cors',
        '--no-monitoring-require-token',
        '--otlp',
        '--peer',
        '--persistence-dir',
        '--persistence-mode',
        '--persistence-postgres-url',
        '--persistence-sqlite-filename',
        '--port',
        '--resource',
        '--tracing-sample-ratio',
      ].toSorted(),
    )
  })

  it('declare whether they can be repeated and which choices they have', () => {
    const options = serverStartOptions()
    expect(
      options.filter(({ repeatable }) => repeatable).map(({ attribute }) => attribute),
    ).toEqual(['resource', 'advertisedUrl', 'peer'])
    expect(options.find(({ attribute }) => attribute === 'persistenceMode')).toMatchObject({
      choices: ['memory', 'sqlite', 'postgres', 'off'],
    })
  })

  it('become settings', () => {
    const options = givenByOptions({
      port: '9001',
      resource: ['gpu', 'cpu, fpga'],
      cacheLatitude: '-59.9',
      enableCache: true,
      monitoring: false,
      persistenceMode: 'sqlite',
      persistenceDir: 'state',
    })
    expect(operatorSettings({ options }).settings).toMatchObject({
      name: 'MPREG Server',
      port: 9001,
      resources: ['gpu', 'cpu', 'fpga'],
      cacheLatitude: -59.9,
      enableDefaultCache: true,
      monitoringEnabled: false,
      persistenceConfig: { mode: 'sqlite', dataDir: 'state' },
    })
  })

  it('that are omitted leave the defaults, with persistence off', () => {
    const { settings, warnings } = operatorSettings({}, { subsystems: new Set() })
    expect(settings).toEqual(resolveSettings({ name: 'MPREG Server' }).settings)
    expect(warnings).toEqual(['this version has no node, so these settings have no effect: name'])
  })

  it('are refused by name if they have text instead of a number', () => {
    try {
      operatorSettings({ options: givenByOptions({ port: 'abc', resource: ['cpu', ' '] }) })
      expect.unreachable()
    } catch (error) {
      expect(problemsOfOptions(error as SettingsError)).toEqual([
        '--port: expected an integer from 0 to 65535, got the string "abc"',
        '--resource: must not be blank',
      ])
    }
  })
})
