/** Measures what a profile costs a node that serves calls as fast as it can. */
import type { LoadOperations } from './load.ts'
import type { BenchOptions } from './options.ts'
import { outcomeOf } from './pairs.ts'
import { PAYLOAD } from './payload.ts'
import { Report } from './report.ts'
import { pin, startRole } from './role.ts'
import type { NodeServer } from './roles/node-server.ts'

/** As long as an automatic profile, so that its start has the same weight. */
const LOAD = { seconds: 10, inFlight: 64 }

export async function benchProfiles({ runs }: BenchOptions): Promise<void> {
  const report = new Report('profiles')
  const role = (name: string) => new URL(`./roles/${name}.ts`, import.meta.url)
  const node = await startRole<NodeServer>(role('node-server'))
  const { ws: url } = await node.ask('endpoints', undefined)
  const monitoringUrl = await node.ask('monitoringUrl', undefined)
  const client = await startRole<LoadOperations>(role('node-client'), { url, payload: PAYLOAD })
  pin(node, 0)
  pin(client, 1)

  async function profile(kind: string): Promise<void> {
    const path = `/mgmt/v1/profiles?kind=${kind}&seconds=${LOAD.seconds}`
    const answer = await fetch(`${monitoringUrl}${path}`, { method: 'POST' })
    const text = await answer.text()
    if (!answer.ok) throw new Error(text)
  }

  /** Returns the node's processor time for one call, in microseconds. */
  async function cost(kind?: string): Promise<number> {
    const beforeMs = await node.ask('cpuMs', undefined)
    const [rate] = await Promise.all([client.ask('throughput', LOAD), kind && profile(kind)])
    return (1000 * ((await node.ask('cpuMs', undefined)) - beforeMs)) / (rate * LOAD.seconds)
  }

  await client.ask('throughput', { ...LOAD, seconds: 3 })
  for (const kind of ['cpu', 'heap']) {
    const costs = { ours: [] as number[], theirs: [] as number[] }
    for (let run = 0; run < runs; run++) {
      costs.theirs.push(await cost())
      costs.ours.push(await cost(kind))
    }
    report.pair(
      `${kind}_profile_cost_vs_none`,
      'us',
      [`call_cost_${kind}_profile`, `call_cost_beside_${kind}`],
      outcomeOf(costs),
      '',
    )
  }
  await client.stop()
  await node.stop()
  report.print()
}
