/** Our client on one connection, calling spinning-program.ts. */
import { connect } from '../../src/client-node.ts'
import type { ThroughputInput } from '../load.ts'
import { roleInput, serveRole } from '../role.ts'

export type SpinClient = typeof operations

const client = await connect(roleInput<{ readonly url: string }>().url)

const operations = {
  /** Until the last answer: they come in batches, so a fixed window would cut one. */
  async calls({ inFlight, seconds }: ThroughputInput) {
    const startedMs = performance.now()
    let count = 0
    async function chain(): Promise<void> {
      for (; performance.now() - startedMs < seconds * 1000; count++)
        await client.call('bench.spin')
    }
    await Promise.all(Array.from({ length: inFlight }, chain))
    return { count, seconds: (performance.now() - startedMs) / 1000 }
  },
}

serveRole(operations)
