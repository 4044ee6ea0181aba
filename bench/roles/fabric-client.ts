/**
 * An MPREG client connected to one node of a fabric. It calls a function that may run on another
 * node.
 */
import { connect } from '../../src/client-node.ts'
import { promiseLoad } from '../load.ts'
import { roleInput, serveRole } from '../role.ts'

export interface CallClientInput {
  readonly url: string
  readonly payload: string
  readonly fun: string
}

const { fun, payload, url } = roleInput<CallClientInput>()
const client = await connect(url)
const PATIENCE_MS = 30_000
const started = performance.now()
// Retry, because the announcement of the function may not have reached the node yet.
for (;;) {
  try {
    await client.call(fun, payload)
    break
  } catch (error) {
    if (performance.now() - started > PATIENCE_MS) throw error
    await new Promise((resolve) => setTimeout(resolve, 50))
  }
}
serveRole(promiseLoad(() => client.call(fun, payload)))
