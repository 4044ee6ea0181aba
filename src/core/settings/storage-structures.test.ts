import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { settingsFromEnvironment } from './environment.ts'
import { operatorSettings } from './operator-settings.ts'
import { givenByOptions } from './options.ts'
import { resolveSettings } from './resolve.ts'
import type { Settings } from './schema.ts'

interface Given {
  readonly mode: string | undefined
  readonly dataDir: string | undefined
  readonly postgresUrl: string | undefined
}
type Variables = Record<string, string | undefined>

const folder = mkdtempSync(join(tmpdir(), 'mpreg-settings-'))
afterAll(() => rmSync(folder, { recursive: true }))

const IMAGE = {
  MPREG_DEFAULTS__PERSISTENCE_CONFIG__MODE: 'sqlite',
  MPREG_DEFAULTS__PERSISTENCE_CONFIG__DATA_DIR: resolve('/image'),
}

const CASES = [undefined, 'off', 'memory', 'sqlite', 'postgres'].flatMap((mode) =>
  [undefined, folder].flatMap((dataDir) =>
    [undefined, 'postgres://db/shop'].map((postgresUrl): Given => ({ mode, dataDir, postgresUrl })),
  ),
)

function variablesOf({ dataDir, mode, postgresUrl }: Given): Variables {
  return {
    MPREG_PERSISTENCE_CONFIG__MODE: mode ?? '',
    MPREG_PERSISTENCE_CONFIG__DATA_DIR: dataDir ?? '',
    MPREG_PERSISTENCE_CONFIG__POSTGRES_URL: postgresUrl ?? '',
  }
}

const inCode = (persistenceConfig: object, variables: Variables) =>
  resolveSettings({ persistenceConfig, ...settingsFromEnvironment(variables) }).settings

const SOURCES: Record<string, (given: Given, environment: Variables) => Settings> = {
  code: inCode,
  'code with empty texts': ({ dataDir, mode, postgresUrl }, environment) => {
    const unset = mode === 'sqlite' ? undefined : ''
    return inCode({ mode, dataDir: dataDir ?? unset, postgresUrl: postgresUrl ?? '' }, environment)
  },
  "a program's variables": (given, environment) =>
    resolveSettings({ ...settingsFromEnvironment({ ...environment, ...variablesOf(given) }) })
      .settings,
  "a server's variables": (given, environment) =>
    operatorSettings({ environment: { ...environment, ...variablesOf(given) } }).settings,
  options: ({ dataDir, mode, postgresUrl }, environment) => {
    const values = { persistenceMode: mode, persistenceDir: dataDir }
    const options = givenByOptions({ ...values, persistencePostgresUrl: postgresUrl })
    return operatorSettings({ environment, options }).settings
  },
  'a file': ({ dataDir: data_dir, mode, postgresUrl: postgres_url }, environment) => {
    const file = join(folder, 'settings.json')
    writeFileSync(file, JSON.stringify({ persistence_config: { mode, data_dir, postgres_url } }))
    return operatorSettings({ environment, file }).settings
  },
}

function expected({ dataDir, mode, postgresUrl }: Given, defaultDir?: string): string {
  const named = new Set([mode, dataDir && 'sqlite', postgresUrl && 'postgres'].filter(Boolean))
  const [storage = defaultDir ? 'sqlite' : 'off', other] = named
  if (other !== undefined || (storage === 'postgres' && !postgresUrl)) return 'refused'
  return storage === 'sqlite' ? `sqlite ${dataDir ?? defaultDir ?? ''}`.trim() : storage
}

function outcome(read: () => Settings): string {
  try {
    const { dataDir, mode = 'off' } = read().persistenceConfig ?? {}
    return `${mode} ${dataDir ?? ''}`.trim()
  } catch (error) {
    return (error as Error).name === 'SettingsError' ? 'refused' : String(error)
  }
}

it.for(Object.entries(SOURCES))(
  'a directory or URL in %s selects its storage, and a contradiction is refused',
  ([, read]) => {
    expect(CASES.map((given) => [given, outcome(() => read(given, {}))])).toEqual(
      CASES.map((given) => [given, expected(given)]),
    )
    expect(CASES.map((given) => [given, outcome(() => read(given, IMAGE))])).toEqual(
      CASES.map((given) => [given, expected(given, resolve('/image'))]),
    )
  },
)

it.for([{ mode: 'sqlite', dataDir: '' }, { sqliteFilename: 'shop.sqlite' }] as const)(
  '%o is refused, because it does not say where the state belongs',
  (persistenceConfig) => {
    expect(() => resolveSettings({ persistenceConfig })).toThrow(/dataDir/)
  },
)

it('development keeps its folder if the variable of the directory is not set', () => {
  const { settings } = resolveSettings({ development: true, persistenceConfig: { dataDir: '' } })
  expect(settings.persistenceConfig?.mode).toBe('sqlite')
})
