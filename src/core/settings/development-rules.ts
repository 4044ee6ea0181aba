/** Derives the settings that `development` stands for. */
import { DEVELOPMENT_FOLDER, isLoopbackHost } from '../base/index.ts'
import { keyIn, type Place } from './report.ts'
import { type Settings, settingFields } from './schema.ts'

/**
 * Local processes need no token in development, so no other machine may be able to connect.
 * @param isStorageGiven Whether the settings name a storage, or turn it off.
 */
export function withDevelopment(
  settings: Settings,
  isStorageGiven: boolean,
  areQueuesOff: boolean,
  place: Place,
): Settings {
  if (!settings.development) return settings
  const { databaseUrl, dnsListenHost, host, listen, monitoringHost } = settings
  const hosts = {
    host: [host],
    monitoringHost: [monitoringHost ?? '127.0.0.1'],
    dnsListenHost: [dnsListenHost ?? '127.0.0.1'],
    listen: listen.map((url) => URL.parse(url)?.hostname ?? ''),
  }
  for (const [key, names] of Object.entries(hosts))
    if (!names.every(isLoopbackHost))
      place
        .setting(key)
        .badValue(`must be a loopback address while ${keyIn(place, 'development')} is on`)
  const sqlite = { mode: 'sqlite', [keyIn(place, 'dataDir')]: DEVELOPMENT_FOLDER }
  const persistenceConfig =
    isStorageGiven || databaseUrl !== null
      ? settings.persistenceConfig
      : settingFields.persistenceConfig.kind.check(sqlite, place.setting('development'))
  return {
    ...settings,
    enableDefaultQueue: !areQueuesOff,
    mgmtEnabled: true,
    persistenceConfig: persistenceConfig ?? null,
  }
}
