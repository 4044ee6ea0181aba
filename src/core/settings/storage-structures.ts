/** The settings that say where a node stores its state. */
import { PostgresUrlError, parsePostgresUrl } from '../base/index.ts'
import {
  boolean,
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
import { quote } from './report.ts'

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
  check: (raw, place) =>
    raw === null || (typeof raw === 'string' && raw.trim() === '')
      ? null
      : postgresUrl.check(raw, place),
}

/**
 * Only a bare file name is accepted, so that the file stays inside the node's own data directory.
 */
const fileName = refine(text(), (value, place) => {
  if (!/[/\\]/.test(value) && !/^\.+$/.test(value)) return value
  return place.badValue(`expected the name of a file, without a directory, got ${quote(value)}`)
})

const persistenceFields = object({
  mode: setting(
    oneOf(['memory', 'sqlite', 'postgres', 'off']),
    'memory',
    'Where state is kept; `off` is the same as no `persistence_config`.',
    { flag: '--persistence-mode <mode>', flagDefault: 'off' },
  ),
  dataDir: optional(
    nullable(path()),
    'Directory of the database. With null, the node uses a state directory of the current user.',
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
    nullable(postgresUrl),
    'Database of mode `postgres`: `postgres://USER:PASSWORD@HOST:PORT/DATABASE`.',
    { flag: '--persistence-postgres-url <url>' },
  ),
  sqliteForeignKeys: setting(boolean(), true, 'Enforce foreign keys.'),
})

/** The persistence configuration. Null means that state is not persisted. */
export const persistence = refine(nullable(persistenceFields), (config, place) => {
  if (config === null) return null
  if (config.mode !== 'sqlite' && config.dataDir !== null)
    place.setting('dataDir').warn('has no effect: only mode "sqlite" keeps state in a directory')
  if (config.mode === 'off') return null
  const url = place.setting('postgresUrl')
  if (config.mode === 'postgres' && config.postgresUrl === null) {
    return url.problem(
      'settings_missing_key',
      'is missing: mode "postgres" needs postgres://USER:PASSWORD@HOST:PORT/DATABASE',
    )
  }
  if (config.mode !== 'postgres' && config.postgresUrl !== null)
    url.warn('has no effect: it is for mode "postgres"')
  return config
})
