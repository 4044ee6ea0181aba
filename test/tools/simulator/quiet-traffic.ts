/**
 * Prints the bytes per second that an idle node sends in a simulated fabric with monitoring on.
 * `--beside DIR` measures another checkout too, such as that of an earlier release.
 *
 *     node test/tools/simulator/quiet-traffic.ts --nodes 100 --beside DIR
 */
import path from 'node:path'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { root } from '../../../scripts/bootstrap.mjs'

/** Links, probes and the comparison of settings have settled after this time. */
const SETTLE_MS = 90_000
const MEASURED_SECONDS = 120

const { values } = parseArgs({
  options: { nodes: { type: 'string', default: '100' }, beside: { type: 'string' } },
})
const nodes = Number(values.nodes)
const own = await bytesPerSecond(root)
process.stdout.write(`this checkout: ${Math.round(own)} B/s a node\n`)
if (values.beside !== undefined) {
  const other = await bytesPerSecond(values.beside)
  process.stdout.write(`${values.beside}: ${Math.round(other)} B/s a node\n`)
  process.stdout.write(`ratio: ${(own / other).toFixed(2)}\n`)
}

async function bytesPerSecond(checkout: string): Promise<number> {
  const load = (name: string) => import(pathToFileURL(path.resolve(checkout, 'src', name)).href)
  const { connectWith }: typeof import('../../../src/client.ts') = await load('client.ts')
  const { createFabric }: typeof import('../../../src/tools/sim/index.ts') =
    await load('tools/sim/index.ts')
  using fabric = await createFabric(
    { connect: connectWith },
    { nodes, seed: 1, monitored: true, network: { exactBytes: true } },
  )
  const sent = () => fabric.live.reduce((sum, index) => sum + fabric.traffic(index).bytesSent, 0)
  // Each function is called once, so that every node has measurements that it could repeat.
  for (const index of fabric.live) fabric.register(index, `own.n${index}`, () => index)
  for (const index of fabric.live) await fabric.call(index, `own.n${index}`)
  await fabric.advance(SETTLE_MS)
  if (!fabric.converged()) throw new Error(`the nodes of ${checkout} do not agree`)
  const before = sent()
  await fabric.advance(MEASURED_SECONDS * 1000)
  return (sent() - before) / nodes / MEASURED_SECONDS
}
