/**
 * Tracks why no function was found for a command. It reads the reasons from the refusal ledger and
 * records new ones there.
 */

import type { NamespacePolicy } from '../../../cluster/authorization/index.ts'
import {
  type Candidate,
  mismatches,
  type NotFoundExplanation,
  type Selector,
} from '../../../core/rpc/index.ts'
import type { Refusal, RefusalLedger, WantedFunction } from '../../../core/telemetry/index.ts'
import type { ForeignOfferBook } from './foreign-offers.ts'
import type { RemovedFunctions } from './removed-functions.ts'

export interface RefusalSources {
  readonly refusals: RefusalLedger
  /** Undefined until the node has started. */
  readonly removed: RemovedFunctions | undefined
  readonly policy: NamespacePolicy
  readonly foreign: ForeignOfferBook
}

/**
 * Returns the reasons why a function was rejected from the catalog, newest first. The list is empty
 * if the function was later admitted and has since been removed.
 */
export function refusalsAtCatalog(
  name: string,
  { policy, refusals, removed }: Omit<RefusalSources, 'foreign'>,
): readonly Refusal[] {
  const last = removed?.lastOf(name)
  const leftAt = last === undefined || last.how === 'policy' ? 0 : last.at
  return refusals
    .of('catalog', name)
    .filter(
      ({ last_at, reason }) =>
        last_at >= leftAt && (reason !== 'namespace_denied' || mayBeDenied(policy, name)),
    )
}

/**
 * Whether the current rules reject the name for at least one cluster. Past refusals are irrelevant
 * once the rules have changed.
 */
function mayBeDenied(policy: NamespacePolicy, name: string): boolean {
  const rule = policy.ruleFor(name)
  return policy.enabled && (rule === undefined ? !policy.defaultAllow : rule.owners.length > 0)
}

/**
 * Records a command for which no function was found, with the reason why the closest candidate did
 * not qualify.
 */
export function recordNotFound(
  { candidates, fun, summary }: NotFoundExplanation,
  selector: Selector,
  sources: RefusalSources,
): void {
  const { foreign, refusals, removed } = sources
  const drained = removed?.drainedFor(selector)
  if (drained !== undefined) {
    const particulars = { node: drained.node_id }
    refusals.record('call', fun, 'drained', summary, wantedBy(selector), particulars)
    return
  }
  const nearest = candidates.reduce<Candidate | undefined>(
    (best, candidate) =>
      best === undefined || candidate.reasons.length < best.reasons.length ? candidate : best,
    undefined,
  )
  if (nearest !== undefined) {
    const code = mismatches(nearest, selector)[0]?.code ?? 'node'
    const former = removed?.fitting(selector).find(({ how }) => how !== 'policy')
    refusals.record(
      'call',
      fun,
      code,
      `${nearest.version} on ${nearest.node_id}: ${nearest.reasons.join(' and ')}`,
      wantedBy(selector),
      {
        node: nearest.node_id,
        ...(former && { former_node: former.node_id }),
        ...(former &&
          code === 'version' && { version: nearest.version, former_version: former.version }),
      },
    )
    return
  }
  const [keptOut] = refusalsAtCatalog(fun, sources)
  if (keptOut !== undefined) {
    const rules = keptOut.reason === 'namespace_denied' ? 'namespace_policy' : 'policy'
    refusals.record('call', fun, rules, `${keptOut.reason}: ${keptOut.detail}`, undefined, {
      code: keptOut.reason,
    })
    return
  }
  const last = removed?.lastOf(fun)
  const [offer] = foreign.of('functions', fun)
  if (last === undefined && offer !== undefined)
    refusals.record('call', fun, 'cluster_not_allowed', summary, undefined, {
      code: foreign.reason,
      cluster: offer.cluster_id,
    })
  else if (last === undefined) refusals.record('call', fun, 'unknown', summary)
  else
    refusals.record(
      'call',
      fun,
      'gone',
      `last offered by ${last.node_id} (${last.version}), ${HOW_REMOVED[last.how]}`,
      undefined,
      { node: last.node_id },
    )
}

export function wantedBy({
  constraintText,
  functionId,
  resources,
  targetCluster,
}: Selector): WantedFunction {
  return {
    version_constraint: constraintText,
    resources,
    function_id: functionId,
    target_cluster: targetCluster,
  }
}

/** Describes, for each cause of removal, what happened to the node that offered the function. */
export const HOW_REMOVED: Readonly<Record<string, string>> = {
  departure: 'which said goodbye',
  expiry: 'which has stopped answering',
  local: 'which is this node, and has unregistered it',
  gossip: 'which has unregistered it',
  sync: 'which has unregistered it',
  restore: 'which has unregistered it',
  policy: "which this node's namespace policy no longer lets announce it",
}
