/**
 * The fabric's transport layer, for use in your own services. It can listen on WebSocket and TCP at
 * the same time, call other endpoints, and track their health.
 *
 * @example
 * const adapter = createMultiProtocolAdapter({
 *   handler: (protocol, connection) => serve(connection),
 * })
 * await adapter.start(['ws', 'tcp'])
 * console.log(adapter.endpoints())
 * // { ws: 'ws://127.0.0.1:10000', tcp: 'tcp://127.0.0.1:10001' }
 */
import './core/platform/node-version.ts'
import { consoleLog, createRealEnv, defined, type Env, withOwnMethods } from './core/base/index.ts'
import {
  type Access,
  type AccessOptions as AllAccessOptions,
  type Connection,
  createPortAllocator,
  createSocketNetwork,
  type DialOptions,
  createAccess as newAccess,
} from './core/transport/index.ts'
import {
  type AdapterDeps,
  type AdapterOptions,
  type CorrelationOptions,
  type CorrelationTracker,
  type EnhancedAdapter,
  type EnhancedAdapterOptions,
  type MultiProtocolAdapter,
  createCorrelationTracker as newCorrelationTracker,
  createEnhancedAdapter as newEnhancedAdapter,
  createMultiProtocolAdapter as newMultiProtocolAdapter,
} from './extras/toolkit/index.ts'

export {
  type Access,
  AccessDeniedError,
  AccessSettingsError,
  CertificateError,
  type CloseInfo,
  type Connection,
  type ConnectionHandlers,
  endpointRegistry,
  InvalidUrlError,
  MessageTooLargeError,
  PortAllocationError,
  type TlsOptions,
  TransportConnectionError,
  TransportError,
  TransportTimeoutError,
} from './core/transport/index.ts'
export {
  type AdapterDeps,
  AdapterError,
  type AdapterOptions,
  type AdapterSnapshot,
  CircuitOpenError,
  type CorrelationOptions,
  type CorrelationResult,
  type CorrelationStatistics,
  type CorrelationTracker,
  type EnhancedAdapter,
  type EnhancedAdapterOptions,
  type EnhancedAdapterSnapshot,
  type MultiProtocolAdapter,
  type PortAssignment,
  PROTOCOL_IDS,
  type ProtocolDescriptor,
  type ProtocolListenOptions,
  protocolDescriptor,
  protocolDescriptors,
  type SocketProtocolId,
  type TrackedResponse,
} from './extras/toolkit/index.ts'

export type AccessOptions = Pick<
  AllAccessOptions,
  'allowedOrigins' | 'apiKeys' | 'requireClientCertificate' | 'tokenFile' | 'tokens'
>

/**
 * Creates an adapter that opens a listener for each protocol, and passes every accepted connection
 * to one handler.
 * @param deps Replacements for the clock, the network or the port allocator, for tests.
 */
export function createMultiProtocolAdapter(
  options: AdapterOptions,
  deps: Partial<AdapterDeps> = {},
): MultiProtocolAdapter {
  return newMultiProtocolAdapter({ ...shared(), ...defined(deps) }, options)
}

/**
 * Like {@link createMultiProtocolAdapter}, but the adapter can also call other endpoints. It keeps
 * a circuit breaker and a health score for each endpoint, and matches answers to requests.
 */
export function createEnhancedAdapter(
  options: EnhancedAdapterOptions,
  deps: Partial<AdapterDeps> = {},
): EnhancedAdapter {
  return newEnhancedAdapter({ ...shared(), ...defined(deps) }, options)
}

/**
 * Creates a tracker that measures requests of any kind. Start a request, complete it by its id, and
 * read the latencies and success rates.
 */
export function createCorrelationTracker(options?: CorrelationOptions): CorrelationTracker {
  return newCorrelationTracker(shared().env, options)
}

/**
 * Creates the value for a protocol's `access` option: the tokens, API keys and web origins that a
 * listener accepts.
 * @throws {AccessSettingsError} If the options are invalid.
 */
export function createAccess(options: AccessOptions): Access {
  return withOwnMethods(newAccess(shared().env, options))
}

/**
 * Opens a connection to a `ws:`, `wss:`, `tcp:` or `tcps:` URL. Attach your handlers to it
 * immediately. Rejects with `TransportError` if the connection cannot be established.
 */
export function dial(url: string, options?: DialOptions): Promise<Connection> {
  return shared().network.dial(url, options)
}

let sharedDeps: AdapterDeps | undefined

/**
 * Returns the network and port allocator that the whole process shares. They are created on first
 * use.
 */
function shared(): AdapterDeps {
  if (sharedDeps === undefined) {
    const env: Env = createRealEnv({ log: consoleLog })
    sharedDeps = { env, network: createSocketNetwork({ env }), ports: createPortAllocator() }
  }
  return sharedDeps
}
