/**
 * Callers that are connected to another node, where their names are not those of this cluster, or
 * nobody proves them.
 */
import { RPC_CODES, RpcError } from '../../wire/index.ts'
import type { Caller } from '../call.ts'

interface RemoteCallerInit {
  /** The neighbour that passed the call on: its node id, or the id of its connection. */
  readonly from: string
  /** Default: `from`. */
  readonly remote?: string
  readonly viewerCluster: string
  readonly viewerTenant: string | null
  /** Cluster of the caller, as far as this node can tell. */
  readonly cluster: string
  /** Of its credential there; undefined: no node that this one believes has named it. */
  readonly name?: string | undefined
}

/**
 * A caller whose name a rule must not mistake for "none": `credential !== 'pages'` would admit
 * null. A rule that reads what this node does not know ends the call with 403. The names are
 * accessors of the class, so that copies and logs of a caller leave them out.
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

  /** @throws RpcError 403 always: it has no name among the credentials of this cluster */
  get credential(): null {
    const identity = this.knownIdentity
    throw identity === null
      ? unproved(this.remote)
      : forbidden(`${identity} is a client of another cluster: rules find it in caller.identity`)
  }

  /** @throws RpcError 403 without a proved name */
  get identity(): string {
    const identity = this.knownIdentity
    if (identity === null) throw unproved(this.remote)
    return identity
  }

  /** The same, or null. */
  get knownIdentity(): string | null {
    return this.#name === undefined ? null : `${this.#cluster}/${this.#name}`
  }

  /** Name and cluster apart. */
  get origin(): { readonly cluster: string; readonly name: string | undefined } {
    return { cluster: this.#cluster, name: this.#name }
  }
}

/**
 * The name of a caller for lists, logs and records: null where there is none, or nobody proves it.
 */
export function knownIdentity(caller: Pick<Caller, 'identity'>): string | null {
  return caller instanceof RemoteCaller ? caller.knownIdentity : caller.identity
}

/** Cluster of a caller that nobody proves; undefined for all others. */
export function unprovedCluster(caller: object): string | undefined {
  if (!(caller instanceof RemoteCaller)) return undefined
  const { cluster, name } = caller.origin
  return name === undefined ? cluster : undefined
}

function unproved(from: string): RpcError {
  return forbidden(
    `nobody proves who the caller behind ${from} is: that takes this release on all nodes between, and peer_auth_tokens`,
  )
}

export function forbidden(why: string): RpcError {
  return new RpcError(
    { code: RPC_CODES.forbidden, message: 'forbidden', details: `ForbiddenError: ${why}` },
    why,
  )
}
