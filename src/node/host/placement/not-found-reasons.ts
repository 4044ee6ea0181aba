/**
 * Explains to a caller why no known node can run a function, without revealing more than the caller
 * may discover. For a namespace that is hidden from the caller, the answer does not show whether
 * the function exists.
 */

import {
  governedNames,
  type Viewer,
  type Visibility,
  viewerDenial,
} from '../../../cluster/authorization/index.ts'
import type { ForeignOffers, SystemDefinition } from '../../../cluster/contract/index.ts'
import type { Absence } from '../../../core/rpc/index.ts'
import { nearestName, type RefusalLedger } from '../../../core/telemetry/index.ts'
import type { FabricPlacement } from './fabric-placement.ts'
import { refusalsAtCatalog } from './recorded-refusals.ts'

export interface NotFoundDeps {
  readonly refusals: RefusalLedger
  readonly foreign: ForeignOffers
  readonly visibility: Pick<Visibility, 'policy' | 'viewers'>
  readonly definitions: readonly SystemDefinition[]
  readonly placement: Pick<FabricPlacement, 'fabric'>
}

export function createNotFoundReasons({
  definitions,
  foreign,
  placement,
  refusals,
  visibility: { policy, viewers },
}: NotFoundDeps): Absence {
  function isShown(name: string, viewer: Viewer): boolean {
    const entries = placement.fabric?.catalog.functionsNamed(name) ?? []
    return entries.some(
      (entry) => viewerDenial(policy, governedNames('functions', entry), viewer) === undefined,
    )
  }

  return {
    similar(name, known, caller) {
      const viewer = viewers.of(caller, {})
      const nearest = nearestName(name, known, (other) => !policy.enabled || isShown(other, viewer))
      return nearest === undefined ? [] : [nearest]
    },

    whyAbsent(name, caller) {
      if (!policy.viewer(name, viewers.of(caller, {})).allowed)
        return `no function '${name}' can be called here`
      const [keptOut] = refusalsAtCatalog(name, {
        refusals,
        removed: placement.fabric?.removed,
        policy,
      })
      if (keptOut === undefined) {
        const [offer] = foreign.of('functions', name)
        return (
          offer &&
          `'${name}' is offered by cluster '${offer.cluster_id}', ${foreign.remedy(offer.cluster_id)}`
        )
      }
      return `'${name}' is known elsewhere, but is blocked here ${ruleText(keptOut.reason, policy.ruleFor(name)?.namespace)}`
    },

    withdrawn(selector, caller) {
      const drained = placement.fabric?.removed.drainedFor(selector)
      const isShown = drained && policy.viewer(selector.fun, viewers.of(caller, {})).allowed
      return isShown ? `${drained.node_id} has it, but is drained` : undefined
    },

    remedy: (name) =>
      definitions.find(({ functions = {} }) => Object.hasOwn(functions, name))?.whereNone,

    unreached: ({ viewerTenant }) =>
      viewerTenant === null ? (placement.fabric?.dialing.unreached() ?? []) : [],
  }
}

/** @param namespace The namespace of the rule that covers the name. */
function ruleText(reason: string, namespace: string | undefined): string {
  if (reason !== 'namespace_denied') return 'by federation_config.security_policy'
  return namespace === undefined
    ? 'since no namespace rule covers it'
    : `by the namespace rule for '${namespace}'`
}
