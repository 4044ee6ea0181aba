/**
 * The entry point `mpreg/lite`: a browser client that only connects, calls and subscribes, and one
 * that also follows jobs and runs. Both are a fraction of the size of `mpreg/client`, which has the
 * same methods and throws the same errors.
 */
import { dialNativeWebSocket } from './core/transport/browser.ts'
import { type LiteClient, LiteNodeClient, type LiteOptions } from './node/client/lite-client.ts'

export { RpcError } from './core/wire/browser.ts'
export type { LiteClient, LiteOptions } from './node/client/lite-client.ts'
export { connectWithJobs, type LiteJobClient } from './node/client/lite-job-client.ts'

/**
 * Connects to a node. The client takes its types from an API type, as in `connect<Shop>(url)`.
 * @throws {TransportError} If the first connection attempt fails.
 */
export async function connect<A = unknown>(
  target: string | LiteOptions,
  more?: Omit<LiteOptions, 'url'>,
): Promise<LiteClient<A>> {
  const options = { ...more, ...(typeof target === 'string' ? { url: target } : target) }
  const client = new LiteNodeClient(dialNativeWebSocket, options)
  await client.opened
  return client as unknown as LiteClient<A>
}
