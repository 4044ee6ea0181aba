/** Our client on one connection, calling spinning-program.ts. */
import { connect } from '../../src/client-node.ts'
import { roleInput, serveRole } from '../role.ts'

export type SpinClient = typeof operations

export interface SpinLoad {
  readonly calls: number
  /** Processor time of each. */
  readonly us: number
}

const IN_FLIGHT = 64

const client = await connect(roleInput<{ readonly url: string }>().url)

const operations = {
  /**
   * Calls a second, until the last answer: answers come in batches, so a fixed time would cut one.
   */
  async throughput({ calls, us }: SpinLoad): Promise<number> {
    const startedMs = performance.now()
    let left = calls
    async function chain(): Promise<void> {
      while (left-- > 0) await client.call('bench.spin', us)
    }
    await Promise.all(Array.from({ length: IN_FLIGHT }, chain))
    return (calls * 1000) / (performance.now() - startedMs)
  },
}

serveRole(operations)
