import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../core/base/index.ts'
import type { Caller } from '../../core/rpc/index.ts'
import { type AccessAuditEntry, type NamespaceRule, RpcError } from '../../core/wire/index.ts'
import { Access, type AccessOptions } from './access.ts'
import { createAuditTrail } from './audit.ts'
import { NamespacePolicy } from './policy.ts'
import { createRateLimit } from './rate-limit.ts'
import { readRules } from './rules.ts'

const moss = { clusterId: 'moss', tenantId: null }
const nobody: Caller = {
  connectionId: 'c1',
  remote: 'test',
  viewerCluster: 'moss',
  viewerTenant: null,
  credential: null,
  identity: null,
  isAdmin: false,
}

/** Creates an access gate whose policy has the given rules. */
function gate(options: Partial<AccessOptions> = {}, ...rules: Partial<NamespaceRule>[]) {
  const { clock } = createVirtualEnv({ seed: 1, startWall: 1_700_000_000 })
  const denied: AccessAuditEntry[] = []
  const policy = new NamespacePolicy({
    enabled: true,
    defaultAllow: true,
    rules: readRules(rules).rules,
  })
  const access = new Access(
    { clock, policy, onDenied: (audited) => denied.push(audited) },
    {
      callsMax: 0,
      windowSeconds: 60,
      keysMax: 10,
      auditEntriesMax: 10,
      adminRequired: false,
      ...options,
    },
  )
  return { access, denied }
}

describe('the rate limit', () => {
  it('allows a fixed number of calls in any window, and reports how long to wait for the next', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const limit = createRateLimit(env.clock, { callsMax: 2, windowSeconds: 10, keysMax: 5 })
    expect(limit.take('a')).toBeUndefined()
    await env.advance(4_000)
    expect(limit.take('a')).toBeUndefined()
    expect(limit.take('a')).toBe(6_000)
    expect(limit.take('b')).toBeUndefined()
    await env.advance(6_000)
    // The rejected call did not count.
    expect(limit.take('a')).toBeUndefined()
    expect(limit.take('a')).toBe(4_000)
  })

  it.each([
    { callsMax: 0, windowSeconds: 60 },
    { callsMax: 1, windowSeconds: 0 },
  ])('is off with %o', (options) => {
    const limit = createRateLimit(createVirtualEnv({ seed: 1 }).clock, { ...options, keysMax: 5 })
    for (let call = 0; call < 100; call++) expect(limit.take('a')).toBeUndefined()
  })

  it('limits its number of keys by evicting idle keys first, then the least recently used', async () => {
    const env = createVirtualEnv({ seed: 1 })
    const limit = createRateLimit(env.clock, { callsMax: 1, windowSeconds: 10, keysMax: 2 })
    limit.take('idle')
    await env.advance(10_000)
    limit.take('a')
    limit.take('b')
    expect(limit.evictedEarly).toBe(0)
    limit.take('c')
    expect(limit.evictedEarly).toBe(1)
    expect(limit.take('b')).toBe(10_000)
    expect(limit.take('a')).toBeUndefined()
  })
})

describe('the audit trail', () => {
  it('keeps the latest entries, oldest first, and counts every entry', () => {
    const trail = createAuditTrail<number>(3)
    for (const entry of [1, 2, 3, 4, 5]) trail.add(entry)
    expect([
      trail.latest(),
      trail.latest(2),
      trail.latest(9),
      trail.latest(0),
      trail.latest(-1),
      trail.total,
    ]).toEqual([[3, 4, 5], [4, 5], [3, 4, 5], [], [], 5])
  })

  it('keeps no entries when its capacity is zero', () => {
    const trail = createAuditTrail<number>(0)
    trail.add(1)
    expect([trail.latest(), trail.total]).toEqual([[], 1])
  })
})

describe('the access gate', () => {
  it('refuses a call over the rate limit with 429, and records the denial', () => {
    const { access, denied } = gate({ callsMax: 2 })
    access.admit('catalog_query', moss, 'svc', nobody)
    access.admit('catalog_query', moss, 'svc', nobody)
    access.admit('catalog_query', { clusterId: 'moss', tenantId: 't' }, 'svc', nobody)
    access.admit('rpc_describe', moss, 'svc', nobody)
    let refusal: unknown
    try {
      access.admit('catalog_query', moss, 'svc', nobody)
    } catch (error) {
      refusal = error
    }
    expect((refusal as RpcError).toObject()).toEqual({
      code: 429,
      message: 'discovery_rate_limited',
      details:
        'catalog_query by viewer cluster:moss for namespace svc: the limit of 2 calls in 60 s is reached; ask again in 60.0 s',
    })
    const audited = {
      event: 'catalog_query',
      timestamp: 1_700_000_000,
      viewer_cluster_id: 'moss',
      namespace: 'svc',
      allowed: false,
      reason: 'rate_limited',
    }
    expect(denied).toEqual([audited])
    expect(access.denials()).toEqual([audited])
  })

  it('records denials only', () => {
    const { access } = gate({}, { namespace: 's', visibility: ['fern'] })
    expect(access.decide('catalog_query', moss, 's.a', nobody)).toEqual({
      allowed: false,
      reason: 'viewer_denied',
    })
    expect(
      access.decide('catalog_query', { clusterId: 'fern', tenantId: 't' }, 's.a', nobody).allowed,
    ).toBe(true)
    expect(access.denials()).toEqual([
      expect.objectContaining({ namespace: 's.a', reason: 'viewer_denied' }),
    ])
    access.decide('catalog_query', moss, 's.b', { ...nobody, identity: 'ci' })
    expect(access.denials(1)).toEqual([
      expect.objectContaining({ namespace: 's.b', viewer_credential: 'ci' }),
    ])
    expect(access.denialsTotal).toBe(2)
    expect(access.snapshot()).toEqual({ denials: { viewer_denied: 2 }, rate_limit_keys_evicted: 0 })
  })

  it('records grants if the operator enables that, and never evicts a denial for a grant', () => {
    const { access } = gate(
      { auditsGrants: true, auditEntriesMax: 2 },
      { namespace: 's', visibility: ['fern'] },
    )
    access.decide('catalog_query', moss, 's.a', nobody)
    for (const name of ['s.b', 's.c', 's.d'])
      access.decide('catalog_query', { clusterId: 'fern', tenantId: null }, name, nobody)
    const shown = (count?: number) =>
      access.decisions(count).map(({ allowed, namespace }) => `${namespace} ${allowed}`)
    expect([shown(3), shown(1), shown(0)]).toEqual([
      ['s.a false', 's.c true', 's.d true'],
      ['s.d true'],
      [],
    ])
    expect(access.denials()).toHaveLength(1)
    expect(access.denialsTotal).toBe(1)
  })

  it('requires the admin token for changes if one is configured', () => {
    gate().access.admitChange('namespace_policy_apply', moss, nobody)
    const { access } = gate({ adminRequired: true })
    access.admitChange('namespace_policy_apply', moss, { ...nobody, isAdmin: true })
    expect(() => access.admitChange('namespace_policy_apply', moss, nobody)).toThrow(RpcError)
    const open = gate({ clusterId: 'fern' }).access
    expect(() => open.admitChange('namespace_policy_apply', moss, nobody)).toThrow(RpcError)
    expect(() =>
      open.admitChange('namespace_policy_apply', { clusterId: 'fern', tenantId: 'acme' }, nobody),
    ).toThrow(RpcError)
    expect(access.denials()).toEqual([
      expect.objectContaining({ event: 'namespace_policy_apply', reason: 'admin_required' }),
    ])
  })
})
