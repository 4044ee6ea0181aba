/** Decides which nodes may be peers of this node, and remembers the ones that were refused. */

import { BoundedQueue, KeyedRateLimiter, type LogScope } from '../../../core/base/index.ts'
import type { OncePer } from '../../../core/telemetry/index.ts'
import type { Connection } from '../../../core/transport/index.ts'
import { NODE_STOPPING_TEXT, TEMPORARY_REFUSAL_TEXTS } from '../../../core/wire/index.ts'
import { EVENTS_KEPT, FOREIGN_CLUSTERS_MAX, ID_LENGTH_MAX } from './constants.ts'
import type { Departures } from './departures.ts'
import {
  decideFederation,
  type FederationDecision,
  type FederationPolicy,
  STRICT_ISOLATION,
} from './federation-decision.ts'
import { OutdatedNodes } from './outdated-nodes.ts'
import {
  NO_REFUSALS,
  type PeersDeps,
  type PeersOptions,
  type Refusal,
  type RefusalRecord,
} from './ports.ts'

type PeerConnection = Pick<Connection, 'dialed' | 'identity' | 'protocol'>

const IDENTITY_TEXT = /^\S+$/

export class Admission {
  readonly #deps: PeersDeps
  readonly #options: PeersOptions
  readonly #policy: FederationPolicy
  readonly #departures: Departures
  readonly #oncePerPeer: OncePer
  readonly #log: LogScope
  readonly #goodbyeLog: LogScope
  /** Limits the connection rate of each foreign cluster. Undefined if no limit is configured. */
  readonly #foreignRates: KeyedRateLimiter | undefined
  readonly #refusals = new BoundedQueue<RefusalRecord>(EVENTS_KEPT)
  #isStopping = false
  /** While this is true, no peer is admitted. */
  isDetached = false
  readonly outdated = new OutdatedNodes()
  readonly refused = { ...NO_REFUSALS }

