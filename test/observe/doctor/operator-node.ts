/**
 * Runs one node in its own process, as an operator would. It is configured by a file, reloads its
 * routing settings on SIGHUP, and leaves gracefully on SIGTERM. It registers the functions that the
 * faults need, which tests call from the command line.
 *
 *     operator-node.ts SETTINGS_FILE OFFER_JSON
 */
import { readFileSync } from 'node:fs'
import { flushCompileCache } from 'node:module'
import { setImmediate } from 'node:timers/promises'
import { createOperatedNode } from '../../../src/node/app/index.ts'

/** The registration options of the node's own function, `at.<cluster>`. */
export interface Offer {
  readonly version: string
  readonly resources: readonly string[]
}

/** The message sent to the parent process once the node is listening. */
export interface OperatorNodeReady {
  readonly url: string
  readonly monitoringUrl: string
}

const MESSAGE = 'x'.repeat(1_000_000)

const [file, offered] = process.argv.slice(2) as [string, string]
const node = await createOperatedNode({ file })
const { clusterId, name } = node.settings
node.register(`at.${clusterId}`, () => clusterId, JSON.parse(offered) as Offer)
node.register(`block.${name}`, (ms: number) => {
  // Block the event loop like a synchronous function, so that nothing else runs in this process.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
  return ms
})
// Publishes one message per turn of the event loop. Each message takes 10 to 20 ms, half for JSON
// encoding and half for the socket. Sending them all at once would block the event loop, for
// seconds on a busy machine, and a call that waited for them would raise the latency of its
// cluster. The doctor would report both as separate faults.
async function flood(topic: string, megabytes: number): Promise<void> {
  for (let sent = 0; sent < megabytes; sent++) {
    node.publish(topic, MESSAGE)
    await setImmediate()
  }
}
node.register(`flood.${name}`, (topic: string, megabytes: number) => {
  void flood(topic, megabytes)
})
await node.start()
// Flush now. A process that is killed would otherwise write nothing to the compile cache, and the
// next one would start just as slowly.
flushCompileCache()
const stop = () =>
  void node.stop().then(() => {
    if (process.connected) process.disconnect?.()
  })
process.once('SIGTERM', stop)
process.once('disconnect', stop)
process.on('SIGHUP', () => node.reloadRouting(readFileSync(file, 'utf8'), 'json', file))
process.send?.({
  url: node.url,
  monitoringUrl: node.monitoringUrl ?? '',
} satisfies OperatorNodeReady)
