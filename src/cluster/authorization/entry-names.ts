/**
 * Derives the names under which catalog entries are queried, and the names to which the namespace
 * policy applies.
 */

import {
  DISCOVERY_PREFIX,
  type FunctionEntry,
  namespaceOf,
  type QueueEntry,
  type Scope,
  type ServiceEntry,
  type TopicEntry,
} from '../../core/wire/index.ts'
import type { CatalogEntry, CatalogKind } from '../fabric/index.ts'
import type { Decision, NamespacePolicy } from './policy.ts'
import type { Viewer } from './viewer.ts'

/** The fields read from the summary that is announced with a function. */
export interface FunctionSummary {
  readonly namespace: string
  readonly summary: string
  /** The capabilities that the function's node announces. Few summaries list any. */
  readonly capabilities: readonly string[]
}

/**
 * Caches parsed summaries. An entry stays the same object from one query to the next, so its
 * summary is parsed only once.
 */
const summaries = new WeakMap<FunctionEntry, FunctionSummary>()

/**
 * Returns the parsed summary of a function. If the summary gives no namespace, the namespace is the
 * function's name up to its last dot.
 */
export function summaryOfEntry(entry: FunctionEntry): FunctionSummary {
  const known = summaries.get(entry)
  if (known !== undefined) return known
  const { identity, rpc_summary } = entry
  const { capabilities, namespace, summary } = (rpc_summary?.parse() ?? {}) as Readonly<
    Record<string, unknown>
  >
  const read = {
    namespace: typeof namespace === 'string' ? namespace : namespaceOf(identity.name),
    summary: typeof summary === 'string' ? summary : '',
    capabilities: Array.isArray(capabilities) ? capabilities.map(String) : [],
  }
  summaries.set(entry, read)
  return read
}

/** Returns the part of a pattern before its first wildcard, without the trailing dot. */
export function literalPrefix(pattern: string): string {
  const wildcard = pattern.search(/[*#]/)
  const literal = wildcard < 0 ? pattern : pattern.slice(0, wildcard)
  return literal.endsWith('.') ? literal.slice(0, -1) : literal
}

/**
 * Discovery's own topics are open to all viewers, because the messages on them are filtered
 * separately.
 */
function isOpenTopic(pattern: string): boolean {
  return pattern.startsWith(DISCOVERY_PREFIX)
}

/**
 * Returns the names that the policy checks for a function. All of them must be allowed, so that a
 * public function name gives no access to a restricted namespace.
 */
export function namesOfFunction(name: string, namespace: string): readonly string[] {
  return namespace === '' || name.startsWith(`${namespace}.`) ? [name] : [name, namespace]
}

/** Returns the names that the policy checks for an entry. All of them must be allowed. */
export function governedNames(kind: CatalogKind, entry: CatalogEntry): readonly string[] {
  switch (kind) {
    case 'functions':
      return namesOfFunction(
        (entry as FunctionEntry).identity.name,
        summaryOfEntry(entry as FunctionEntry).namespace,
      )
    case 'queues':
      return [(entry as QueueEntry).queue_name]
    case 'services':
      return [(entry as ServiceEntry).namespace]
    case 'topics':
      return (entry as TopicEntry).patterns
        .filter((pattern) => !isOpenTopic(pattern))
        .map(literalPrefix)
    default:
      return []
  }
}

/** Returns the denial for the first name that is not allowed, or undefined if all are allowed. */
function denialOf(
  policy: NamespacePolicy,
  names: readonly string[],
  decide: (name: string) => Decision,
): (Decision & { readonly namespace: string }) | undefined {
  if (!policy.enabled) return undefined
  for (const namespace of names) {
    const decision = decide(namespace)
    if (!decision.allowed) return { ...decision, namespace }
  }
  return undefined
}

/** Returns why the cluster that announces an entry may not announce it, or undefined if it may. */
export function sourceDenial(
  policy: NamespacePolicy,
  kind: CatalogKind,
  entry: CatalogEntry,
): ReturnType<typeof denialOf> {
  return policy.enabled
    ? denialOf(policy, governedNames(kind, entry), (name) => policy.source(name, entry.cluster_id))
    : undefined
}

/** Returns why a viewer may not see an entry with these names, or undefined if it may. */
export function viewerDenial(
  policy: NamespacePolicy,
  names: readonly string[],
  viewer: Viewer,
): ReturnType<typeof denialOf> {
  return denialOf(policy, names, (name) => policy.viewer(name, viewer))
}

/**
 * Returns why a function's summaries may not be exported from its cluster to a scope, or undefined
 * if they may.
 * @param now The current time in Unix seconds.
 */
export function exportDenial(
  policy: NamespacePolicy,
  entry: FunctionEntry,
  {
    clusterId,
    now,
    scope,
  }: { readonly clusterId: string; readonly scope: Scope | null; readonly now: number },
): ReturnType<typeof denialOf> {
  return denialOf(policy, governedNames('functions', entry), (name) =>
    policy.summaryExport(name, clusterId, scope, now),
  )
}
