import { DBOS } from '@dbos-inc/dbos-sdk'
import { roleInput } from './role.ts'

/** Without a Conductor key and with OTLP off, DBOS connects only to the role's database. */
export async function launchDbos(): Promise<void> {
  DBOS.setConfig({
    name: 'bench',
    systemDatabaseUrl: roleInput<{ databaseUrl: string }>().databaseUrl,
    systemDatabasePoolSize: 10,
    enableOTLP: false,
    tracingEnabled: false,
    logLevel: 'error',
  })
  await DBOS.launch()
}
