/**
 * Starts and runs workflows with DBOS in one process. It calls a workflow directly, which is DBOS's
 * fastest way, because no queue is involved.
 */
import { DBOS } from '@dbos-inc/dbos-sdk'
import { launchDbos } from '../dbos.ts'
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
await launchDbos(roleInput<{ databaseUrl: string }>().databaseUrl)
serveRole(workflowLoad(steps))
