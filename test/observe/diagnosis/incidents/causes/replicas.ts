/** Three replicas that share a database, and a deploy that replaces them under new names. */
import { GRACEFUL, NEW_RELEASE } from '../harness/parts.ts'
import type { Deployment, NodePlan, ProgramPlan, Role, Scenario } from '../harness/scenario.ts'

export function onReplicas(plan: NodePlan): Pick<Scenario, 'nodes' | 'settings' | 'storage'> {
  const nodes = [1, 2, 3, 4, 5, 6].map((no) => [`app-${no}`, { ...plan, isSpare: no > 3 }])
  return { storage: 'replicas', settings: GRACEFUL, nodes: Object.fromEntries(nodes) }
}

/** The time to watch includes that of the deploy. */
export const WITH_DEPLOY = {
  watchSeconds: 180,
  async inject(stage: Deployment): Promise<void> {
    for (const no of [1, 2, 3]) {
      await stage.start(`app-${no + 3}`, { release: NEW_RELEASE })
      await stage.stop(`app-${no}`)
    }
  },
}

export function isNew({ release }: Role): boolean {
  return release === NEW_RELEASE
}

/** Calls each function at its rate, on whichever replicas run. */
export function web(rates: Readonly<Record<string, number>>): ProgramPlan {
  return {
    async run(role) {
      const client = await role.connectCluster()
      for (const [fun, rate] of Object.entries(rates))
        role.repeat(fun, rate, (no) => client.call(fun, no))
    },
  }
}
