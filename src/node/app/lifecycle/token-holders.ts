/**
 * Identifies the named users of the monitoring service. They are the holders of signed tokens, and
 * of static tokens, keys and certificates to which the settings assign a role.
 */

import type { NodeTokens } from '../../../cluster/tokens/index.ts'
import type { Settings } from '../../../core/settings/index.ts'
import type { RemoteIdentity } from '../../../core/transport/index.ts'
import {
  bearerOf,
  type FindHolder,
  type FoundHolder,
  type ShownCredentials,
} from '../../../observe/http-api/index.ts'

export interface TokenHoldersDeps {
  readonly settings: Pick<Settings, 'tokenRights'>
  readonly tokens: Pick<NodeTokens, 'areAccepted' | 'read' | 'refusalOf'>
  /** Returns the holder of a static token or key, as a fabric listener would identify it. */
  fixedHolder(headers: Readonly<Record<string, string>>): RemoteIdentity | undefined
}

/** Returns undefined if no credential has a role and signed tokens are not accepted. */
export function tokenHolders({
  fixedHolder,
  settings: { tokenRights },
  tokens,
}: TokenHoldersDeps): FindHolder | undefined {
  const hasRoles = Object.values(tokenRights).some(({ role }) => role !== null)
  if (!hasRoles && !tokens.areAccepted) return undefined

  function fixed({ apiKey, authorization }: ShownCredentials): FoundHolder {
    const headers = {
      ...(authorization !== undefined && { authorization }),
      ...(apiKey !== undefined && { 'x-api-key': apiKey }),
    }
    const name = fixedHolder(headers)?.name
    if (name === undefined) return undefined
    const role = tokenRights[name]?.role ?? null
    if (role === null)
      return { refusal: `${name} has no role here: set role in token_rights.${name}` }
    return { name, role, isValid: () => fixedHolder(headers)?.name === name }
  }

  return async (shown) => {
    const { certificate: name } = shown
    // A certificate without a role is not a reason to refuse, because the caller may also have a
    // token.
    const role = (name === undefined ? undefined : tokenRights[name]?.role) ?? null
    if (name !== undefined && role !== null) return { name, role, isValid: () => true }
    const found = fixed(shown)
    const text = bearerOf(shown.authorization)
    if (found !== undefined || text === undefined) return found
    const token = await tokens.read(text)
    if (token === undefined || 'refusal' in token) return token
    return {
      name: token.name,
      role: token.role,
      isValid: () => tokens.refusalOf(token) === undefined,
    }
  }
}
