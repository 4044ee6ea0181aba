/**
 * Shared fixtures for the discovery tests: a node `ws://self:1` in cluster `moss`, whose catalog is
 * a plain list.
 */

import {
  Access,
  type AccessOptions,
  NamespacePolicy,
  type PolicySettings,
  type TenantOptions,
  Viewers,
} from '../../src/cluster/authorization/index.ts'
import type { CatalogKind, EntryOfKind, MappedNode } from '../../src/cluster/fabric/index.ts'
import { createVirtualEnv, type VirtualEnv } from '../../src/core/base/index.ts'
import {
  type Call,
  type Caller,
  describeFunction,
  type FunctionOptions,
  Registry,
} from '../../src/core/rpc/index.ts'
import {
  type AccessAuditEntry,
  catalogRecords,
  encodeJson,
  type NamespaceRule,
  namespaceRule,
  RawJson,
} from '../../src/core/wire/index.ts'
import type { CatalogSource } from '../../src/federation/discovery/catalog-source.ts'
import type { Command } from '../../src/federation/discovery/queries/query-context.ts'

export const SELF = 'ws://self:1'
const OTHER = 'ws://n1:1'
const NOW = 1_700_000_000

export function rule(namespace: string, more: Partial<NamespaceRule> = {}): NamespaceRule {
  return namespaceRule.read({ namespace, ...more }, { text: '', now: 0, dropped: [] }, 0)
}

/** Builds a catalog entry. By default, it belongs to `ws://n1:1` in cluster `moss`. */
export function entry<K extends CatalogKind>(kind: K, members: object): EntryOfKind[K] {
  const owner = { node_id: OTHER, cluster_id: 'moss', advertised_at: NOW, ttl_seconds: 120 }
  const text = encodeJson({ ...owner, ...members })
  return catalogRecords[kind].read(
    JSON.parse(text),
    { text, now: NOW, dropped: [] },
    0,
  ) as EntryOfKind[K]
}

export function functionEntry(name: string, members: object = {}): EntryOfKind['functions'] {
  return entry('functions', { identity: { name, function_id: name, version: '1.0.0' }, ...members })
}

export const nobody: Caller = {
  connectionId: 'c1',
  remote: 'test',
  viewerCluster: 'moss',
  viewerTenant: null,
  credential: null,
  identity: null,
  isAdmin: false,
}

interface WorldInit {
  readonly policy?: Partial<PolicySettings>
  readonly access?: Partial<AccessOptions>
  readonly tenants?: Partial<TenantOptions>
  readonly entries?: { readonly [K in CatalogKind]?: readonly EntryOfKind[K][] }
  /** The ids of the nodes that have been declared dead. */
  readonly dead?: readonly string[]
}

export function world(init: WorldInit = {}) {
  const env: VirtualEnv = createVirtualEnv({ seed: 1, startWall: NOW })
  const { clock } = env
  const denied: AccessAuditEntry[] = []
  const policy = new NamespacePolicy({
    enabled: true,
    defaultAllow: true,
    rules: [],
    ...init.policy,
  })
  const viewers = new Viewers(
    {
      enabled: false,
      allowRequestOverride: true,
      defaultId: null,
      header: null,
      credentials: [],
      adminToken: null,
      ...init.tenants,
    },
    (a, b) => a === b,
  )
  const access = new Access(
    { clock, policy, onDenied: (audited) => denied.push(audited) },
    {
      callsMax: 0,
      windowSeconds: 60,
      keysMax: 10,
      auditEntriesMax: 10,
      adminRequired: false,
      ...init.access,
    },
  )
  const source: CatalogSource = {
    list: (kind) => (init.entries?.[kind] ?? []) as never,
    node: (id) => init.entries?.nodes?.find(({ node_id }) => node_id === id),
    announced: (listed) => listed,
  }
  const registry = new Registry({
    nodeId: () => SELF,
    clusterId: 'moss',
    log: env.log,
    similar: () => [],
    whyAbsent: () => undefined,
  })
  const deps = {
    clock,
    clusterId: 'moss',
    nodeId: () => SELF,
    policy,
    access,
    visibility: { access, policy, viewers },
    source,
    registry,
    ownNode: () => entry('nodes', { node_id: SELF, capabilities: ['rpc'], resources: ['cpu'] }),
    isDead: (id: string) => init.dead?.includes(id) === true,
    recall: <T>(_kind: string, _key: string, compute: () => readonly T[]) => ({
      items: compute(),
      generatedAt: clock.wall(),
    }),
    mapped: (node: EntryOfKind['nodes']) =>
      ({ ...node, advertised_urls: [], load: null }) as unknown as MappedNode,
  }
  return {
    ...deps,
    env,
    denied,
    register(name: string, options: FunctionOptions = {}) {
      registry.add(
        describeFunction(
          name,
          () => null,
          options,
          () => `digest of ${name}`,
        ),
      )
    },
  }
}

interface Answer {
  readonly [member: string]: unknown
  readonly items: readonly { readonly [member: string]: unknown }[]
  readonly nodes: readonly { readonly node_id: string }[]
  readonly next_page_token?: string
}

/** Runs a command, and returns its result after a round trip through JSON. */
export async function ask(
  command: Command,
  request: object = {},
  caller: Partial<Caller> = {},
): Promise<Answer> {
  const asking = { ...nobody, ...caller }
  const answer = await command(request as Record<string, unknown>, asking, {
    caller: asking,
    requestId: 'r',
    command: 'c',
  } as Call)
  return JSON.parse(answer instanceof RawJson ? answer.text : encodeJson(answer)) as Answer
}
