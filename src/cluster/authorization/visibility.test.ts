import { describe, expect, it } from 'vitest'
import { functionSample } from '../../../test/support/catalog-entries.ts'
import { createVirtualEnv } from '../../core/base/index.ts'
import { ownCaller } from '../../core/rpc/index.ts'
import { resolveSettings, type Settings } from '../../core/settings/index.ts'
import { Visibility } from './visibility.ts'

const RULES = [
  { namespace: 'bank', owners: ['fern', 'oak'], visibility: ['fern'], visibility_tenants: ['t'] },
  { namespace: 'vault', visibility: ['fern'] },
  { namespace: 'shop', allow_summaries: true },
]
const defaults = resolveSettings({ clusterId: 'moss' }).settings
const client = { ...ownCaller('moss'), remote: 'r', isAdmin: false }

function start(more: Partial<Settings> = {}) {
  const recorded: unknown[][] = []
  const visibility = new Visibility(
    {
      clock: createVirtualEnv({ seed: 1 }).clock,
      refusals: { record: (...refusal) => void recorded.push(refusal) },
      isBuiltin: (name) => name === 'list_peers',
      includedRights: {},
    },
    {
      ...defaults,
      discoveryPolicyEnabled: true,
      discoveryPolicyDefaultAllow: false,
      discoveryPolicyRules: RULES as never,
      discoverySummaryExportEnabled: true,
      discoverySummaryExportScope: 'global',
      ...more,
    },
  )
  return { recorded, visibility }
}

describe('the visibility on a node', () => {
  it('cannot be built from rules with a typo', () => {
    expect(() => start({ discoveryPolicyRules: [{ namespace: 'a', ownrs: [] }] as never })).toThrow(
      'rules[0].ownrs is unknown',
    )
  })

  it('shows a name only to the viewers that its rule lists', () => {
    const { visibility } = start()
    const callers = [client, { ...client, viewerTenant: 't' }, ownCaller('fern')]
    expect(callers.map((caller) => visibility.shows('bank.pay', caller))).toEqual([
      false,
      true,
      true,
    ])
  })

  it('explains with the whole rule why an entry of a cluster is refused', () => {
    const problem = (name: string, cluster_id: string) =>
      start().visibility.sourceProblem('functions', functionSample(name, { cluster_id }))
    expect([problem('bank.pay', 'fern'), problem('bank.pay', 'elm'), problem('x', 'elm')]).toEqual([
      undefined,
      "owner_denied: the rule for 'bank' (owners fern, oak; visible to clusters fern; visible to tenants t)",
      "no_policy: no rule covers 'x', and the default is to deny",
    ])
  })

  it('explains why a function is hidden from the clients of its cluster', () => {
    const { visibility } = start()
    expect(visibility.whyHidden(functionSample('shop.buy'))).toBeUndefined()
    expect(visibility.whyHidden(functionSample('vault.open'))).toEqual({
      code: 'viewer_denied',
      text: "discovery hides it from clients of cluster 'moss' because of the rule for 'vault' (visible to clusters fern), but calls by name still find it",
    })
  })

  it('explains why a summary is not exported, unless there would be none anyway', () => {
    const why = (name: string, more?: Partial<Settings>) =>
      start(more).visibility.whyNotExported(functionSample(name))
    expect(why('vault.open')).toEqual({
      code: 'summaries_disabled',
      text: "no summary of it is exported to scope 'global' now: summaries_disabled, by the rule for 'vault'",
    })
    expect(why('x', { discoverySummaryExportScope: null })?.text).toBe(
      "no summary of it is exported to scope 'none' now: no_policy, no rule covers it, and the default is to deny",
    )
    expect([
      why('shop.buy'),
      why('list_peers'),
      why('vault.open', { discoverySummaryExportEnabled: false }),
    ]).toEqual([undefined, undefined, undefined])
  })

  it('records each denial with its viewer, credential and address', () => {
    const { recorded, visibility } = start({ discoveryAdminToken: 'root' })
    const tenant = { clusterId: 'moss', tenantId: 'acme' }
    visibility.access.decide('query', tenant, 'vault', { ...client, identity: 'ci' })
    expect(() => visibility.access.admitChange('apply', visibility.viewerOf(), client)).toThrow()
    expect(recorded).toEqual([
      ['discovery', 'vault', 'viewer_denied', 'query by tenant acme with credential ci, from r'],
      ['discovery', 'apply', 'admin_required', 'apply by cluster moss, from r'],
    ])
  })

  it('lets its own clients make changes if there is no admin token', () => {
    const { visibility } = start()
    expect(() =>
      visibility.access.admitChange('apply', visibility.viewerOf(), client),
    ).not.toThrow()
  })

  it('recognizes the admin token and no other, of any length', () => {
    const { viewers } = start({ discoveryAdminToken: 'root' }).visibility
    const tokens = ['root', 'toor', 'rooted']
    expect(tokens.map((token) => viewers.identify({ authorization: token }).isAdmin)).toEqual([
      true,
      false,
      false,
    ])
  })
})
