/**
 * Carries the tenant of a call in the metadata of its headers. Python nodes pass the metadata on
 * without reading it.
 */
import type { RawJson } from '../../wire/index.ts'

/** Proves to other nodes that a tenant was verified, and checks their proofs. */
export interface TenantProofs {
  /** Returns a proof for one request, or undefined if none can be made. */
  prove(tenant: string, requestId: string, command: string): string | undefined
  holds(tenant: string, proof: string, requestId: string, command: string): boolean
}

const MEMBER = '"viewer_tenant"'

/**
 * Returns the JSON member for a tenant, with a leading comma. Returns an empty string if there is
 * no tenant or no proof.
 */
export function tenantMember(
  proofs: TenantProofs | undefined,
  tenant: string | null,
  requestId: string,
  command: string,
): string {
  const proof = tenant === null ? undefined : proofs?.prove(tenant, requestId, command)
  return proof === undefined ? '' : `,${MEMBER}:${JSON.stringify([tenant, proof])}`
}

/** Returns the tenant for which the metadata has a valid proof, or null if there is none. */
export function provenTenant(
  proofs: TenantProofs | undefined,
  { text }: RawJson,
  requestId: string,
  command: string,
): string | null {
  if (proofs === undefined || !text.includes(MEMBER)) return null
  const { viewer_tenant: shown } = JSON.parse(text) as { readonly viewer_tenant?: unknown }
  if (!Array.isArray(shown)) return null
  const [tenant, proof] = shown as unknown[]
  return typeof tenant === 'string' &&
    typeof proof === 'string' &&
    proofs.holds(tenant, proof, requestId, command)
    ? tenant
    : null
}
