/**
 * The system of a node with `database_url`, through which identical replicas find and authenticate
 * each other. Start reading at replicas.ts, and then at challenge.ts.
 */
import type { SystemDefinition } from '../contract/index.ts'
import { replicasDoctor } from './doctor.ts'
import type { Replicas } from './replicas.ts'

export const replicasSystem: SystemDefinition<Replicas, undefined> = {
  name: 'replicas',
  doctor: replicasDoctor,
  isOn: ({ databaseUrl }) => databaseUrl !== null,
  async load() {
    const { Replicas } = await import('./replicas.ts')
    return (host) => {
      const replicas = new Replicas(host)
      return {
        api: replicas,
        restore: () => replicas.register(),
        join: (fabric) => replicas.join(fabric),
        start: () => replicas.start(),
        stop: () => replicas.stop(),
        snapshot: () => undefined,
        facts: () => ({ unreached_replicas: replicas.unreached() }),
      }
    }
  },
}
