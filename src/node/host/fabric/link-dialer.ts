/**
 * Opens connections to other nodes, using the configured credentials and limits, and only to
 * clusters that this node may dial.
 */

import { type Catalog, type Dialing, dialUrlOf, type Peers } from '../../../cluster/fabric/index.ts'
import { isEncryptedUrl, isSameNodeUrl } from '../../../core/base/index.ts'
import { givenName } from '../../../core/telemetry/index.ts'
import {
  type Connection,
  type DialOptions,
  type Network,
  TransportConnectionError,
} from '../../../core/transport/index.ts'
import type { Hubs } from '../../../federation/hubs/index.ts'
import type { NodeHost } from '../core/node-host.ts'
import { tlsFiles } from '../sessions/listeners.ts'
import { createDialLog } from './dial-log.ts'

interface Permission {
  readonly allowed: boolean
  readonly message: string
}

/** The fabric components that know where other nodes are. */
interface DialerParts {
  readonly peers: Peers
  readonly hubs: Hubs | undefined
  readonly dialing: Dialing
  readonly catalog: Catalog
  /** Configured peers. */
  readonly seeds: readonly string[]
}

export class LinkDialer {
  readonly #host: NodeHost
  readonly #network: Network
  readonly #options: DialOptions
  readonly #recordFailure: ReturnType<typeof createDialLog>
  #parts: DialerParts | undefined

  constructor(host: NodeHost, network: Network, nodeId: string) {
    const { env, refusals, settings } = host
    this.#host = host
    this.#network = network
    this.#recordFailure = createDialLog(env, refusals)
    this.#options = {
      kind: 'internal',
      node: { url: nodeId, name: givenName(settings.name) },
      limits: {
        messageBytesMax: settings.peerMessageBytesMax,
        streamBytesMax: settings.streamBytesMax,
        sendBufferBytesMax: settings.sendBufferBytesMax,
      },
      tls: { verify: settings.tlsVerifyPeers, ...tlsFiles(settings) },
      authToken: settings.peerAuthToken ?? undefined,
      apiKey: settings.peerApiKey ?? undefined,
    }
  }

  /** Called before the first dial. */
  connect(parts: DialerParts): void {
    this.#parts = parts
  }

  /** Returns the best URL for dialing a node. */
  urlOf(nodeId: string): string {
    return dialUrlOf(nodeId, this.#parts?.peers.directory.node(nodeId)?.transport_endpoints ?? [])
  }

  /** Opens a temporary connection for a single frame or probe. It does not become a link. */
  dialOnce(url: string, connectTimeoutMs: number): Promise<Connection> {
    return this.#dial(url, { ...this.#options, connectTimeoutMs })
  }

  /** Opens a connection that will become a link. */
  async dialLink(url: string, timeoutMs: number, signal: AbortSignal): Promise<Connection> {
    const connectTimeoutMs = Math.min(timeoutMs, this.#foreignTimeoutMs(url))
    try {
      return await this.#dial(url, { ...this.#options, connectTimeoutMs, signal })
    } catch (error) {
      this.#recordFailure(url, error)
      throw error
    }
  }

  /**
   * Links to a node if it is known. Returns undefined for an unknown node, whatever a frame claims
   * about it.
   */
  linkKnown(nodeId: string): Promise<unknown> | undefined {
    const { dialing, peers, seeds = [] } = this.#parts ?? {}
    const isKnown =
      peers?.directory.has(nodeId) === true || seeds.some((seed) => isSameNodeUrl(seed, nodeId))
    return isKnown ? dialing?.dial(nodeId, 'rpc_response_reply_to') : undefined
  }

  /**
   * Whether this node may initiate a link to a node. It dials clusters to which a bridge is
   * configured. Clusters that are merely admitted have to dial this node.
   */
  mayDial(cluster: string, nodeId: string): Permission {
    const { clusterId, federationConfig } = this.#host.settings
    const { hubs, peers } = this.#parts as DialerParts
    const decision = peers.federationAllows(cluster, nodeId)
    if (cluster === clusterId) return decision
    const { requireEncryptedConnections, requireMutualAuthentication } =
      federationConfig.securityPolicy
    if (decision.allowed && (requireEncryptedConnections || requireMutualAuthentication)) {
      const url = this.urlOf(nodeId)
      if (!isEncryptedUrl(url))
        return refused(`cluster '${cluster}' is to be reached over TLS only, and ${url} has none`)
    }
    const isListed = decision.reason === 'cluster_listed'
    if (hubs !== undefined && (isListed || decision.reason === 'permissive_mode')) {
      return hubs.mayDial(nodeId)
        ? decision
        : refused(`cluster '${cluster}' is reached through hubs`)
    }
    return isListed
      ? refused(`cluster '${cluster}' is admitted, but no bridge leads to it`)
      : decision
  }

  /**
   * Enforces `tls_only` on every dial. Addresses also come from gossip and registries, which
   * settings validation cannot see, and an unencrypted dial would expose the node's token.
   */
  #dial(url: string, options: DialOptions): Promise<Connection> {
    if (!this.#host.settings.tlsOnly || isEncryptedUrl(url)) return this.#network.dial(url, options)
    const message = `${url} has no TLS, and this node has tls_only: let the other node listen on wss, and advertise that address`
    return Promise.reject(new TransportConnectionError(message))
  }

  /**
   * Returns the configured timeout for dialing a foreign cluster, if the URL is known to belong to
   * one.
   */
  #foreignTimeoutMs(url: string): number {
    const { clusterId, federationConfig } = this.#host.settings
    const { catalog, peers } = this.#parts as DialerParts
    const cluster = catalog.node(peers.resolve(url))?.cluster_id ?? clusterId
    if (cluster === clusterId) return Number.POSITIVE_INFINITY
    const bridge = federationConfig.explicitBridges.find(
      ({ remoteClusterId }) => remoteClusterId === cluster,
    )
    const { crossFederationConnectionTimeoutSeconds } = federationConfig
    return 1000 * (bridge?.connectionTimeoutSeconds ?? crossFederationConnectionTimeoutSeconds)
  }
}

function refused(message: string): Permission {
  return { allowed: false, message }
}
