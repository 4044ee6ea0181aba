/**
 * Measures what a change costs per call, publication and queue message. The processor time of this
 * checkout is compared with that of the last release, or of the checkout given by `--beside DIR`.
 *
 * The time of nodes and clients is added up, because a change may move work from one to the other.
 * The nodes of both checkouts have the same settings. The other checkout only needs its sources
 * and the roles `node-client`, `node-subscribers` and `fabric-client`.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { pathToFileURL } from 'node:url'
import { root } from '../scripts/bootstrap.mjs'
import { checkOutRelease, LAST_RELEASE } from '../test/releases/releases.ts'
import type { FanOutOperations } from './fan-out.ts'
import type { LoadOperations } from './load.ts'
import type { BenchOptions } from './options.ts'
import { type Contender, measureFreshPairs } from './pairs.ts'
import { PAYLOAD } from './payload.ts'
import { processorUs } from './processor-time.ts'
import { startQueueNode, startSqliteNode } from './queue-systems.ts'
import { Report } from './report.ts'
import { type Operations, pin, type Role, startRole } from './role.ts'
import type { CallClientInput } from './roles/fabric-client.ts'
import type { FabricNodeInput, FabricNodes } from './roles/fabric-node.ts'
import type { HttpApi } from './roles/http-api.ts'
import type { NodeServer, NodeServerInput } from './roles/node-server.ts'
import type { SubscribersInput } from './roles/node-subscribers.ts'

const SUBSCRIBERS = 10
const WARM_UP_SECONDS = 0.5

export async function benchVersions({
  beside,
  only = '',
  runs,
  seconds,
}: BenchOptions): Promise<void> {
  const report = new Report('versions')
  const other = beside === undefined ? lastRelease() : path.resolve(beside)
  for (const [what, start] of [
    ['call', startCalls],
    ['call_over_a_hop', startHop],
    ['fetch', startFetches],
    ['publication', startPublications],
    ['queue_message', startQueue],
    ['durable_queue_message', startDurableQueue],
    ['durable_with_id', startDurableQueueWithIds],
  ] as const) {
    if (!what.includes(only)) continue
    console.error(`Measuring ${what}, which can take several minutes.`)
    const outcome = await measureFreshPairs(
      runs,
      () => start(root, seconds),
      () => start(other, seconds),
    )
    report.pair(`${what}_vs_other`, 'us', [`${what}_here`, `${what}_other`], outcome, '<= 1.10')
  }
  report.print()
}

/** Returns a checkout of the last release, which is removed when the process ends. */
function lastRelease(): string {
  const folder = mkdtempSync(path.join(tmpdir(), 'mpreg-release-'))
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }))
  checkOutRelease(LAST_RELEASE, folder)
  console.error(`The other checkout is release ${LAST_RELEASE}.`)
  return folder
}

async function startCalls(checkout: string, seconds: number): Promise<Contender> {
  const node = await startNode(checkout)
  const { ws: url } = await node.ask('endpoints', undefined)
  const client = await startRole<LoadOperations>(role(checkout, 'node-client'), {
    url,
    payload: PAYLOAD,
  })
  return contender([node, client], seconds, (length) =>
    client.ask('throughput', { seconds: length, inFlight: 64 }),
  )
}

/** Measures calls to a function that runs on a neighbour of the client's node. */
async function startHop(checkout: string, seconds: number): Promise<Contender> {
  const startNode = (peers: readonly string[], functions: readonly string[]) =>
    startRole<FabricNodes>(role(root, 'fabric-node'), {
      checkout,
      peers,
      functions,
    } satisfies FabricNodeInput)
  const far = await startNode([], ['bench.far'])
  const near = await startNode([await far.ask('url', undefined)], [])
  const input: CallClientInput = {
    url: await near.ask('url', undefined),
    payload: PAYLOAD,
    fun: 'bench.far',
  }
  const client = await startRole<LoadOperations>(role(checkout, 'fabric-client'), input)
  return contender([near, far, client], seconds, (length) =>
    client.ask('throughput', { seconds: length, inFlight: 64 }),
  )
}

/** Measures a function that fetches from a server on loopback. The server's time is not counted. */
async function startFetches(checkout: string, seconds: number): Promise<Contender> {
  const api = await startRole<HttpApi>(role(root, 'http-api'), null)
  pin(api, 1)
  const url = await api.ask('url', undefined)
  const node = await startRole<LoadOperations>(role(root, 'fetching-node'), { checkout, url })
  const measured = contender([node], seconds, (length) =>
    node.ask('throughput', { seconds: length, inFlight: 64 }),
  )
  return { ...measured, stop: () => node.stop().then(() => api.stop()) }
}

async function startPublications(checkout: string, seconds: number): Promise<Contender> {
  const node = await startNode(checkout)
  const { ws: url } = await node.ask('endpoints', undefined)
  const input: SubscribersInput = { url, payload: PAYLOAD, subscribers: SUBSCRIBERS }
  const clients = await startRole<FanOutOperations>(role(checkout, 'node-subscribers'), input)
  return contender(
    [node, clients],
    seconds,
    async (length) =>
      (await clients.ask('deliveries', { seconds: length, inFlight: 64 })) / SUBSCRIBERS,
  )
}

/** Measures an in-memory queue, in which each message is sent, received and acknowledged. */
async function startQueue(checkout: string, seconds: number): Promise<Contender> {
  const { clients, node, through } = await startQueueNode(null, { checkout })
  return contender([node, ...clients], seconds, (length) =>
    through({ seconds: length, inFlight: 64, bytes: 100 }),
  )
}

/** Like `startQueue`, but the queue is stored in SQLite with `synchronous` set to `NORMAL`. */
async function startDurableQueue(
  checkout: string,
  seconds: number,
  withIds = false,
): Promise<Contender> {
  const { clients, node, stop, through } = await startSqliteNode('NORMAL', { checkout })
  const measured = contender([node, ...clients], seconds, (length) =>
    through({ seconds: length, inFlight: 64, bytes: 100, withIds }),
  )
  return { ...measured, stop }
}

function startDurableQueueWithIds(checkout: string, seconds: number): Promise<Contender> {
  return startDurableQueue(checkout, seconds, true)
}

type Process = Pick<Role<Operations>, 'pid' | 'stop'>

/**
 * @param processes The node that receives the requests, followed by the other processes.
 * @param perform Runs the load for the given number of seconds, and returns the operations per
 *   second.
 */
export function contender(
  processes: readonly Process[],
  seconds: number,
  perform: (seconds: number) => Promise<number>,
): Contender {
  for (const [index, each] of processes.entries()) pin(each, Math.min(index, 1))
  const spentUs = () => processes.reduce((sum, { pid }) => sum + processorUs(pid), 0)
  return {
    warmUp: () => perform(WARM_UP_SECONDS),
    async measure() {
      const [beforeMs, beforeUs] = [performance.now(), spentUs()]
      const rate = await perform(seconds)
      return (spentUs() - beforeUs) / ((rate * (performance.now() - beforeMs)) / 1000)
    },
    async stop() {
      for (const each of processes.toReversed()) await each.stop()
    },
  }
}

function startNode(checkout: string): Promise<Role<NodeServer>> {
  return startRole<NodeServer>(role(root, 'node-server'), {
    checkout,
  } satisfies NodeServerInput)
}

function role(checkout: string, name: string): URL {
  return pathToFileURL(path.join(checkout, 'bench', 'roles', `${name}.ts`))
}
