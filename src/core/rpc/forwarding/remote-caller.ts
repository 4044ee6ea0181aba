/**
 * Represents a caller that is connected to another node, and that either belongs to another cluster
 * or has an identity that no node vouches for.
 */
import type { User } from '../../base/index.ts'
import { RPC_CODES, RpcError } from '../../wire/index.ts'
import type { Caller } from '../call.ts'

interface RemoteCallerInit {
  /** The neighbour that relayed the call, as its node id or the id of its connection. */
  readonly from: string
  /** Defaults to `from`. */
  readonly remote?: string
  readonly viewerCluster: string
  readonly viewerTenant: string | null
  /** The caller's cluster, as far as this node can tell. */
  readonly cluster: string
  /**
   * The name of the caller's credential in that cluster, or undefined if no trusted node has named
   * it.
   */
  readonly name?: string | undefined
}

/**
 * A caller whose unknown name must not be mistaken for "no credential". A rule such as `credential
 * !== 'pages'` would admit null, so reading a name that this node does not know fails the call with
 * 403 instead. The names are accessors on the class, so that copying or logging a caller skips
 * them.
 */
export class RemoteCaller implements Caller {
  readonly connectionId: string
  readonly remote: string
  readonly viewerCluster: string
  readonly viewerTenant: string | null
  readonly isAdmin = false
  readonly #cluster: string
  readonly #name: string | undefined

  constructor({ cluster, from, name, remote, viewerCluster, viewerTenant }: RemoteCallerInit) {
    this.connectionId = from
    this.remote = remote ?? from
    this.viewerCluster = viewerCluster
    this.viewerTenant = viewerTenant
    this.#cluster = cluster
    this.#name = name
  }

  /**
   * @throws {RpcError} Always, with code 403, because this caller has none of this cluster's
   *   credentials.
   */
  get credential(): null {
    const identity = this.knownIdentity
    throw identity === null
      ? unproved(this.remote)
      : forbidden(`${identity} is a client of another cluster: rules find it in caller.identity`)
  }

  /** @throws {RpcError} With code 403 if no trusted node has named the caller. */
  get identity(): string {
    const identity = this.knownIdentity
    if (identity === null) throw unproved(this.remote)
    return identity
  }

  /** @throws {RpcError} With code 403 if no trusted node has named the caller. */
  get user(): undefined {
    if (this.#name === undefined) throw unproved(this.remote)
    return undefined
  }

  /** Like `identity`, but null instead of an error if the caller's name is unknown. */
  get knownIdentity(): string | null {
    return this.#name === undefined ? null : `${this.#cluster}/${this.#name}`
  }

  /** The caller's cluster and name as separate values. */
  get origin(): { readonly cluster: string; readonly name: string | undefined } {
    return { cluster: this.#cluster, name: this.#name }
  }
}

/**
 * Returns a caller's name for listings, logs and audit records, without throwing. It is null if the
 * caller has no name or no trusted node has named it.
 */
export function knownIdentity(caller: Pick<Caller, 'identity'>): string | null {
  return caller instanceof RemoteCaller ? caller.knownIdentity : caller.identity
}

/** Like `caller.user`, but returns undefined instead of throwing for an unproved caller. */
export function knownUser(caller: object): User | undefined {
  const { user } = caller instanceof RemoteCaller ? NO_USER : (caller as Caller)
  return user
}

const NO_USER = { user: undefined }

/**
 * Returns the cluster of a caller that no trusted node has named, and undefined for every other
 * caller.
 */
export function unprovedCluster(caller: object): string | undefined {
  if (!(caller instanceof RemoteCaller)) return undefined
  const { cluster, name } = caller.origin
  return name === undefined ? cluster : undefined
}

function unproved(from: string): RpcError {
  return forbidden(
    `the identity of the caller behind ${from} cannot be verified: all nodes in between must be TypeScript nodes with peer_auth_tokens`,
  )
}

export function forbidden(why: string): RpcError {
  return new RpcError(
    { code: RPC_CODES.forbidden, message: 'forbidden', details: `ForbiddenError: ${why}` },
    why,
  )
}
