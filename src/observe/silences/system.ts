/**
 * The system for silences during planned work. Every node has it, so that even a node without
 * monitoring forwards them.
 */
import type { SystemDefinition } from '../../cluster/contract/index.ts'
import type { Silences } from './silences.ts'

export const silencesSystem: SystemDefinition<Silences, undefined> = {
  name: 'silences',
  async load() {
    const { Silences } = await import('./silences.ts')
    return (host) => {
      const silences = new Silences(host)
      return {
        api: silences,
        restore: () => silences.restore(),
        join: (fabric) => silences.join(fabric),
        stop: () => silences.stop(),
        snapshot: () => undefined,
      }
    }
  },
}
