/** An MPREG client that reads and writes shared settings. */
import { promiseLoad } from '../load.ts'
import { roleInput, serveRole } from '../role.ts'

export interface CoordinationLoad {
  readonly operation: 'write' | 'read'
  readonly inFlight: number
  readonly seconds: number
  readonly keys: number
  /** The size of one value. */
  readonly bytes: number
}

const { checkout, url } = roleInput<{ readonly checkout: string; readonly url: string }>()
const { connect } = (await import(
  `${checkout}/src/client-node.ts`
)) as typeof import('../../src/client-node.ts')
const { coordination } = await connect(url)

const operations = {
  rate({ bytes, inFlight, keys, operation, seconds }: CoordinationLoad): Promise<number> {
    const value = 'x'.repeat(bytes)
    let next = 0
    const key = () => `bench/${next++ % keys}`
    const call =
      operation === 'write' ? () => coordination.set(key(), value) : () => coordination.get(key())
    return promiseLoad(call).throughput({ seconds, inFlight })
  },
}
export type CoordinationClient = typeof operations
serveRole(operations)
