import { describe, expect, it } from 'vitest'
import { RawJson } from '../../wire/index.ts'
import { provenTenant, type TenantProofs, tenantMember } from './tenant-metadata.ts'

const proofs: TenantProofs = {
  prove: (tenant, requestId, command) => (tenant === 't1' ? `${requestId}/${command}` : undefined),
  holds: (tenant, proof, requestId, command) =>
    tenant === 't1' && proof === `${requestId}/${command}`,
}
const metadata = (tenant: string | null) =>
  new RawJson(`{"deadline_ms":1${tenantMember(proofs, tenant, 'r1', 'rpc_describe')}}`)

describe('the tenant of a call', () => {
  it('is known to the receiver, but only for that command of that request', () => {
    expect(provenTenant(proofs, metadata('t1'), 'r1', 'rpc_describe')).toBe('t1')
    expect(provenTenant(proofs, metadata('t1'), 'r2', 'rpc_describe')).toBeNull()
    expect(provenTenant(proofs, metadata('t1'), 'r1', 'queue_delete')).toBeNull()
  })

  it('is null without a valid proof, or if proofs cannot be verified', () => {
    expect(metadata('t2').text).toBe('{"deadline_ms":1}')
    expect(metadata(null).text).toBe('{"deadline_ms":1}')
    for (const shown of ['"t1"', '["t1"]', '["t1",7]', '["t1","made up"]', 'null']) {
      expect(
        provenTenant(proofs, new RawJson(`{"viewer_tenant":${shown}}`), 'r1', 'rpc_describe'),
      ).toBeNull()
    }
    expect(provenTenant(undefined, metadata('t1'), 'r1', 'rpc_describe')).toBeNull()
  })
})
