/**
 * The problem of a node whose settings name a peer that is not there, as its dashboard shows it.
 */
import type { Problem } from '../../src/wire/index.ts'
import type { MonitoredNode } from '../support/monitored-node.ts'

export async function unreachable({ json }: MonitoredNode): Promise<Problem | undefined> {
  const { problems } = (await json('/mgmt/v1/problems')).body as {
    readonly problems: readonly Problem[]
  }
  return problems.find(({ code }) => code === 'seed_unreachable')
}
