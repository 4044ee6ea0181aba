import { DBOS } from '@dbos-inc/dbos-sdk'

/** Without a Conductor key and with OTLP off, DBOS connects only to this database. */
export async function launchDbos(
  databaseUrl: string,
  more: { readonly listenQueues?: string[] } = {},
): Promise<void> {
  DBOS.setConfig({
    name: 'bench',
    systemDatabaseUrl: databaseUrl,
    systemDatabasePoolSize: 10,
    enableOTLP: false,
    tracingEnabled: false,
    logLevel: 'error',
    ...more,
  })
  await DBOS.launch()
}
