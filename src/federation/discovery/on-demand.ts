/**
 * The discovery system of a node. It loads running-discovery.ts for the first query, or the first
 * subscriber that may follow a stream. Settings that give discovery work of its own load it at
 * once, and so do stored rules.
 */

import { literalPrefix } from '../../cluster/authorization/index.ts'
import type { System, SystemHost } from '../../cluster/contract/index.ts'
import { OnDemand } from '../../core/base/index.ts'
import { loadNow } from '../../core/platform/load-now.ts'
import { DISCOVERY_PREFIX, SUMMARY_TOPIC, type TopicPattern } from '../../core/wire/index.ts'
import type { DiscoverySystemSnapshot } from './metrics.ts'
import type { PolicyLogPlace } from './policy-log.ts'
import { queryFunctions } from './queries/query-function.ts'
import type { Discovery } from './running-discovery.ts'

/** The name of the stored log of namespace rules. */
const POLICY_LOG = 'namespace_policy'
const NO_STREAMS = { resolver: undefined, summaries: undefined, exported: undefined }

export function discoveryOnDemand(host: SystemHost): System<Discovery, DiscoverySystemSnapshot> {
  const { exchange, settings, visibility } = host
  const { access, policy } = visibility
  function policyStorage(): ReturnType<PolicyLogPlace['storage']> {
    // A replica never returns, so it leaves its rules to those that start later.
    const own = host.storage()
    return own?.isDurable === true ? own : (own?.cluster ?? own)
  }
  const running = new OnDemand(() =>
    loadNow<typeof import('./running-discovery.ts')>(
      './running-discovery.ts',
      import.meta.url,
      () => require('./running-discovery.ts'),
    ).createRunningDiscovery(host, { name: POLICY_LOG, storage: policyStorage }),
  )
  if (
    settings.discoveryResolverMode ||
    settings.discoverySummaryResolverMode ||
    settings.discoverySummaryExportEnabled
  )
    running.get()
  exchange.observe({
    added({ patterns }) {
      if (running.ifCreated === undefined && patterns.some(mayMatchStreams)) running.get()
    },
    removed() {},
  })
  return {
    api: {
      policy,
      policyAppliedAt: () => running.ifCreated?.policyAppliedAt(),
      policyReport: () => running.get().namespaces.report(),
      status: () => running.get().status,
      replaceRules: (request, actor) => running.get().namespaces.replaceRules(request, actor),
      checkRules: (request) => running.get().namespaces.checkRules(request),
      resync: () => running.ifCreated?.resync(),
    },
    ruledTopics: {
      prefix: DISCOVERY_PREFIX,
      isKept: (topic) => topic !== SUMMARY_TOPIC && !topic.startsWith(`${SUMMARY_TOPIC}.`),
      replay: (subscription) => running.ifCreated?.streams.ruledTopics.replay(subscription) ?? [],
      shownTo: (message, subscriber) =>
        running.get().streams.ruledTopics.shownTo(message, subscriber),
    },
    catalogCopy: () => running.ifCreated?.streams.resolver?.source,
    functions: queryFunctions(() => running.get().commands),
    async restore() {
      if (settings.persistenceConfig === null) return
      const stored = await policyStorage()?.logs.bounds(POLICY_LOG)
      if (stored !== undefined && (stored.next > stored.first || stored.state !== null))
        await running.get().namespaces.restore()
    },
    join(fabric) {
      running.whenCreated((discovery) => discovery.join(fabric))
      return {}
    },
    start: () => running.ifCreated?.streams.startExport(),
    stop: () => running.whenCreated(({ streams }) => streams.stop()),
    snapshot: () => ({
      discovery: { policy_rules: policy.rules.length, ...access.snapshot() },
      streams: running.ifCreated?.streams.snapshot() ?? { ...NO_STREAMS },
    }),
  }
}

/** Returns false only if the pattern cannot match a topic of discovery. */
function mayMatchStreams({ pattern }: TopicPattern): boolean {
  const literal = literalPrefix(pattern)
  return literal.startsWith(DISCOVERY_PREFIX) || DISCOVERY_PREFIX.startsWith(literal)
}
