/** The definition of discovery as a node system. */

import type { ChangesOf, SystemDefinition } from '../../cluster/contract/index.ts'
import { type QueryFields, queryText } from '../../core/wire/index.ts'
import { discoveryActions } from './discovery-actions.ts'
import { type DiscoverySystemSnapshot, discoveryMetrics } from './metrics.ts'
import { discoveryOnDemand } from './on-demand.ts'
import { DISCOVERY_FUNCTIONS } from './queries/query-function.ts'
import type { Discovery } from './running-discovery.ts'

const rulesChange: ChangesOf = ([request, fields]) => {
  const { actor, rules } = { ...(request as QueryFields), ...(fields as QueryFields) }
  return {
    what: 'the list of namespace rules',
    done: Array.isArray(rules) ? `replaced by one of ${rules.length}` : 'changed',
    by: queryText(actor),
    undo: 'mpreg client namespace-policy export',
    refusalIn(answer) {
      const { applied, errors } = answer as {
        readonly applied: boolean
        readonly errors: readonly string[]
      }
      return applied ? undefined : errors.join('; ')
    },
  }
}

export const discoverySystem: SystemDefinition<Discovery, DiscoverySystemSnapshot> = {
  name: 'discovery',
  settings: 'discovery',
  metrics: discoveryMetrics,
  functions: DISCOVERY_FUNCTIONS,
  changes: { namespace_policy_apply: rulesChange },
  actions: discoveryActions,
  create: discoveryOnDemand,
}
