/**
 * The browser-safe part of the transport module: the connection interface, its errors, and a dialer
 * that uses the platform's own WebSocket. Neither this file nor anything it imports needs Node.js.
 *
 * ```ts
 * const connection = await dialNativeWebSocket('wss://node.example.org:10001', { authToken })
 * connection.attach({ message: (text) => handle(text), malformed: () => {},
 *   close: (info) => reconnect(info) })
 * ```
 */

export { backoffMs } from './backoff.ts'
export {
  CLOSE_GOING_AWAY,
  CLOSE_POLICY_VIOLATION,
  CLOSE_TOO_BIG,
  SHUTDOWN_REASON,
  TOO_LATE_REASON,
} from './constants.ts'
export {
  AccessDeniedError,
  InvalidUrlError,
  MessageTooLargeError,
  ProtocolViolationError,
  SendBufferFullError,
  SlowConsumerError,
  TransportConnectionError,
  TransportError,
  TransportTimeoutError,
} from './errors.ts'
export { Reconnector } from './reconnect.ts'
export type {
  CloseInfo,
  Connection,
  ConnectionHandlers,
  ConnectionKind,
  DialOptions,
  Limits,
  ProtocolId,
  RemoteIdentity,
  StreamSource,
} from './transport.ts'
export * from './websocket/native-websocket.ts'
export { CLOSE_REFUSED } from './websocket/subprotocols.ts'
