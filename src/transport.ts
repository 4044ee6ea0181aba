/**
 * The transport of the fabric for services of your own: listen on WebSocket and TCP at once, call
 * other endpoints, and see how they do.
 *
 * @example const adapter = createMultiProtocolAdapter({ handler: (protocol, connection) =>
 *   serve(connection) }) await adapter.start(['ws', 'tcp']) console.log(adapter.endpoints()) // {
 *   ws: 'ws://127.0.0.1:10000', tcp: 'tcp://127.0.0.1:10001' }
 */
import './platform/node-version.ts'
import { consoleLog, createRealEnv, defined, type Env, withOwnMethods } from './base/index.ts'
import {
  type Access,
  type AdapterDeps,
  type AdapterOptions,
  type AccessOptions as AllAccessOptions,
  type Connection,
  type CorrelationOptions,
  type CorrelationTracker,
  createPortAllocator,
  createSocketNetwork,
  type DialOptions,
  type EnhancedAdapter,
  type EnhancedAdapterOptions,
  type MultiProtocolAdapter,
  createAccess as newAccess,
  createCorrelationTracker as newCorrelationTracker,
  createEnhancedAdapter as newEnhancedAdapter,
  createMultiProtocolAdapter as newMultiProtocolAdapter,
} from './transport/index.ts'

export {
  type Access,
  AccessDeniedError,
  AccessSettingsError,
  type AdapterDeps,
  AdapterError,
  type AdapterOptions,
  type AdapterSnapshot,
  CertificateError,
  CircuitOpenError,
  type CloseInfo,
  type Connection,
  type ConnectionHandlers,
  type CorrelationOptions,
  type CorrelationResult,
  type CorrelationStatistics,
  type CorrelationTracker,
  type EnhancedAdapter,
  type EnhancedAdapterOptions,
  type EnhancedAdapterSnapshot,
  endpointRegistry,
  InvalidUrlError,
  MessageTooLargeError,
  type MultiProtocolAdapter,
  PortAllocationError,
  type PortAssignment,
  PROTOCOL_IDS,
  type ProtocolDescriptor,
  type ProtocolListenOptions,
  protocolDescriptor,
  protocolDescriptors,
  type SocketProtocolId,
  type TlsOptions,
  type TrackedResponse,
  TransportConnectionError,
  TransportError,
  TransportTimeoutError,
} from './transport/index.ts'

export type AccessOptions = Pick<
  AllAccessOptions,
  'allowedOrigins' | 'apiKeys' | 'requireClientCertificate' | 'tokenFile' | 'tokens'
>

/**
 * Opens a listener for each protocol and hands every accepted connection to one handler.
 * @param deps for tests: a clock, a network or ports
 */
export function createMultiProtocolAdapter(
  options: AdapterOptions,
  deps: Partial<AdapterDeps> = {},
): MultiProtocolAdapter {
  return newMultiProtocolAdapter({ ...shared(), ...defined(deps) }, options)
}

/**
 * The same, and it also calls endpoints: with a circuit breaker and a health score for each, and
 * answers matched to requests.
 */
export function createEnhancedAdapter(
  options: EnhancedAdapterOptions,
  deps: Partial<AdapterDeps> = {},
): EnhancedAdapter {
  return newEnhancedAdapter({ ...shared(), ...defined(deps) }, options)
}

/**
 * Measures requests of any kind: start one, complete it by its id, and read latencies and success
 * rates.
 */
export function createCorrelationTracker(options?: CorrelationOptions): CorrelationTracker {
  return newCorrelationTracker(shared().env, options)
}

/**
 * Tokens, API keys and web origins that a listener admits, for the option `access` of a protocol.
 * @throws AccessSettingsError
 */
export function createAccess(options: AccessOptions): Access {
  return withOwnMethods(newAccess(shared().env, options))
}

/**
 * Opens a connection by `ws:`, `wss:`, `tcp:` or `tcps:` URL. Attach handlers to it at once.
 * @throws TransportError
 */
export function dial(url: string, options?: DialOptions): Promise<Connection> {
  return shared().network.dial(url, options)
}

let made: AdapterDeps | undefined

/** One network and one set of port locks for each process, made when first needed. */
function shared(): AdapterDeps {
  if (made === undefined) {
    const env: Env = createRealEnv({ log: consoleLog })
    made = { env, network: createSocketNetwork({ env }), ports: createPortAllocator() }
  }
  return made
}
