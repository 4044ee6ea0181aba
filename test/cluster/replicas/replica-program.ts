/**
 * The application that the tests run as a replica. It knows only the database's URL, and reports
 * what it does as lines of JSON. Each replica listens on its own loopback address.
 */
import { writeSync } from 'node:fs'
import { flushCompileCache } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import { createNode } from '../../../src/index.ts'
import type { ReplicaEvent } from './replica-process.ts'

const { CLUSTER, DATABASE_URL, HOST, LOAD } = process.env
const now = () => performance.timeOrigin + performance.now()
const report = (event: Omit<ReplicaEvent, 'atMs' | 'host'>): void =>
  void writeSync(1, `${JSON.stringify({ ...event, atMs: now(), host: HOST })}\n`)

const node = await createNode({ databaseUrl: DATABASE_URL, host: HOST, clusterId: CLUSTER })
node.stopOnSignals()
await node.start()
const { coordination, queues } = node.anywhere
// Neither the visibility timeout nor the back-off may delay the jobs of a dead replica.
const patient = { maxRetries: 100, defaultVisibilityTimeoutSeconds: 600 }
const slow = LOAD === undefined && { retryBackoffSeconds: 600, retryBackoffMaxSeconds: 600 }
await node.declareQueue('work', { ...patient, ...slow })
await node.declareQueue('ticks', patient)
if (LOAD !== undefined)
  await queues.schedule('ticks', 'even', { cron: '*/2 * * * * *', payload: null })

node.consume<{ id: string; ms: number }>(
  'work',
  async ({ payload: { id, ms } }) => {
    report({ what: 'began', id })
    await sleep(ms)
    report({ what: 'finished', id })
    return HOST
  },
  { concurrency: LOAD === undefined ? 1 : 40 },
)
// A process that is killed would not save its compiled code for the next one.
flushCompileCache()
report({ what: 'ready', id: node.url })

if (LOAD !== undefined) {
  node.consume('ticks', ({ attempt, headers }) =>
    report({ what: 'tick', id: String(headers.due_at), number: attempt }),
  )
  void holdLocks()
  void submitJobs(Number(LOAD))
}

async function holdLocks(): Promise<void> {
  for (let turn = 0; ; turn++) {
    const id = `${HOST}/${turn}`
    try {
      report({ what: 'asked', id })
      const lease = await coordination.lock('resource', { leaseSeconds: 3 })
      // The pause between the check and the write is where a freeze makes a holder stale.
      for (let writes = 0; writes < 10 && !lease.signal.aborted; writes++) {
        await sleep(40)
        report({ what: 'wrote', id, number: lease.token })
      }
      await lease.release()
    } catch {
      await sleep(200, undefined, { ref: false })
    }
  }
}

async function submitJobs(perSecond: number): Promise<void> {
  let isSubmitting = true
  process.once('SIGUSR2', () => {
    isSubmitting = false
  })
  for (let count = 0; isSubmitting; count++) {
    const id = `${HOST}/${count}`
    node.submit('work', { id, ms: 200 }).then(
      () => report({ what: 'accepted', id }),
      (error) => report({ what: 'refused', id: `${id}: ${error}` }),
    )
    await sleep(1000 / perSecond, undefined, { ref: false })
  }
}
