/** Derives the settings that `database_url` stands for. */
import { keyIn, type Place } from './report.ts'
import { type Settings, settingFields } from './schema.ts'

/**
 * The database takes the place of any other storage, so that a program can name SQLite for a laptop
 * and still run as a replica wherever the URL is set.
 */
export function withDatabase(settings: Settings, place: Place): Settings {
  const { coordinationMembers, databaseUrl, persistenceConfig: given } = settings
  if (databaseUrl === null) return settings
  const key = keyIn(place, 'databaseUrl')
  if (given?.mode === 'postgres' && given.postgresUrl !== databaseUrl)
    place.setting('persistenceConfig').badValue(`names another database than ${key}: remove it`)
  if (coordinationMembers.length > 0)
    place
      .setting('coordinationMembers')
      .badValue(`cannot be given together with ${key}, which keeps locks in the database`)
  const persistenceConfig = settingFields.persistenceConfig.kind.check(
    { mode: 'postgres', [keyIn(place, 'postgresUrl')]: databaseUrl },
    place.setting('databaseUrl'),
  )
  return { ...settings, enableDefaultQueue: true, persistenceConfig: persistenceConfig ?? null }
}
