/**
 * Benchmarks calls of one function with a payload of 100 bytes, both with 64 calls in flight and
 * sequentially.
 */
import { freePorts } from '../src/tools/testing/free-ports.ts'
import type { LoadOperations } from './load.ts'
import type { MoleculerInput } from './moleculer.ts'
import { startNatsBroker } from './nats.ts'
import { UNMONITORED } from './node.ts'
import type { BenchOptions } from './options.ts'
import { measurePairs } from './pairs.ts'
import { PAYLOAD } from './payload.ts'
import { startRecordingProxy } from './recording-proxy.ts'
import { Report } from './report.ts'
import { type Role, startRole } from './role.ts'
import type { NodeServer } from './roles/node-server.ts'
import type { RawTcpServer } from './roles/raw-tcp-server.ts'
import type { RawClientInput } from './roles/raw-ws-client.ts'
import type { RawServerInput, RawWsServer } from './roles/raw-ws-server.ts'

const IN_FLIGHT = 64
/** How long the load runs before the first measured run. */
const WARM_UP_SECONDS = 2

/** A client together with its server. */
interface Contender {
  readonly name: string
  readonly client: Role<LoadOperations>
  stop(): Promise<void>
}

export async function benchRpc({
  monitoringCost,
  only = '',
  runs,
  seconds,
}: BenchOptions): Promise<void> {
  const report = new Report('rpc')
  const server = await startRole<NodeServer>(role('node-server'))
  const unmonitoredServer = monitoringCost
    ? await startRole<NodeServer>(role('node-server'), UNMONITORED)
    : undefined
  const frames = await recordFrames((await server.ask('endpoints', undefined)).ws)
  report.note(
    `request frame ${frames.request.length} bytes, response frame ${frames.answer.length} bytes, payload ${PAYLOAD.length} bytes`,
  )
  const rawWs = () => startRaw('raw-ws', frames)
  const comparisons = [
    ['rpc_ws_vs_raw_ws', '>= 0.9', 'ws', rawWs],
    ['rpc_seq_p50_vs_raw_ws', '<= 1.12', 'ws', rawWs],
    ['rpc_tcp_vs_raw_tcp', '>= 0.7', 'tcp', () => startRaw('raw-tcp', frames)],
    ['rpc_ws_vs_moleculer', '>= 1.5', 'ws', startMoleculer],
    ['rpc_ws_vs_nats', '', 'ws', startNats],
  ] as const
  for (const [ratio, target, transport, startTheirs] of comparisons) {
    if (!ratio.includes(only)) continue
    const theirs = await startTheirs()
    if (theirs === undefined) {
      report.note(`${ratio}: skipped: no nats-server`)
      continue
    }
    const ours = await startClient(server, transport)
    const unmonitored = unmonitoredServer && (await startClient(unmonitoredServer, transport))
    const isSequential = ratio.includes('_seq_')
    const measure = (client: Role<LoadOperations>, length: number) =>
      isSequential
        ? client.ask('latency', { seconds: length })
        : client.ask('throughput', { seconds: length, inFlight: IN_FLIGHT })
    for (const client of [ours, theirs.client, unmonitored])
      if (client !== undefined) await measure(client, WARM_UP_SECONDS)
    const outcome = await measurePairs(
      runs,
      () => measure(ours, seconds),
      () => measure(theirs.client, seconds),
      unmonitored && (() => measure(unmonitored, seconds)),
    )
    const name = `${isSequential ? 'seq_p50_' : ''}${theirs.name}`
    const unit = isSequential ? 'us' : 'calls/s'
    report.pair(ratio, unit, [`mpreg_beside_${name}`, name], outcome, target)
    await Promise.all([ours.stop(), theirs.stop(), unmonitored?.stop()])
  }
  await server.stop()
  await unmonitoredServer?.stop()
  report.print()
}

async function startClient(
  server: Role<NodeServer>,
  transport: 'ws' | 'tcp',
): Promise<Role<LoadOperations>> {
  const url = (await server.ask('endpoints', undefined))[transport]
  return startRole<LoadOperations>(role('node-client'), { url, payload: PAYLOAD })
}

function role(name: string): URL {
  return new URL(`./roles/${name}.ts`, import.meta.url)
}

/**
 * Sends a real call through the recording proxy, and returns the frames for the raw contenders to
 * replay.
 */
async function recordFrames(
  nodeUrl: string,
): Promise<{ readonly request: string; readonly answer: string }> {
  const proxy = await startRecordingProxy(nodeUrl)
  const client = await startRole<LoadOperations>(role('node-client'), {
    url: proxy.url,
    payload: PAYLOAD,
  })
  await client.ask('latency', { seconds: 0.01 })
  await client.stop()
  await proxy.close()
  const [request, answer] = [proxy.fromClients.at(-1), proxy.fromServer.at(-1)]
  if (!request?.includes(PAYLOAD) || !answer?.includes(PAYLOAD))
    throw new Error('the recorder saw no call')
  return { request, answer }
}

async function startRaw(
  kind: 'raw-ws' | 'raw-tcp',
  frames: { readonly request: string; readonly answer: string },
): Promise<Contender> {
  const server = await startRole<RawWsServer | RawTcpServer>(role(`${kind}-server`), {
    answer: frames.answer,
  } satisfies RawServerInput)
  const input: RawClientInput = { url: await server.ask('url', undefined), request: frames.request }
  const client = await startRole<LoadOperations>(role(`${kind}-client`), input)
  return { name: kind.replace('-', '_'), client, stop: () => stopBoth(client, server) }
}

async function startMoleculer(): Promise<Contender> {
  const [a, b] = (await freePorts(2)) as [number, number]
  const urls = [`127.0.0.1:${a}/server`, `127.0.0.1:${b}/client`]
  const server = await startRole(role('moleculer-server'), {
    nodeId: 'server',
    port: a,
    urls,
  } satisfies MoleculerInput)
  const input: MoleculerInput = { nodeId: 'client', port: b, urls }
  const client = await startRole<LoadOperations>(role('moleculer-client'), {
    ...input,
    payload: PAYLOAD,
  })
  return { name: 'moleculer', client, stop: () => stopBoth(client, server) }
}

/** Starts request/reply through a NATS broker. Returns undefined if no broker is installed. */
export async function startNats(): Promise<Contender | undefined> {
  const broker = await startNatsBroker()
  if (broker === undefined) return undefined
  const { url } = broker
  const server = await startRole(role('nats-service'), { url })
  const client = await startRole<LoadOperations>(role('nats-client'), { url, payload: PAYLOAD })
  return {
    name: 'nats',
    client,
    async stop() {
      await stopBoth(client, server)
      await broker.stop()
    },
  }
}

/** Stops the client first, so that it never sees its server disconnect. */
async function stopBoth(
  client: Role<LoadOperations>,
  server: { stop(): Promise<void> },
): Promise<void> {
  await client.stop()
  await server.stop()
}
