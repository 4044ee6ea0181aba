/**
 * Returns the problem that the dashboard shows for a node whose settings name an unreachable peer.
 */
import type { Problem } from '../../../src/core/wire/index.ts'
import type { MonitoredNode } from '../../support/monitored-node.ts'

export async function unreachable({ json }: MonitoredNode): Promise<Problem | undefined> {
  const { problems } = (await json('/mgmt/v1/problems')).body as {
    readonly problems: readonly Problem[]
  }
  return problems.find(({ code }) => code === 'seed_unreachable')
}
