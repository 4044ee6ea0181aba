/**
 * Manages where a node accepts connections: its listeners, their access control, and the port that
 * it claims if none is configured.
 */
import { anonymousRule } from '../../../cluster/authorization/index.ts'
import type { Env } from '../../../core/base/index.ts'
import {
  checkTokenFileRights,
  fabricLimits,
  problemOfAddedToken,
  type Settings,
} from '../../../core/settings/index.ts'
import type { CertificateFacts } from '../../../core/telemetry/index.ts'
import {
  type Access,
  type AccessOptions,
  type AccessPolicy,
  type Connection,
  createAccess,
  type EndpointDetails,
  endpointRegistry,
  type Listener,
  type ListenOptions,
  type Network,
  OwnCertificate,
  proveTlsFiles,
  type RemoteIdentity,
  type TlsOptions,
} from '../../../core/transport/index.ts'
import { WORK_MEMBERS_BYTES } from '../../../core/wire/index.ts'
import { claimPort, releasePort } from '../runtime/process-ports.ts'

export interface ListenersDeps {
  readonly env: Env
  readonly network: Network
  readonly settings: Settings
  /** Called for every connection that is refused because of its origin or credential. */
  readonly onRefused: NonNullable<AccessOptions['onRefused']>
  /** See {@link AccessOptions.onWithdrawn}. */
  readonly onWithdrawn?: AccessOptions['onWithdrawn']
  /** See {@link AccessOptions.readSigned}. */
  readonly readSigned: AccessOptions['readSigned']
  /** Extends a policy so that it admits the application's users, if the own port does that. */
  readonly withUsers?: ((access: Access) => AccessPolicy) | undefined
}

type ListenTarget = Pick<ListenOptions, 'protocol' | 'host' | 'port'>

export class Listeners {
  readonly #deps: ListenersDeps
  readonly #listeners: Listener[] = []
  readonly #assignments: EndpointDetails['assignments'][number][] = []
  #assignedAt: number | null = null
  readonly #policies: Access[] = []
  #port: number
  /** Undefined if the port was configured, or if no port is currently claimed. */
  #claimedPort: number | undefined
  #certificate: OwnCertificate | undefined
  /** Returns the limits, access control and TLS options for an address. Set by {@link open}. */
  #optionsOf: ((target: ListenTarget) => ListenOptions) | undefined

  constructor(deps: ListenersDeps) {
    this.#deps = deps
    this.#port = deps.settings.port ?? 0
  }

