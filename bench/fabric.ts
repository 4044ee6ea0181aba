/**
 * Measures calls over zero, one and three hops, the cost of an idle node, how fast the nodes in one
 * process discover each other, and the cost of forwarding 100 KB.
 */
import { benchQuiet } from './fabric-quiet.ts'
import { measureSplice } from './fabric-splice.ts'
import type { LoadOperations } from './load.ts'
import { WITHOUT_NODE } from './node.ts'
import type { BenchOptions } from './options.ts'
import { measurePairs } from './pairs.ts'
import { PAYLOAD } from './payload.ts'
import { Report } from './report.ts'
import { type Role, startRole } from './role.ts'
import type { CallClientInput } from './roles/fabric-client.ts'
import type { FabricNodeInput, FabricNodes } from './roles/fabric-node.ts'
import { startNats } from './rpc.ts'
import { summarize } from './statistics.ts'

const IN_FLIGHT = 64
const WARM_UP_SECONDS = 2
const DISCOVERY_SIZES = [10, 30, 100]
const DISCOVERY_LIMIT_SECONDS = 60

export async function benchFabric({
  beside,
  only = '',
  runs,
  seconds,
}: BenchOptions): Promise<void> {
  const report = new Report('fabric')
  const parts: Readonly<Record<string, () => unknown>> = {
    hops: () => benchHops(report, runs, seconds),
    splice() {
      report.note(`splice: ${WITHOUT_NODE}`)
      return measureSplice(report, runs)
    },
    quiet_node: () => benchQuiet(report, beside),
    discovery: () => benchDiscovery(report),
  }
  for (const [name, measure] of Object.entries(parts)) if (name.includes(only)) await measure()
  report.print()
}

/**
 * Measures calls along a chain a-b-c-d, in which each node may dial only its neighbours. The
 * function `local` runs on a, `one` on b, and `three` on d.
 */
async function benchHops(report: Report, runs: number, seconds: number): Promise<void> {
  const nodes: Role<FabricNodes>[] = []
  const urls: string[] = []
  for (const functions of [['bench.local'], ['bench.one'], ['bench.two'], ['bench.three']]) {
    const before = urls.at(-1)
    const neighbours = before === undefined ? [] : [before]
    const input: FabricNodeInput = {
      peers: neighbours,
      mayDial: neighbours,
      functions,
    }
    const node = await startRole<FabricNodes>(role('fabric-node'), input)
    nodes.push(node)
    urls.push(await node.ask('url', undefined))
  }
  const client = async (fun: string) =>
    await startRole<LoadOperations>(role('fabric-client'), {
      url: urls[0] as string,
      payload: PAYLOAD,
      fun,
    } satisfies CallClientInput)
  const local = await client('bench.local')
  const one = await client('bench.one')
  const three = await client('bench.three')
  const load = { seconds, inFlight: IN_FLIGHT }
  for (const each of [local, one, three])
    await each.ask('throughput', { ...load, seconds: WARM_UP_SECONDS })
  for (const [name, far, target] of [
    ['hop1', one, '>= 0.5'],
    ['hop3', three, '>= 0.33'],
  ] as const) {
    const throughput = await measurePairs(
      runs,
      () => far.ask('throughput', load),
      () => local.ask('throughput', load),
    )
    report.pair(
      `${name}_vs_local`,
      'calls/s',
      [`${name}_calls`, `local_calls_beside_${name}`],
      throughput,
      target,
    )
    const latency = await measurePairs(
      Math.min(runs, 5),
      () => far.ask('latency', { seconds }),
      () => local.ask('latency', { seconds }),
    )
    report.result(`${name}_seq_p50`, 'us', latency.ours)
    report.result(`local_seq_p50_beside_${name}`, 'us', latency.theirs)
  }
  await besideNats(report, one, runs, seconds)
  for (const each of [local, one, three]) await each.stop()
  for (const node of nodes.reverse()) await node.stop()
}

/**
 * Compares a call over one hop with a NATS request, which also passes through one process between
 * the client and the service.
 */
async function besideNats(
  report: Report,
  client: Role<LoadOperations>,
  runs: number,
  seconds: number,
): Promise<void> {
  const nats = await startNats()
  if (nats === undefined) return report.note('hop1_vs_nats: skipped: no nats-server')
  const load = { seconds, inFlight: IN_FLIGHT }
  await nats.client.ask('throughput', { ...load, seconds: WARM_UP_SECONDS })
  const outcome = await measurePairs(
    runs,
    () => client.ask('throughput', load),
    () => nats.client.ask('throughput', load),
  )
  report.pair('hop1_vs_nats', 'calls/s', ['hop1_calls_beside_nats', 'nats'], outcome, '>= 3')
  await nats.stop()
}

/**
 * Starts nodes with default settings in one process, one after another, and measures the time from
 * the last start until every node lists all others.
 */
async function benchDiscovery(report: Report): Promise<void> {
  for (const size of DISCOVERY_SIZES) {
    const nodes = await startRole<FabricNodes>(role('fabric-node'), {
      peers: [],
      functions: ['bench.local'],
    } satisfies FabricNodeInput)
    await nodes.ask('more', { count: size - 1 })
    const took = await nodes.ask('discovered', { limitSeconds: DISCOVERY_LIMIT_SECONDS })
    report.result(`discovery_${size}_nodes`, 's', summarize([took ?? Number.NaN]))
    await nodes.stop()
  }
}

function role(name: string): URL {
  return new URL(`./roles/${name}.ts`, import.meta.url)
}
