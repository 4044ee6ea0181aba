/**
 * Compares pub/sub with a raw broadcaster and with NATS. There is one publisher, and each
 * subscriber has its own connection and subscribes to the same wildcard pattern.
 */
import type { FanOutOperations } from './fan-out.ts'
import { startNatsBroker } from './nats.ts'
import type { BenchOptions } from './options.ts'
import { measurePairs, type PairOutcome } from './pairs.ts'
import { PAYLOAD } from './payload.ts'
import { startRecordingProxy } from './recording-proxy.ts'
import { Report } from './report.ts'
import { type Role, startRole } from './role.ts'
import type { FabricNodeInput, FabricNodes } from './roles/fabric-node.ts'
import type { NodeServer } from './roles/node-server.ts'
import type { SubscribersInput } from './roles/node-subscribers.ts'
import type { WindowInput } from './roles/node-window.ts'
import type { RawServerInput, RawWsServer } from './roles/raw-ws-server.ts'
import type { RawSubscribersInput } from './roles/raw-ws-subscribers.ts'

const SUBSCRIBERS = 10
const UNACKNOWLEDGED = 16
const UNDELIVERED = 64
const BESIDE_NATS = [
  ...[1, 10, 100].map((subscribers) => ({
    name: `pubsub${subscribers}`,
    subscribers,
    inFlight: UNDELIVERED,
  })),
  { name: 'single', subscribers: 1, inFlight: 1 },
]
const WARM_UP_SECONDS = 2

export async function benchPubsub(options: BenchOptions): Promise<void> {
  const report = new Report('pubsub')
  const server = await startRole<NodeServer>(role('node-server'))
  const { ws } = await server.ask('endpoints', undefined)
  await besideRaw(report, ws, options)
  await besideNats(report, ws, options)
  await server.stop()
  await overALink(report, options)
  report.print()
}

async function besideRaw(report: Report, ws: string, options: BenchOptions): Promise<void> {
  const name = 'pubsub10_vs_raw_ws'
  if (!name.includes(options.only ?? '')) return
  const frames = await recordFrames(ws)
  report.note(
    `publish frame ${frames.publication.length} bytes, notification ${frames.notification.length} bytes, acknowledgement ${frames.answer.length} bytes`,
  )
  const input: SubscribersInput = { url: ws, payload: PAYLOAD, subscribers: SUBSCRIBERS }
  const ours = await startRole<FanOutOperations>(role('node-subscribers'), input)

  const { answer, notification, publication } = frames
  const rawServer = await startRole<RawWsServer>(role('raw-ws-server'), {
    answer,
    notification,
  } satisfies RawServerInput)
  const rawInput: RawSubscribersInput = {
    url: await rawServer.ask('url', undefined),
    publication,
    subscribers: SUBSCRIBERS,
  }
  const raw = await startRole<FanOutOperations>(role('raw-ws-subscribers'), rawInput)

  const outcome = await compare(ours, raw, UNACKNOWLEDGED, options)
  report.pair(name, 'deliveries/s', ['pubsub10_mpreg', 'pubsub10_raw_ws'], outcome, '>= 1.8')
  await rawServer.stop()
}

async function besideNats(report: Report, ws: string, options: BenchOptions): Promise<void> {
  const broker = await startNatsBroker()
  if (broker === undefined) {
    report.note('nats: skipped: no nats-server')
    return
  }
  for (const { inFlight, name, subscribers } of BESIDE_NATS) {
    if (!`${name}_vs_nats`.includes(options.only ?? '')) continue
    const input: SubscribersInput = { url: ws, payload: PAYLOAD, subscribers }
    const ours = await startRole<FanOutOperations>(role('node-window'), input)
    const nats = await startRole<FanOutOperations>(role('nats-window'), {
      ...input,
      url: broker.url,
    })
    const outcome = await compare(ours, nats, inFlight, options)
    const names = [`${name}_mpreg_beside_nats`, `${name}_nats`] as const
    report.pair(`${name}_vs_nats`, 'deliveries/s', names, outcome, '>= 1.5')
  }
  await broker.stop()
}

/**
 * Compares a subscriber connected to a neighbour of the publisher's node with a subscriber on a
 * standalone node.
 */
async function overALink(report: Report, options: BenchOptions): Promise<void> {
  const name = 'link_vs_local'
  if (!name.includes(options.only ?? '')) return
  const nodes: Role<FabricNodes>[] = []
  async function startNode(peers: readonly string[]): Promise<string> {
    const input: FabricNodeInput = { peers, functions: [] }
    const node = await startRole<FabricNodes>(role('fabric-node'), input)
    nodes.push(node)
    return node.ask('url', undefined)
  }
  function startClients(url: string, subscriberUrl: string): Promise<Role<FanOutOperations>> {
    const input: WindowInput = { url, subscriberUrl, payload: PAYLOAD, subscribers: 1 }
    return startRole(role('node-window'), input)
  }
  const near = await startNode([])
  const far = await startNode([near])
  const alone = await startNode([])
  const local = await startClients(alone, alone)
  const outcome = await compare(await startClients(near, far), local, UNDELIVERED, options)
  report.pair(name, 'deliveries/s', ['link', 'local'], outcome, '')
  await Promise.all(nodes.map((node) => node.stop()))
}

/** Warms up, measures and stops the clients of both sides. */
async function compare(
  ours: Role<FanOutOperations>,
  theirs: Role<FanOutOperations>,
  inFlight: number,
  { runs, seconds }: BenchOptions,
): Promise<PairOutcome> {
  for (const client of [ours, theirs])
    await client.ask('deliveries', { seconds: WARM_UP_SECONDS, inFlight })
  const outcome = await measurePairs(
    runs,
    () => ours.ask('deliveries', { seconds, inFlight }),
    () => theirs.ask('deliveries', { seconds, inFlight }),
  )
  await Promise.all([ours.stop(), theirs.stop()])
  return outcome
}

function role(name: string): URL {
  return new URL(`./roles/${name}.ts`, import.meta.url)
}

interface Frames {
  readonly publication: string
  readonly notification: string
  readonly answer: string
}

/**
 * Sends publications to one subscriber through the recording proxy, and returns the frames for the
 * raw contender to replay.
 */
async function recordFrames(nodeUrl: string): Promise<Frames> {
  const proxy = await startRecordingProxy(nodeUrl)
  const input: SubscribersInput = { url: proxy.url, payload: PAYLOAD, subscribers: 1 }
  const client = await startRole<FanOutOperations>(role('node-subscribers'), input)
  await client.ask('deliveries', { seconds: 0.01, inFlight: 1 })
  await client.stop()
  await proxy.close()
  return {
    publication: last(proxy.fromClients, 'pubsub-publish'),
    notification: last(proxy.fromServer, 'pubsub-notification'),
    answer: last(proxy.fromServer, 'pubsub-ack'),
  }
}

function last(frames: readonly string[], frameRole: string): string {
  const frame = frames.findLast((text) => text.startsWith(`{"role":"${frameRole}"`))
  if (frame === undefined) throw new Error(`the recorder saw no ${frameRole} frame`)
  return frame
}
