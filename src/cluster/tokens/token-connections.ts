/**
 * Admits fabric clients that present signed tokens, and closes their connections when the token is
 * no longer valid.
 */
import type { Cancel, Env } from '../../core/base/index.ts'
import { fabricLimits, type Settings } from '../../core/settings/index.ts'
import type { AccessOptions, Connection, RemoteIdentity } from '../../core/transport/index.ts'
import type { NodeTokens } from './node-tokens.ts'
import type { TokenRenewals } from './token-renewals.ts'

interface Session {
  readonly connection: Connection
  disconnect(reason: string): void
}

/** How often connections are checked for expired tokens. */
const CHECK_MS = 10_000

/** Returns undefined if this node accepts no signed tokens. */
export function signedTokenReader(
  { tokenRights }: Pick<Settings, 'tokenRights'>,
  tokens: NodeTokens,
): AccessOptions['readSigned'] {
  if (!tokens.areAccepted) return undefined
  const listed = fabricLimits(tokenRights)
  return async (text) => {
    const token = await tokens.read(text)
    if (token === undefined) return undefined
    if ('refusal' in token) return { reason: token.refusal }
    const { expiresAt, id, name, role } = token
    if (role !== 'admin' && !Object.hasOwn(listed, name))
      return {
        reason: `${name} may use only the dashboard and its API: list further rights in token_rights.${name}`,
      }
    return { method: 'bearer', name, role: 'client', token: { id, expiresAt } }
  }
}

/**
 * Closes connections whose token has expired or been revoked.
 * @returns A function that stops the checks.
 */
export function endWithTokens(
  timers: Env['timers'],
  tokens: NodeTokens,
  open: () => Iterable<Session>,
  renewals?: TokenRenewals,
): Cancel {
  function check(): void {
    for (const session of open()) {
      const { connection } = session
      const { name = '' } = connection.identity
      const token = renewals?.tokenOf(connection) ?? connection.identity.token
      const refusal = token && tokens.refusalOf({ ...token, name })
      if (refusal !== undefined) session.disconnect(refusal)
      else renewals?.askIfDue(connection)
    }
  }
  if (!tokens.areAccepted) return () => {}
  const stops = [tokens.observe(check), timers.every(CHECK_MS, check)]
  return () => {
    for (const stop of stops) stop()
  }
}

/** Returns whether a client was admitted by a token of `auth_tokens` or `auth_token_file`. */
export function isStaticToken({ method, role, token }: RemoteIdentity): boolean {
  return method === 'bearer' && role === 'client' && token === undefined
}

/** Closes the connections of clients whose token has left `auth_token_file`. */
export function endWithdrawn(open: Iterable<Session>, names: readonly string[]): void {
  for (const session of open) {
    const { identity } = session.connection
    if (isStaticToken(identity) && names.includes(identity.name ?? ''))
      session.disconnect('the token was withdrawn')
  }
}
