/** What a node refuses while `NODE_ENV` is `production`. */
import type { Settings } from '../../../core/settings/index.ts'
import { InvalidOptionError, NoStorageError } from '../../../core/wire/index.ts'
import type { NodeDeps } from './node-api.ts'

type Variables = Readonly<Record<string, string | undefined>>

/**
 * Applies the rules of production to a node that is being created.
 * @returns Whether the node must refuse to hold queues. It may still use those of other nodes.
 * @throws {InvalidOptionError} If the settings are only for development.
 * @throws {NoStorageError} If the settings ask for state that a restart would lose.
 */
export function checkProduction(settings: Settings, { environment, network }: NodeDeps): boolean {
  if (![process.env, environment ?? {}].some(isProduction)) return false
  if (settings.development)
    throw new InvalidOptionError(
      'the setting development lets every local process read payloads and change the node, so it is refused while NODE_ENV is production: turn it on only for your development server',
    )
  // The nodes of a test fabric have their own network, and end with their test.
  if (settings.persistenceConfig !== null || network !== undefined) return false
  if (settings.enableLedger) throw new NoStorageError('a ledger')
  if (settings.tokenKeyFiles.length > 0)
    throw new NoStorageError('the revocations of personal tokens')
  return true
}

function isProduction({ NODE_ENV }: Variables): boolean {
  return NODE_ENV?.trim().toLowerCase() === 'production'
}
