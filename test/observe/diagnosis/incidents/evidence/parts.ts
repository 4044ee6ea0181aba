/** What these incidents share. */
import type { Scenario } from '../harness/scenario.ts'
import { type ShopPlan, shop } from '../shop/application.ts'

/** The addresses of the servers that these incidents add to those of the shop. */
export const SERVERS = {
  storage: '127.0.0.16',
  shipping: '127.0.0.17',
  pooler: '127.0.0.18',
  feed: '127.0.0.19',
  texts: '127.0.0.20',
} as const

/** Returns the shop. The replica `supervised` restarts after a crash. */
export function currentShop(
  plan: ShopPlan & { readonly supervised?: string },
): Omit<Scenario, 'file' | 'name'> {
  const scenario = shop(plan)
  const nodes = Object.entries(scenario.nodes).map(([name, node]) => [
    name,
    { ...node, isSupervised: name === plan.supervised },
  ])
  return { ...scenario, nodes: Object.fromEntries(nodes) }
}
