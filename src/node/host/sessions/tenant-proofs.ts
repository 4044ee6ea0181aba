/**
 * Proves the tenant of calls that go to other nodes. A node does not simply trust another node's
 * claim. The tenant's name is sent with a proof that the sender holds the tenant's credential,
 * which both nodes have in their settings. Anyone who can create the proof could equally present
 * the credential. A proof is valid for one command of one request.
 */
import { createHmac, timingSafeEqual } from 'node:crypto'
import type { TenantProofs } from '../../../core/rpc/index.ts'
import type { Settings } from '../../../core/settings/index.ts'

export function createTenantProofs({
  discoveryTenantCredentials: credentials,
  discoveryTenantMode,
}: Pick<Settings, 'discoveryTenantCredentials' | 'discoveryTenantMode'>): TenantProofs | undefined {
  if (!discoveryTenantMode || credentials.length === 0) return undefined
  return {
    prove(tenant, requestId, command) {
      const credential = credentials.find(({ tenantId }) => tenantId === tenant)
      return (
        credential && proofOf(credential.token, tenant, requestId, command).toString('base64url')
      )
    },
    holds(tenant, proof, requestId, command) {
      const shown = Buffer.from(proof, 'base64url')
      return credentials.some(({ tenantId, token }) => {
        if (tenantId !== tenant) return false
        const expected = proofOf(token, tenant, requestId, command)
        return shown.length === expected.length && timingSafeEqual(shown, expected)
      })
    },
  }
}

function proofOf(token: string, tenant: string, requestId: string, command: string): Buffer {
  return createHmac('sha256', token)
    .update(JSON.stringify(['mpreg tenant', tenant, requestId, command]))
    .digest()
}
