/**
 * Takes messages from pg-boss: `fetch` for as many as are handled at a time, and one `complete` for
 * them. Its `work` does the same, but waits half a second where it finds fewer than it asked for.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { PgBoss } from 'pg-boss'
import { consumers, IN_FLIGHT, queueFor } from '../queue-load.ts'
import { roleInput, serveRole } from '../role.ts'

const boss = new PgBoss({
  connectionString: roleInput<{ readonly url: string }>().url,
  supervise: false,
  schedule: false,
})
boss.on('error', (error) => console.error('pg-boss:', error))
await boss.start()
for (const inFlight of IN_FLIGHT) await boss.createQueue(queueFor(inFlight))

/** Of the queue whose turn it is, so that idle ones cost nothing. */
let current = ''

const { begin, finish } = consumers((queue, batchSize) => {
  const handling = { handled: 0, open: 0 }
  async function work(): Promise<void> {
    for (;;) {
      const jobs = current === queue ? await boss.fetch(queue, { batchSize }) : []
      if (jobs.length === 0) {
        await sleep(current === queue ? 1 : 20)
        continue
      }
      await boss.complete(
        queue,
        jobs.map(({ id }) => id),
      )
      handling.handled += jobs.length
    }
  }
  void work()
  return handling
})

serveRole({
  begin(input: Parameters<typeof begin>[0]) {
    current = queueFor(input.inFlight)
    return begin(input)
  },
  async finish(input: Parameters<typeof finish>[0]) {
    await finish(input)
    current = ''
  },
})
