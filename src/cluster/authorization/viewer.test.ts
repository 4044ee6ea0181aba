import { describe, expect, it } from 'vitest'
import { type TenantOptions, Viewers, viewerLabel } from './viewer.ts'

const off: TenantOptions = {
  enabled: false,
  allowRequestOverride: true,
  defaultId: null,
  header: null,
  credentials: [],
  adminToken: null,
}
const credentials = [
  { tenantId: 't1', token: 'tok', scheme: 'Bearer' },
  { tenantId: 't2', token: 'key', scheme: 'api-key' },
]

function tenant(options: Partial<TenantOptions>, headers: Record<string, string>): string | null {
  return new Viewers({ ...off, enabled: true, ...options }, (a, b) => a === b).identify(headers)
    .tenantId
}

describe('the tenant of a connection', () => {
  it('is the tenant whose credential the connection presents', () => {
    const shown = (headers: Record<string, string>) =>
      tenant({ credentials, header: 'x-tenant' }, headers)
    expect(shown({ authorization: 'Bearer tok' })).toBe('t1')
    expect(shown({ authorization: 'bEARER tok' })).toBe('t1')
    expect(shown({ authorization: 'tok' })).toBe('t1')
    expect(shown({ authorization: 'Basic tok' })).toBeNull()
    expect(shown({ authorization: 'Bearer key' })).toBeNull()
    expect(shown({ 'x-api-key': 'key' })).toBe('t2')
    expect(shown({ authorization: 'Bearer wrong', 'x-api-key': 'key' })).toBe('t2')
    expect(shown({ 'x-api-key': 'tok' })).toBeNull()
  })

  it('is not taken from a trusted header once credentials are configured', () => {
    expect(tenant({ header: 'x-tenant' }, { 'x-tenant': ' acme , other' })).toBe('acme')
    expect(tenant({ header: 'x-tenant', credentials }, { 'x-tenant': 'acme' })).toBeNull()
    expect(tenant({ header: null }, { 'x-tenant': 'acme' })).toBeNull()
    expect(tenant({ header: 'x-tenant' }, { 'x-tenant': ' ' })).toBeNull()
  })

  it('is null while tenant separation is off', () => {
    expect(tenant({ enabled: false, credentials }, { authorization: 'Bearer tok' })).toBeNull()
  })
})

describe('the viewer of a request', () => {
  const viewer = (options: Partial<TenantOptions>, viewerTenant: string | null, request: object) =>
    new Viewers({ ...off, ...options }, () => false).of(
      { viewerCluster: 'moss', viewerTenant },
      { ...request },
    )

  it('belongs to the cluster it is bound to, whichever cluster the request claims', () => {
    expect(viewer({}, null, { viewer_cluster_id: 'fern' })).toEqual({
      clusterId: 'moss',
      tenantId: null,
    })
  })

  it('has the tenant of its connection, else the tenant it names if that is allowed, else the default', () => {
    const tenantOf = (options: Partial<TenantOptions>, bound: string | null) =>
      viewer({ enabled: true, defaultId: 'public', ...options }, bound, {
        viewer_tenant_id: 'named',
      }).tenantId
    expect(tenantOf({}, 'bound')).toBe('bound')
    expect(tenantOf({}, null)).toBe('named')
    expect(tenantOf({ allowRequestOverride: false }, null)).toBe('public')
    expect(tenantOf({ enabled: false }, null)).toBeNull()
  })

  it('is labelled by tenant, or by cluster if it has no tenant', () => {
    expect([
      viewerLabel({ clusterId: 'a', tenantId: 't' }),
      viewerLabel({ clusterId: 'a', tenantId: null }),
    ]).toEqual(['tenant:t', 'cluster:a'])
  })
})

describe('the admin', () => {
  it('is any caller that presents the admin token as a bearer token or API key', () => {
    const isAdmin = (adminToken: string | null, headers: Record<string, string>) =>
      new Viewers({ ...off, adminToken }, (a, b) => a === b).identify(headers).isAdmin
    expect(isAdmin('root', { authorization: 'Bearer root' })).toBe(true)
    expect(isAdmin('root', { 'x-api-key': 'root' })).toBe(true)
    expect(isAdmin('root', { authorization: 'Bearer other' })).toBe(false)
    expect(isAdmin('root', {})).toBe(false)
    expect(isAdmin(null, { authorization: 'Bearer ' })).toBe(false)
  })
})
