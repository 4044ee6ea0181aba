/**
 * The tenant of a call, in the metadata of its headers. Older nodes pass the metadata on unread.
 */
import type { RawJson } from '../../wire/index.ts'

/** Proves to other nodes that a tenant was verified, and checks their proofs. */
export interface TenantProofs {
  /** Undefined: there is no proof. */
  prove(tenant: string, requestId: string, command: string): string | undefined
  holds(tenant: string, proof: string, requestId: string, command: string): boolean
}

const MEMBER = '"viewer_tenant"'

/** The member to add to an object that has others; empty without a tenant or a proof. */
export function tenantMember(
  proofs: TenantProofs | undefined,
  tenant: string | null,
  requestId: string,
  command: string,
): string {
  const proof = tenant === null ? undefined : proofs?.prove(tenant, requestId, command)
  return proof === undefined ? '' : `,${MEMBER}:${JSON.stringify([tenant, proof])}`
}

/** The tenant that the metadata prove; null: none. */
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
