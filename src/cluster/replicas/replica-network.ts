/**
 * The network of a node with `database_url`. It hands over a connection between replicas only after
 * the challenge.
 */
import { isSameNodeUrl } from '../../core/base/index.ts'
import type { Settings } from '../../core/settings/index.ts'
import type { RegisteredReplica } from '../../core/storage/index.ts'
import {
  AccessDeniedError,
  type AccessOptions,
  type AccessPolicy,
  type AccessRefused,
  type AccessRequest,
  type Connection,
  type DialOptions,
  type Listener,
  type ListenOptions,
  type Network,
  type RemoteIdentity,
  TransportConnectionError,
} from '../../core/transport/index.ts'
import { type Challenge, claimIn } from './challenge.ts'

export interface Registry {
  /** Finds another replica. It reads the database again before it gives up, and never rejects. */
  find(isMeant: (replica: RegisteredReplica) => boolean): Promise<RegisteredReplica | undefined>
}

export interface ReplicaNetworkDeps {
  readonly network: Network
  readonly settings: Pick<
    Settings,
    'anonymousAccess' | 'peerApiKey' | 'peerAuthToken' | 'tlsRequireClientCert'
  >
  readonly registry: Registry
  readonly challenge: Challenge
  readonly onRefused: NonNullable<AccessOptions['onRefused']>
}

const UNKNOWN_REPLICA: AccessRefused = {
  status: 401,
  reason: 'This replica is not registered in the database of this node',
}
const WRONG_KEY: AccessRefused = {
  status: 401,
  reason:
    'The replica has not answered its challenge with the key that it has registered: check that both have the same database and cluster_id',
}

export class ReplicaNetwork implements Network {
  readonly #deps: ReplicaNetworkDeps
  /** The claims of admitted handshakes. Their connections still have to pass the challenge. */
  readonly #claims = new WeakMap<RemoteIdentity, Parameters<Challenge['answer']>[1]>()

  constructor(deps: ReplicaNetworkDeps) {
    this.#deps = deps
  }

  listen(options: ListenOptions, accept: (connection: Connection) => void): Promise<Listener> {
    const access = this.#guarded(options.access as AccessPolicy)
    return this.#deps.network.listen({ ...options, access }, (connection) => {
      const { headers, identity, remote } = connection
      const claim = this.#claims.get(identity)
      if (claim === undefined) return accept(connection)
      this.#deps.challenge.answer(connection, claim, (isProved) => {
        if (isProved) return accept(connection)
        const remoteAddress = remote.replace(/:\d+$/, '')
        this.#deps.onRefused(WRONG_KEY, { remoteAddress, headers, path: '/' })
      })
    })
  }

  async dial(url: string, options: DialOptions = {}): Promise<Connection> {
    const { challenge, network, registry, settings } = this.#deps
    const isThere = ({ urls }: RegisteredReplica): boolean =>
      urls.some((one) => isSameNodeUrl(one, url))
    if ((await registry.find(isThere)) !== undefined)
      return challenge.dial(
        (authToken) => network.dial(url, { ...options, authToken }),
        (id) => registry.find((replica) => replica.id === id && isThere(replica)),
      )
    // A node trusts the nodes that it dials, and any host may have inherited a replica's address.
    const { anonymousAccess, peerApiKey, peerAuthToken, tlsRequireClientCert } = settings
    const hasCredential = peerAuthToken !== null || peerApiKey !== null || tlsRequireClientCert
    if (hasCredential || anonymousAccess.includes('nodes')) return network.dial(url, options)
    await this.#probe(url, options)
    throw new TransportConnectionError(
      `no replica has registered ${url} in the database. To link with other nodes, set peer_auth_token`,
      { code: 'NO_CREDENTIAL' },
    )
  }

  /**
   * Rejects unless something answers at an address. The doctor needs that error to tell a frozen
   * replica from one that has ended. The connection carries no token, and is closed unread.
   */
  async #probe(url: string, { connectTimeoutMs, signal, tls }: DialOptions): Promise<void> {
    try {
      const connection = await this.#deps.network.dial(url, { connectTimeoutMs, signal, tls })
      connection.attach({ message() {}, malformed() {}, close() {} })
      connection.close()
    } catch (error) {
      if (!(error instanceof AccessDeniedError)) throw error
    }
  }

  #guarded(access: AccessPolicy): AccessPolicy {
    return {
      ...(access.credentialsRequired === true && { credentialsRequired: true }),
      proxies: access.proxies,
      check: (request) => access.check(request),
      checkSigned: (request) => this.#checkClaim(request) ?? access.checkSigned?.(request),
    }
  }

  /** Returns undefined if the request does not claim to come from a replica. */
  #checkClaim(request: AccessRequest): Promise<RemoteIdentity | AccessRefused> | undefined {
    const claim = claimIn(request.headers)
    if (claim === undefined) return undefined
    return this.#deps.registry
      .find(({ id }) => id === claim.id)
      .then((replica) => {
        if (replica === undefined) return this.#refuse(UNKNOWN_REPLICA, request)
        const identity: RemoteIdentity = { method: 'bearer', name: 'replica', role: 'node' }
        this.#claims.set(identity, { ...claim, publicKey: replica.publicKey })
        return identity
      })
  }

  #refuse(refused: AccessRefused, request: AccessRequest): AccessRefused {
    this.#deps.onRefused(refused, request)
    return refused
  }
}
