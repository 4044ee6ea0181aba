/**
 * Decides what a caller may do with this node's log: the same as at this node's own monitoring
 * service, whichever node has relayed the request.
 *
 * The relay never passes a token on, because a peer could keep it. It sends short checksums of the
 * secrets with which it verifies that caller, and this node accepts the caller only if it has the
 * same secrets. The checksums detect different settings. They do not authenticate the relay, which
 * its link has done.
 */
import { createHmac } from 'node:crypto'
import type { NodeTokens } from '../../../cluster/tokens/index.ts'
import type { Settings } from '../../../core/settings/index.ts'
import type { ManagementRole } from '../../../core/wire/index.ts'
import type { LogsCaller } from '../../../observe/http-api/index.ts'
import { isOpenTo } from '../nodes/node-logs.ts'

export interface RelayedCaller extends Omit<LogsCaller, 'hasLocalToken'> {
  /** The id of the relay. */
  readonly through: string
  readonly checksums: readonly string[]
}

export type LogRight = 'none' | 'read' | 'switch'

/** How this node verifies the holder of a name, and the highest role that the holder can have. */
interface Verifier {
  readonly secrets: readonly string[]
  readonly role: ManagementRole
}

/** A longer checksum would let a peer confirm its guess of a weak token. */
const CHECKSUM_DIGITS = 4

export class LogRights {
  readonly #settings: Settings
  readonly #tokens: Pick<NodeTokens, 'keyDigests'>

  constructor(settings: Settings, tokens: Pick<NodeTokens, 'keyDigests'>) {
    this.#settings = settings
    this.#tokens = tokens
  }

  /** Returns the right of a caller that this node's monitoring service has admitted. */
  ofAdmitted({ role }: LogsCaller): LogRight {
    return isOperator(role) || !this.#settings.monitoringRequireToken ? 'switch' : 'read'
  }

  ofRelayed({ checksums, isLocal, name, role }: RelayedCaller): LogRight {
    const isOpen = isOpenTo(isLocal ? 'machine' : 'anybody', this.#settings)
    if (isOpen && !this.#settings.monitoringRequireToken) return 'switch'
    const own = this.checksumsOf(name)
    const isKnown = checksums.length > 0 && checksums.every((one) => own.includes(one))
    if (role === null || !isKnown) return isOpen ? 'read' : 'none'
    return isOperator(role) && isOperator(this.#verifierOf(name).role) ? 'switch' : 'read'
  }

  checksumsOf(name: string): readonly string[] {
    return this.#verifierOf(name).secrets.map((secret) =>
      createHmac('sha256', secret)
        .update(this.#settings.clusterId)
        .digest('hex')
        .slice(0, CHECKSUM_DIGITS),
    )
  }

  #verifierOf(name: string): Verifier {
    const { apiKeys, authTokens, monitoringReadToken, monitoringToken } = this.#settings
    if (name === 'monitoring_token') return { secrets: texts(monitoringToken), role: 'admin' }
    if (name === 'monitoring_read_token')
      return { secrets: texts(monitoringReadToken), role: 'reader' }
    const role = this.#settings.tokenRights[name]?.role
    // A certificate, or a token from a file, is known here only by its name.
    if (role) return { secrets: texts(name, authTokens[name], apiKeys[name]), role }
    const audience = this.#settings.tokenAudience ?? ''
    return { secrets: this.#tokens.keyDigests.map((key) => key + audience), role: 'admin' }
  }
}

function isOperator(role: ManagementRole | null): boolean {
  return role === 'operator' || role === 'admin'
}

function texts(...values: readonly unknown[]): string[] {
  return values.filter((value) => typeof value === 'string')
}
