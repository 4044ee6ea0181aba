/**
 * The transport module sends bytes from one process to another.
 *
 * It handles sockets, framing, TLS, access control and the detection of dead connections, but does
 * not interpret messages. Start with transport.ts (the interface that every kind of connection
 * implements), then read turn-writer.ts (how messages are sent), and websocket.ts and tcp.ts (the
 * two implementations). Browser code imports browser.ts instead.
 */

export * from './circuit-breaker.ts'
export {
  CLOSE_ABNORMAL,
  CLOSE_GOING_AWAY,
  CLOSE_KEEPALIVE_TIMEOUT,
  CLOSE_NORMAL,
  CLOSE_POLICY_VIOLATION,
  CLOSE_PROTOCOL_ERROR,
  CLOSE_TOO_BIG,
  CLOSE_TRY_AGAIN_LATER,
  CONNECT_TIMEOUT_MS,
  CONNECTIONS_MAX,
  DEFAULT_LIMITS,
  MESSAGE_BYTES_MAX,
  PING_INTERVAL_MS,
  PONG_TIMEOUT_MS,
  SHUTDOWN_REASON,
  TCP_KEEPALIVE_IDLE_MS,
  TOO_LATE_REASON,
} from './constants.ts'
export type { TransportCounters } from './context.ts'
export {
  AccessDeniedError,
  CertificateError,
  dialTimeout,
  firstLine,
  InvalidUrlError,
  MessageTooLargeError,
  ProtocolViolationError,
  SendBufferFullError,
  SlowConsumerError,
  StreamAbortedError,
  StreamTooLargeError,
  TransportConnectionError,
  TransportError,
  TransportTimeoutError,
} from './errors.ts'
export * from './health.ts'
export * from './network.ts'
export { nodeHeader, nodeIn } from './node-header.ts'
export * from './ports/endpoint-registry.ts'
export * from './ports/port-allocator.ts'
export { dialingProgram, programHeader } from './program-header.ts'
export {
  type Access,
  type AccessOptions,
  type AccessSnapshot,
  type AnonymousRule,
  createAccess,
  headersWithToken,
  originAllowed,
  presentedToken,
  presentsSecret,
  REFUSED_CREDENTIAL,
  refusalResponse,
} from './security/access.ts'
export { type HttpsTls, loadHttpsTls } from './security/https-tls.ts'
export * from './security/own-certificate.ts'
export { addressRange, clientUsesTls, TrustedProxies, type Visitor } from './security/proxies.ts'
export { proxyPrefix } from './security/proxy-prefix.ts'
export { clientCertificateName, proveTlsFiles } from './security/tls.ts'
export { AccessSettingsError } from './security/token-file.ts'
export * from './transport.ts'
export * from './url.ts'
export { requireWsLibrary } from './websocket/bun.ts'
export { RENEWS_HEADER } from './websocket/login-headers.ts'
export { CLOSE_REFUSED } from './websocket/subprotocols.ts'
export type { Upgrades } from './websocket/websocket-listener.ts'