  /** A node that only watches its process has no port, unless its settings ask for connections. */
  get #isUnreachable(): boolean {
    const { env, settings } = this.#deps
    const { connect, fabricHubs, listen, peers, port } = settings
    const addresses = [connect ?? [], fabricHubs, listen, peers, port ?? []].flat()
    return env.background !== undefined && addresses.length === 0
  }

  /** The main port, as configured or claimed. It is 0 until one has been claimed. */
  get port(): number {
    return this.#port
  }

  /** The listeners' URLs, with the ports that were actually bound. */
  get urls(): readonly string[] {
    return this.#listeners.map((listener) => listener.url)
  }

  /**
   * The listeners in the form that monitoring shows. The process-wide registry is not used, because
   * it has only one endpoint per protocol, from whichever node listened last.
   */
  get endpoints(): EndpointDetails {
    return { last_updated: this.#assignedAt, assignments: this.#assignments }
  }

  /** The certificates that the node presents to incoming connections and to nodes that it dials. */
  get certificates(): readonly CertificateFacts[] {
    const certificate = this.#certificate
    return certificate?.endsAt === undefined
      ? []
      : [{ file: certificate.file, expires_at: certificate.endsAt }]
  }

  /**
   * The access policy that checks origins, tokens and keys on the main port. Undefined while that
   * port is closed.
   */
  get access(): Access | undefined {
    return this.#policies[0]
  }

  /**
   * Returns the holder of the static token or key in the headers, or undefined if they contain none
   * that a client could use here.
   */
  holderOf(headers: Readonly<Record<string, string>>): RemoteIdentity | undefined {
    return this.access?.holderOf(headers)
  }

  /** The number of connections accepted since the start. */
  get connectionsTotal(): number {
    return this.#listeners.reduce((sum, listener) => sum + listener.connectionsTotal, 0)
  }

  /**
   * Claims a port if none is configured, so that the node's id is known before the first
   * connection.
   * @throws {PortAllocationError} If no port can be claimed.
   */
  async claimPort(): Promise<void> {
    if (this.#port !== 0 || this.#isUnreachable) return
    this.#claimedPort = await claimPort(this.#deps.env.log, 'servers')
    this.#port = this.#claimedPort
  }

  /**
   * Binds every address. The port must already have been claimed. On failure, rejects with
   * `TransportError`, `CertificateError` or another error whose one-line message says what to
   * change.
   */
  async open(accept: (connection: Connection) => void): Promise<void> {
    const { env, settings } = this.#deps
    // Check the TLS files up front. Outgoing connections need them too, and would otherwise fail
    // one by one.
    const files = tlsFiles(settings)
    await proveTlsFiles(files)
    const { certFile } = files
    if (certFile !== undefined) this.#certificate = new OwnCertificate(env, { ...files, certFile })
    const plain = this.#createAccess(false)
    const secure = settings.tlsRequireClientCert ? this.#createAccess(true) : plain
    const shared = connectionLimits(settings)
    const tls = { verify: settings.tlsRequireClientCert, ...files }
    const main = { protocol: mainProtocol(settings), host: settings.host, port: this.#port }
    const optionsOf = (target: ListenTarget): ListenOptions => {
      const isSecure = target.protocol === 'wss' || target.protocol === 'tcps'
      const guard = isSecure ? { access: secure, tls } : { access: plain }
      return { ...shared, ...target, ...guard }
    }
    this.#optionsOf = optionsOf
    if (this.#isUnreachable) return
    for (const target of [main, ...settings.listen.map(listenTarget)])
      await this.#listen(optionsOf(target), accept)
    if (this.#claimedPort !== undefined) await this.#reportPort(this.#claimedPort)
  }

  /**
   * Binds the addresses that are shared with the machine's other processes. Call this after
   * {@link open}.
   * @throws {TransportError} If an address cannot be bound.
   */
  async share(urls: readonly string[], accept: (connection: Connection) => void): Promise<void> {
    const optionsOf = this.#optionsOf as (target: ListenTarget) => ListenOptions
    for (const url of urls)
      await this.#listen({ ...optionsOf(listenTarget(url)), isShared: true }, accept)
  }

  /**
   * Stops accepting, closes every connection and releases the port. It is safe to call after a
   * failed {@link open}.
   */
  async close(): Promise<void> {
    const { log } = this.#deps.env
    this.#certificate?.stop()
    await Promise.all(this.#listeners.map((listener) => listener.close()))
    for (const policy of this.#policies) policy.close()
    for (const { protocol, url } of this.#listeners) {
      endpointRegistry.release('client', protocol, url)
      log.scope('core.transport.factory').info(`no longer listening on ${url}`)
    }
    if (this.#claimedPort !== undefined) releasePort(log, this.#claimedPort)
    this.#claimedPort = undefined
    this.#listeners.length = 0
    this.#assignments.length = 0
    this.#policies.length = 0
  }

  async #listen(options: ListenOptions, accept: (connection: Connection) => void): Promise<void> {
    const { env, network } = this.#deps
    const log = env.log.scope('core.transport.adapter')
    const listener = await network.listen(options, (connection) => {
      if (log.debugOn)
        log.debug(`connection accepted protocol=${options.protocol} remote=${connection.remote}`)
      accept(connection)
    })
    this.#listeners.push(listener)
    const { host, protocol } = options
    endpointRegistry.record({ connectionType: 'client', protocol, host, port: listener.port })
    this.#assignments.push({
      connection_type: 'client',
      protocol,
      host,
      port: listener.port,
      endpoint: listener.url,
    })
    this.#assignedAt = env.clock.wall()
    env.log.scope('core.transport.factory').info(`listening on ${listener.url}`)
  }

  #createAccess(requireClientCertificate: boolean): AccessPolicy {
    const { env, onRefused, onWithdrawn, readSigned, settings } = this.#deps
    const policy = createAccess(env, {
      allowedOrigins: settings.allowedOrigins,
      tokens: settings.authTokens,
      apiKeys: settings.apiKeys,
      peerTokens: settings.peerAuthTokens,
      peerApiKeys: settings.peerApiKeys,
      anonymous: anonymousRule(settings, 'own'),
      // Certificates with limited rights are valid only for clients, because a node could forward
      // calls under any name.
      clientNames: Object.keys(fabricLimits(settings.tokenRights)),
      requireClientCertificate,
      trustedProxies: settings.trustedProxies,
      problemOfName: (name, names) => problemOfAddedToken(settings, name, names),
      onRefused,
      ...(onWithdrawn !== undefined && { onWithdrawn }),
      ...(readSigned !== undefined && { readSigned }),
      ...(settings.authTokenFile !== null && { tokenFile: settings.authTokenFile }),
    })
    this.#policies.push(policy)
    checkTokenFileRights(settings, policy.snapshot().tokens)
    return this.#deps.withUsers?.(policy) ?? policy
  }

  async #reportPort(port: number): Promise<void> {
    const { env, settings } = this.#deps
    try {
      await settings.onPortAssigned?.(port)
    } catch (error) {
      env.log.scope('server').error('on_port_assigned failed', error)
    }
  }
}

/** Returns the protocol of the main port, which is also the scheme of the node's id. */
export function mainProtocol({ tlsOnly }: Settings): 'ws' | 'wss' {
  return tlsOnly ? 'wss' : 'ws'
}

/** The limits of every connection that a node accepts. */
export function connectionLimits(
  settings: Settings,
): Pick<ListenOptions, 'connectionsMax' | 'kind' | 'limits'> {
  return {
    kind: 'client',
    connectionsMax: settings.connectionsMax,
    limits: {
      messageBytesMax: Math.max(settings.clientMessageBytesMax, settings.peerMessageBytesMax),
      receivedBytesMax: settings.clientMessageBytesMax,
      toleratedBytes: WORK_MEMBERS_BYTES,
      streamBytesMax: settings.streamBytesMax,
      sendBufferBytesMax: settings.sendBufferBytesMax,
    },
  }
}

/**
 * Returns the files of the node's certificate and its trusted authorities, if they are configured.
 */
export function tlsFiles({
  tlsCaFile,
  tlsCertFile,
  tlsKeyFile,
}: Settings): Pick<TlsOptions, 'caFile' | 'certFile' | 'keyFile'> {
  return {
    certFile: tlsCertFile ?? undefined,
    keyFile: tlsKeyFile ?? undefined,
    caFile: tlsCaFile ?? undefined,
  }
}

/**
 * Parses an address of the `listen` setting.
 * @internal
 */
export function listenTarget(url: string): ListenTarget {
  // `URL` parses host and port only for schemes that it knows.
  const { protocol, hostname, port } = new URL(
    url.replace(/^(wss?|tcps?):/i, (scheme) => (/^(wss|tcps):/i.test(scheme) ? 'https:' : 'http:')),
  )
  const defaultPort = protocol === 'https:' ? 443 : 80
  return {
    protocol: url.slice(0, url.indexOf(':')).toLowerCase() as ListenOptions['protocol'],
    host: hostname.replace(/^\[|\]$/g, ''),
    port: port === '' ? defaultPort : Number(port),
  }
}