  constructor(
    deps: PeersDeps,
    options: PeersOptions,
    departures: Departures,
    oncePerPeer: OncePer,
  ) {
    const { clock, log } = deps.env
    const perMinute = options.foreignConnectionsPerMinute
    this.#deps = deps
    this.#options = options
    this.#policy = options.federation ?? STRICT_ISOLATION
    this.#departures = departures
    this.#oncePerPeer = oncePerPeer
    this.#log = log.scope('fabric.connection')
    this.#goodbyeLog = log.scope('goodbye')
    if (perMinute !== undefined) {
      this.#foreignRates = new KeyedRateLimiter(clock, {
        ratePerSecond: perMinute / 60,
        burst: perMinute,
        keysMax: FOREIGN_CLUSTERS_MAX,
      })
    }
  }

  get isStopping(): boolean {
    return this.#isStopping
  }

  /** Stops admitting peers permanently. */
  stop(): void {
    this.#isStopping = true
  }

  /** Decides whether this node may link to the given cluster and node. */
  federationAllows(clusterId: string, nodeId?: string): FederationDecision {
    return decideFederation(this.#policy, this.#deps.self.clusterId, clusterId, nodeId)
  }

  /** Returns the refusal if a node with this identity cannot be a peer, or undefined if it can. */
  check(
    nodeId: string,
    clusterId: string,
    instanceId: string,
    connection: PeerConnection,
  ): Refusal | undefined {
    const refusal = this.#checkIdentity(nodeId, clusterId, instanceId)
    if (refusal !== undefined) return refusal
    const decision = this.federationAllows(clusterId, nodeId)
    if (!decision.allowed) return { reason: 'federation', message: decision.message }
    if (clusterId !== this.#deps.self.clusterId) {
      const insecure = this.#checkSecurity(clusterId, connection)
      if (insecure !== undefined) return insecure
      this.#logForeign(nodeId, clusterId, decision)
    }
    if (this.#log.debugOn)
      this.#log.debug(`peer admitted peer=${nodeId} cluster=${clusterId} reason=${decision.reason}`)
    return undefined
  }

  /**
   * Counts a connection from the given cluster. Returns a refusal if that cluster is foreign and
   * has exceeded its rate limit.
   */
  checkRate(clusterId: string): Refusal | undefined {
    const rates = this.#foreignRates
    if (clusterId === this.#deps.self.clusterId || rates === undefined || rates.tryTake(clusterId))
      return undefined
    return {
      reason: 'rate_limited',
      message: `Connection rejected: more than ${this.#options.foreignConnectionsPerMinute} connections of cluster ${clusterId} in a minute.`,
    }
  }

  noteRefusal(refusal: Refusal, remote: string, nodeId: string, clusterId: string): void {
    const { reason, message } = refusal
    const record: RefusalRecord = {
      ...refusal,
      timestamp: this.#deps.env.clock.wall(),
      remote,
      node_url: nodeId.slice(0, ID_LENGTH_MAX),
      cluster_id: clusterId.slice(0, ID_LENGTH_MAX),
    }
    const { node_url: shown } = record
    this.refused[reason]++
    this.#refusals.push(record)
    this.#options.onRefused?.(record)
    if (reason === 'departed' && this.#goodbyeLog.debugOn)
      this.#goodbyeLog.debug(`refused because departed peer=${shown} remote=${remote}`)
    // A connection to self deserves no warning. All nodes usually share one list of peers, and a
    // node cannot know all of its own names.
    if (reason === 'self') return
    if (reason === 'federation' && this.#policy.logConnectionRejections === false) return
    this.#oncePerPeer.log(`refused ${remote}`, (more) => {
      this.#log.warn(
        `peer refused remote=${remote} peer=${shown} reason=${reason}: ${message}${more}`,
      )
    })
  }

  /** Returns the most recent refusals, oldest first. */
  refusals(): readonly RefusalRecord[] {
    return [...this.#refusals]
  }

  #checkIdentity(nodeId: string, clusterId: string, instanceId: string): Refusal | undefined {
    const { self } = this.#deps
    if (this.#isStopping) return { reason: 'stopping', message: NODE_STOPPING_TEXT }
    if (this.isDetached) return { reason: 'stopping', message: TEMPORARY_REFUSAL_TEXTS.detached }
    if (instanceId !== '' && instanceId === self.instanceId)
      return { reason: 'self', message: 'Connection to self' }
    if (nodeId === self.nodeId) {
      return {
        reason: 'own_id_in_use',
        message: `Connection rejected: ${nodeId} is the node id of this node.`,
      }
    }
    if (!isIdentity(nodeId) || !isIdentity(clusterId) || instanceId.length > ID_LENGTH_MAX) {
      return {
        reason: 'invalid_id',
        message: `Connection rejected: ids must be 1 to ${ID_LENGTH_MAX} characters without blanks.`,
      }
    }
    if (this.#departures.isDeparted(nodeId, instanceId))
      return { reason: 'departed', message: TEMPORARY_REFUSAL_TEXTS.departed }
    return this.outdated.refusalOf(nodeId, instanceId)
  }

  /**
   * Checks the TLS and certificate requirements for a connection with another cluster.
   * @param clusterId The id of a foreign cluster.
   */
  #checkSecurity(clusterId: string, connection: PeerConnection): Refusal | undefined {
    const { dialed, identity, protocol } = connection
    const isSecure = protocol === 'wss' || protocol === 'tcps'
    const hasCertificate = dialed ? isSecure : identity.method === 'client-cert'
    if (this.#options.foreignCertificateRequired === true && !hasCertificate) {
      const lacks = dialed ? `this connection is ${protocol}` : 'this connection showed none'
      return {
        reason: 'federation',
        message: `Connection rejected: cluster ${clusterId} requires certificates, and ${lacks}.`,
      }
    }
    if (this.#options.foreignTlsRequired === true && !isSecure) {
      return {
        reason: 'federation',
        message: `Connection rejected: cluster ${clusterId} requires TLS, and this connection is ${protocol}.`,
      }
    }
    return undefined
  }

  #logForeign(nodeId: string, clusterId: string, decision: FederationDecision): void {
    const { logCrossFederationAttempts, logCrossFederationWarnings } = this.#policy
    if (decision.reason === 'cluster_listed' || logCrossFederationAttempts === false) return
    const line = `foreign peer accepted peer=${nodeId} cluster=${clusterId} reason=${decision.reason}`
    const isWarning =
      decision.verdict === 'authorized_with_warning' && logCrossFederationWarnings === true
    this.#oncePerPeer.log(`foreign ${nodeId}`, (more) => {
      if (isWarning) this.#log.warn(line + more)
      else this.#log.info(line + more)
    })
  }
}

function isIdentity(id: string): boolean {
  return id.length <= ID_LENGTH_MAX && IDENTITY_TEXT.test(id)
}
