/** The settings that say where a node stores its state. */
import { memberAt, PostgresUrlError, parsePostgresUrl } from '../base/index.ts'
import {
  boolean,
  isObject,
  type Kind,
  nullable,
  object,
  oneOf,
  optional,
  path,
  refine,
  secret,
  setting,
  text,
} from './kinds.ts'
import { keyIn, type Place, quote, snakeCase } from './report.ts'

/** The URL is treated as a secret, because it may contain a password. */
const postgresUrl = refine(secret(), (value, place) => {
  try {
    parsePostgresUrl(value)
    return value
  } catch (error) {
    if (error instanceof PostgresUrlError) return place.badValue(error.message)
    throw error
  }
})

/** An empty value counts as unset, because platforms pass on variables that nobody has set. */
export const databaseUrl: Kind<string | null, string | null> = {
  ...nullable(postgresUrl),
  check: (raw, place) => (isUnset(raw) ? null : postgresUrl.check(raw, place)),
}

/**
 * Only a bare file name is accepted, so that the file stays inside the node's own data directory.
 */
const fileName = refine(text(), (value, place) => {
  if (!/[/\\]/.test(value) && !/^\.+$/.test(value)) return value
  return place.badValue(`expected the name of a file, without a directory, got ${quote(value)}`)
})

const persistenceFields = object({
  mode: optional(
    nullable(oneOf(['memory', 'sqlite', 'postgres', 'off'])),
    'Where state is kept. By default, `data_dir` selects `sqlite`, and `postgres_url` selects `postgres`. `memory` accepts that a restart loses everything, and `off` is the same as no `persistence_config`.',
    { flag: '--persistence-mode <mode>' },
  ),
  dataDir: optional(
    nullable(path()),
    'Directory of the SQLite database. If mode `sqlite` has none, the node uses a state directory of the current user.',
    { flag: '--persistence-dir <directory>' },
  ),
  sqliteFilename: setting(fileName, 'mpreg.sqlite', 'Database file within `data_dir`.', {
    flag: '--persistence-sqlite-filename <name>',
  }),
  sqliteWal: setting(boolean(), true, 'Use a write-ahead log instead of a rollback journal.'),
  sqliteSynchronous: setting(
    oneOf(['OFF', 'NORMAL', 'FULL', 'EXTRA'], { anyCase: true }),
    'FULL',
    'The `synchronous` mode of SQLite, which decides when it waits for data to reach the disk.',
  ),
  postgresUrl: optional(
    databaseUrl,
    'The PostgreSQL database: `postgres://USER:PASSWORD@HOST:PORT/DATABASE`.',
    { flag: '--persistence-postgres-url <url>' },
  ),
  sqliteForeignKeys: setting(boolean(), true, 'Enforce foreign keys.'),
})

const PLACES = [
  { field: 'dataDir', mode: 'sqlite' },
  { field: 'postgresUrl', mode: 'postgres' },
] as const
const SQLITE_OPTIONS = [
  'sqliteFilename',
  'sqliteWal',
  'sqliteSynchronous',
  'sqliteForeignKeys',
] as const

const fieldsOrUnset: typeof persistenceFields = {
  ...persistenceFields,
  check(raw, place) {
    if (!isObject(raw)) return persistenceFields.check(raw, place)
    // With mode `sqlite`, an empty directory stays an error. The node would otherwise begin a new
    // database in its default directory.
    const mayBeEmpty = ['mode', ...(raw.mode === 'sqlite' ? [] : [keyIn(place, 'dataDir')])]
    const given = Object.entries(raw).filter(
      ([key, value]) => !(mayBeEmpty.includes(key) && isUnset(value)),
    )
    return persistenceFields.check(Object.fromEntries(given), place)
  },
}

/** The persistence configuration. It is null if it chooses neither a storage nor memory. */
export const persistence = refine(nullable(fieldsOrUnset), (config, place) => {
  if (config === null) return null
  const mode = config.mode ?? PLACES.find(({ field }) => config[field] !== null)?.mode
  if (mode === undefined) return withoutStorage(config, place)
  const other = PLACES.find((one) => one.mode !== mode && config[one.field] !== null)
  if (other !== undefined) {
    const chosen =
      config.mode === null ? `${keyIn(place, 'dataDir')} selects "sqlite"` : `the mode is "${mode}"`
    return place
      .setting(other.field)
      .badValue(`selects the storage "${other.mode}", but ${chosen}: remove one of them`)
  }
  if (mode === 'postgres' && config.postgresUrl === null)
    return place
      .setting('postgresUrl')
      .problem(
        'settings_missing_key',
        'is missing: mode "postgres" needs postgres://USER:PASSWORD@HOST:PORT/DATABASE',
      )
  return mode === 'off' ? null : { ...config, mode }
})

function withoutStorage(config: Readonly<Record<string, unknown>>, place: Place): null | undefined {
  const option = SQLITE_OPTIONS.find(
    (key) => config[key] !== persistenceFields.fields?.[key]?.default,
  )
  if (option === undefined) return null
  return place
    .setting(option)
    .badValue(`needs SQLite: set ${keyIn(place, 'dataDir')}, or the mode "sqlite"`)
}

/** Returns the mode that an unchecked `persistence_config` names or implies, if it has one. */
export function chosenMode(config: unknown): unknown {
  const mode = memberAt(config, 'mode')
  if (!isUnset(mode)) return mode
  return PLACES.find(({ field }) =>
    [field, snakeCase(field)].some((key) => !isUnset(memberAt(config, key))),
  )?.mode
}

/**
 * Whether a default must be left out, because it would contradict the storage that the user has
 * chosen.
 * @param path The path of the default, as written in a file.
 * @param config The user's unchecked `persistence_config`.
 */
export function yieldsToStorage([table, key]: readonly string[], config: unknown): boolean {
  const chosen = table === 'persistence_config' ? chosenMode(config) : undefined
  if (chosen === undefined) return false
  return (
    key === 'mode' || PLACES.some(({ field, mode }) => snakeCase(field) === key && mode !== chosen)
  )
}

/** Whether a value may come from a variable that nobody has set. */
function isUnset(raw: unknown): boolean {
  return (raw ?? null) === null || (typeof raw === 'string' && raw.trim() === '')
}
