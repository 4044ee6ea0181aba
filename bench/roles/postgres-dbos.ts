/** Jobs as workflows without steps in a queue of DBOS, which has no bulk enqueue. */
import { DBOS } from '@dbos-inc/dbos-sdk'
import { launchDbos } from '../dbos.ts'
import { INPUT, QUEUE, RESULT, serveLibrary } from '../postgres-role.ts'

/** Its default is one second, which would leave the consumer idle for most of a run. */
const POLL_MS = 10

const { inFlight, side, url } = INPUT
/** A job counts before its result is stored, which slightly favours DBOS. */
const handling = { handled: 0, open: 0 }
const job = DBOS.registerWorkflow(
  async (_message: object) => {
    handling.handled++
    return RESULT
  },
  { name: 'job' },
)
await launchDbos(url, side === 'producer' ? { listenQueues: [] } : {})
await DBOS.registerQueue(QUEUE, { workerConcurrency: inFlight, minPollingIntervalMs: POLL_MS })

await serveLibrary({
  produce: async () => (message) => DBOS.startWorkflow(job, { queueName: QUEUE })(message),
  consume: () => handling,
})
