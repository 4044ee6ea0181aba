/**
 * What a node offers to the fabric, as catalog entries without owner and timestamp. The announcer
 * adds those.
 */

import type { Offer, Offers } from '../../../cluster/fabric/index.ts'
import { type RegisteredFunction, sharesSpec, summaryOf } from '../../../core/rpc/index.ts'
import type { Settings } from '../../../core/settings/index.ts'
import { DRAINED_LABEL } from '../../../core/telemetry/index.ts'
import {
  encodeJson,
  type FunctionEntry,
  normalizeScope,
  PRESENCE_TAG,
  RawJson,
  REPORT_FUNCTION,
  type Subscription,
  type TopicEntry,
} from '../../../core/wire/index.ts'
import type { NodeHost } from '../core/node-host.ts'
import { transportEndpoints } from './transport-endpoints.ts'

export interface NodeOffers extends Offers {
  /** Returns the offer for one function, as {@link Offers.functions} lists it. */
  ofFunction(fn: RegisteredFunction): Offer<FunctionEntry>
  ofSubscription(subscription: Subscription): Offer<TopicEntry>
}

/** The members of `RunningFabric` that are needed here. */
interface OtherNodes {
  isOfferedElsewhere(name: string): boolean
  hasReplica(fn: RegisteredFunction): boolean
}

export function createOffers(
  { declarations, drain, exchange, registry, settings, systems }: NodeHost,
  nodeId: string,
  others: OtherNodes,
): NodeOffers {
  /**
   * Each function's entry is built only once, because entries are compared with those already
   * announced.
   */
  const offered = new WeakMap<RegisteredFunction, Offer<FunctionEntry>>()
  const topicLabels = {
    scope: normalizeScope(settings.topicScope),
    tags: [...settings.topicTags].sort(),
  }
  const memberLabels = { ...topicLabels, tags: [...topicLabels.tags, PRESENCE_TAG].sort() }

  function ofFunction(fn: RegisteredFunction): Offer<FunctionEntry> {
    let offer = offered.get(fn)
    if (offer === undefined) {
      offer = functionOffer(fn, settings)
      offered.set(fn, offer)
    }
    return offer
  }
  const isKeptInDrain = ({ name }: RegisteredFunction): boolean =>
    declarations.builtins.isBuiltin(name) || (drain.isStopping && !others.isOfferedElsewhere(name))
  /**
   * While the consumers go on for running calls, new calls of a function without a replica are
   * refused. Another cluster, or a node with other resources, may be able to run them.
   */
  const isKeptWithConsumers = (fn: RegisteredFunction): boolean =>
    isKeptInDrain(fn) || others.hasReplica(fn)
  const ofSubscription = ({
    member,
    patterns,
    subscriptionId,
  }: Subscription): Offer<TopicEntry> => ({
    subscription_id: subscriptionId,
    // An entry cannot say that a client matches a pattern literally, so other nodes may send
    // messages that only appear to match.
    patterns: [...new Set(patterns.map(({ pattern }) => pattern))],
    ...(member === undefined ? topicLabels : memberLabels),
  })

  return {
    ofFunction,
    ofSubscription,
    // A drained node offers only some functions, and the topics that its subscribers need.
    functions() {
      const all = registry.list()
      if (drain.isOn) return all.filter(isKeptInDrain).map((fn) => asDrained(ofFunction(fn)))
      return (drain.keepsConsumers ? all.filter(isKeptWithConsumers) : all).map(ofFunction)
    },
    node: () => ({
      scope: normalizeScope(settings.nodeScope),
      resources: [...new Set(settings.resources)].sort(),
      capabilities: ['rpc', ...systems.capabilities].sort(),
      transport_endpoints: transportEndpoints(nodeId, settings.advertisedUrls),
      tags: [...settings.nodeTags].sort(),
      ...(settings.cacheRegion !== '' && { region: settings.cacheRegion }),
    }),
    topics: () => Array.from(exchange.subscriptions(), ofSubscription),
    ...systems.offers,
    services: () => (drain.isOn ? [] : systems.offers.services()),
    holdsBack: (kind) => drain.isOn && kind !== 'topics',
  }
}

/**
 * Labels the report function as drained. Nodes without a link to this one get no STATUS message, so
 * they learn the state from that function's entry.
 */
function asDrained(offer: Offer<FunctionEntry>): Offer<FunctionEntry> {
  return offer.identity.name === REPORT_FUNCTION
    ? { ...offer, tags: [...offer.tags, DRAINED_LABEL] }
    : offer
}

function functionOffer(
  { resources, scope, spec, tags }: RegisteredFunction,
  settings: Settings,
): Offer<FunctionEntry> {
  const policy = {
    mode: settings.rpcSpecGossipMode,
    namespaces: settings.rpcSpecGossipNamespaces,
    bytesMax: settings.rpcSpecGossipMaxBytes,
  }
  return {
    identity: spec.identity,
    resources: [...resources].sort(),
    scope: normalizeScope(scope),
    tags,
    rpc_summary: new RawJson(encodeJson(summaryOf(spec))),
    ...(sharesSpec(policy, spec) ? { rpc_spec: new RawJson(encodeJson(spec)) } : {}),
    spec_digest: spec.spec_digest,
  }
}
