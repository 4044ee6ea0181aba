/** Derives the settings that `database_url` stands for. */
import { keyIn, type Place } from './report.ts'
import { type Settings, settingFields } from './schema.ts'

const UNNAMED = [settingFields.name.default, settingFields.name.flagDefault]

/**
 * The database takes the place of any other storage, so that a program can name SQLite for a laptop
 * and still run as a replica wherever the URL is set.
 */
export function withDatabase(settings: Settings, keepsHost: boolean, place: Place): Settings {
  const { coordinationMembers, databaseUrl, persistenceConfig: given } = settings
  if (databaseUrl === null) return settings
  const key = keyIn(place, 'databaseUrl')
  if (given?.mode === 'postgres' && given.postgresUrl !== databaseUrl)
    place.setting('persistenceConfig').badValue(`names another database than ${key}: remove it`)
  if (coordinationMembers.length > 0)
    place
      .setting('coordinationMembers')
      .badValue(`cannot be given together with ${key}, which keeps locks in the database`)
  if (hasLastingName(settings) && UNNAMED.includes(settings.name))
    place
      .setting('name')
      .badValue(`is needed with ${key}, because a ledger or a Raft log is stored under it`)
  const persistenceConfig = settingFields.persistenceConfig.kind.check(
    { mode: 'postgres', [keyIn(place, 'postgresUrl')]: databaseUrl },
    place.setting('databaseUrl'),
  )
  return {
    ...settings,
    host: keepsHost ? settings.host : '0.0.0.0',
    enableDefaultQueue: true,
    persistenceConfig: persistenceConfig ?? null,
  }
}

/**
 * Whether a node finds its state again under its name. A replica does not, unless it has a ledger
 * or a Raft log, which only one node may continue.
 */
export function hasLastingName({
  databaseUrl,
  enableLedger,
  raftMembers,
}: Pick<Settings, 'databaseUrl' | 'enableLedger' | 'raftMembers'>): boolean {
  return databaseUrl === null || enableLedger || raftMembers.length > 0
}
