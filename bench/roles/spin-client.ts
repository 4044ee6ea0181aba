/** An MPREG client that calls spinning-program.ts over one connection. */
import { connect } from '../../src/client-node.ts'
import { roleInput, serveRole } from '../role.ts'

export type SpinClient = typeof operations

export interface SpinLoad {
  readonly calls: number
  /** The processor time of each call, in microseconds. */
  readonly us: number
}

const IN_FLIGHT = 64

const client = await connect(roleInput<{ readonly url: string }>().url)

const operations = {
  /**
   * Returns the calls per second, timed until the last reply. Replies arrive in batches, so a fixed
   * duration would end in the middle of a batch.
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
