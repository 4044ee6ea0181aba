/**
 * Builds the list of signed tokens, from what one node knows or by merging what several nodes know.
 */
import type { TokenRow } from '../../core/wire/index.ts'
import type { NodeTokens } from './node-tokens.ts'

/** Lists the tokens that were created or used on this node, or revoked on any node. */
export function ownTokenRows({
  known,
  revoked,
}: Pick<NodeTokens, 'known' | 'revoked'>): readonly TokenRow[] {
  const revokedRows = revoked.map(
    (one): TokenRow => ({
      token_id: one.id,
      name: one.name,
      role: null,
      created_at: null,
      created_by: null,
      expires_at: one.expires_at,
      used_at: null,
      revoked_at: one.at,
      revoked_by: one.by,
    }),
  )
  const knownRows = known.map(
    (one): TokenRow => ({
      token_id: one.id,
      name: one.name,
      role: one.role,
      created_at: one.issuedAt,
      created_by: one.createdBy,
      expires_at: one.expiresAt,
      used_at: one.usedAt,
      revoked_at: null,
      revoked_by: null,
    }),
  )
  return mergedTokenRows([...knownRows, ...revokedRows])
}

/** Merges the rows into one per token, ordered by latest expiry first. */
export function mergedTokenRows(rows: readonly TokenRow[]): readonly TokenRow[] {
  return [...Map.groupBy(rows, (row) => row.token_id).values()]
    .map((same) => same.reduce(merged))
    .sort((a, b) => b.expires_at - a.expires_at || (a.token_id < b.token_id ? -1 : 1))
}

function merged(a: TokenRow, b: TokenRow): TokenRow {
  return {
    token_id: a.token_id,
    name: a.name || b.name,
    role: a.role ?? b.role,
    created_at: a.created_at ?? b.created_at,
    created_by: a.created_by ?? b.created_by,
    // A row without a role comes from a revocation, whose expiry is only a guess if the revoking
    // node did not know the token.
    expires_at: a.role === null ? b.expires_at : a.expires_at,
    used_at: a.used_at === null ? b.used_at : Math.max(a.used_at, b.used_at ?? 0),
    revoked_at: a.revoked_at ?? b.revoked_at,
    revoked_by: a.revoked_by ?? b.revoked_by,
  }
}
