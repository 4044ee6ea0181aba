/**
 * Consumes messages from pg-boss. It calls `fetch` for as many messages as are handled
 * concurrently, and then `complete` once for all of them. The `work` method of pg-boss does the
 * same, but waits half a second whenever it finds fewer messages than it asked for.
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

/** The queue being measured. Only this queue is polled, so that idle queues cost nothing. */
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
