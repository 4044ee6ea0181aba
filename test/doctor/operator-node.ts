/**
 * One node in a process of its own, as an operator runs one: configured by a file, taking up its
 * routing settings anew on SIGHUP, saying goodbye on SIGTERM. Its functions are those that the
 * faults need; who calls them is the command line.
 *
 *     operator-node.ts SETTINGS_FILE OFFER_JSON
 */
import { readFileSync } from 'node:fs'
import { flushCompileCache } from 'node:module'
import { setImmediate } from 'node:timers/promises'
import { createOperatedNode } from '../../src/node/index.ts'

/** What its own function, `at.<cluster>`, is registered with. */
export interface Offer {
  readonly version: string
  readonly resources: readonly string[]
}

/** Told to the parent once the node listens. */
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
  // Waits as a synchronous function does: nothing else happens in this process meanwhile.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
  return ms
})
// Each message costs 10 to 20 ms, half for its JSON text and half for the socket. All at once would
// hold up the event loop, on a busy machine for seconds, and a call that waited for them would
// raise the latency of its cluster: both are faults of their own.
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
// A process that is killed leaves nothing in the compile cache otherwise, and the next one starts
// as slowly.
flushCompileCache()
const stop = () =>
  void node.stop().then(() => {
    if (process.connected) process.disconnect()
  })
process.once('SIGTERM', stop)
process.once('disconnect', stop)
process.on('SIGHUP', () => node.reloadRouting(readFileSync(file, 'utf8'), 'json', file))
process.send?.({
  url: node.url,
  monitoringUrl: node.monitoringUrl ?? '',
} satisfies OperatorNodeReady)
