/**
 * The system for signed tokens. Every node has it, so that even a node without keys forwards
 * revocations.
 */
import type { SystemDefinition } from '../contract/index.ts'
import { tokenActions } from './actions.ts'
import type { NodeTokens } from './node-tokens.ts'

export const tokensSystem: SystemDefinition<NodeTokens, undefined> = {
  name: 'tokens',
  actions: tokenActions,
  async load() {
    const { NodeTokens } = await import('./node-tokens.ts')
    return (host) => {
      const tokens = new NodeTokens(host)
      return {
        api: tokens,
        restore: () => tokens.restore(),
        join: (fabric) => tokens.join(fabric),
        stop: () => tokens.stop(),
        snapshot: () => undefined,
      }
    }
  },
}
