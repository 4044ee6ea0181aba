/**
 * Starts and runs workflows with DBOS in one process. It calls a workflow directly, which is DBOS's
 * fastest way, because no queue is involved. Without a Conductor key and with OTLP off, DBOS
 * connects only to the database.
 */
import { DBOS } from '@dbos-inc/dbos-sdk'
import { roleInput, serveRole } from '../role.ts'
import { STEP_RESULT, workflowLoad } from '../workflow-load.ts'

const steps = DBOS.registerWorkflow(
  async (count: number) => {
    for (let step = 0; step < count; step++)
      await DBOS.runStep(async () => STEP_RESULT, { name: `step-${step}` })
    return count
  },
  { name: 'steps' },
)
DBOS.setConfig({
  name: 'bench',
  systemDatabaseUrl: roleInput<{ databaseUrl: string }>().databaseUrl,
  systemDatabasePoolSize: 10,
  enableOTLP: false,
  tracingEnabled: false,
  logLevel: 'error',
})
await DBOS.launch()
serveRole(workflowLoad(steps))
