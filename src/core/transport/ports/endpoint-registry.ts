/**
 * Records the endpoints of this process by connection type and protocol, for monitoring and tools.
 *
 * One registry, {@link endpointRegistry}, serves the whole process. A new entry replaces an older
 * one with the same connection type and protocol.
 */

import { hostForUrl } from '../../base/index.ts'
import type { ConnectionKind, ProtocolId } from '../transport.ts'

export interface EndpointAssignment {
  readonly connectionType: ConnectionKind
  readonly protocol: ProtocolId
  readonly host: string
  readonly port: number
  /** The URL of the endpoint. The default is `protocol://host:port`. */
  readonly endpoint?: string
}

/** An endpoint assignment in the format that monitoring publishes. */
export interface EndpointRecord {
  readonly connection_type: ConnectionKind
  readonly protocol: ProtocolId
  readonly host: string
  readonly port: number
  readonly endpoint: string
}

export interface EndpointDetails {
  /** The time of the last change in Unix seconds, or null if there has been none. */
  readonly last_updated: number | null
  readonly assignments: readonly EndpointRecord[]
}

export interface EndpointRegistry {
  record(assignment: EndpointAssignment): void
  /**
   * Removes an entry. If `endpoint` is given, the entry is removed only if it still has that
   * endpoint.
   */
  release(connectionType: ConnectionKind, protocol: ProtocolId, endpoint?: string): void
  clear(): void
  /** Returns all assignments, sorted by connection type and protocol. */
  assignments(): readonly EndpointRecord[]
  endpoint(connectionType: ConnectionKind, protocol: ProtocolId): string | undefined
  /**
   * Returns the endpoints, keyed by connection type and then by protocol. Connection types without
   * an endpoint are omitted.
   */
  snapshot(): Readonly<
    Partial<Record<ConnectionKind, Readonly<Partial<Record<ProtocolId, string>>>>>
  >
  detailedSnapshot(): EndpointDetails
}

export function createEndpointRegistry(
  wall: () => number = () => Date.now() / 1000,
): EndpointRegistry {
  const records = new Map<string, EndpointRecord>()
  let lastUpdated: number | null = null

  function keyOf(connectionType: ConnectionKind, protocol: ProtocolId): string {
    return `${connectionType} ${protocol}`
  }

  function assignments(): EndpointRecord[] {
    return [...records.entries()].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, record]) => record)
  }

  return {
    record({ connectionType, protocol, host, port, endpoint }) {
      records.set(keyOf(connectionType, protocol), {
        connection_type: connectionType,
        protocol,
        host,
        port,
        endpoint: endpoint ?? `${protocol}://${hostForUrl(host)}:${port}`,
      })
      lastUpdated = wall()
    },
    release(connectionType, protocol, endpoint) {
      const key = keyOf(connectionType, protocol)
      if (endpoint !== undefined && records.get(key)?.endpoint !== endpoint) return
      if (records.delete(key)) lastUpdated = wall()
    },
    clear() {
      records.clear()
      lastUpdated = wall()
    },
    assignments,
    endpoint: (connectionType, protocol) => records.get(keyOf(connectionType, protocol))?.endpoint,
    snapshot() {
      const snapshot: Partial<Record<ConnectionKind, Partial<Record<ProtocolId, string>>>> = {}
      for (const { connection_type, protocol, endpoint } of assignments()) {
        const endpoints = snapshot[connection_type] ?? {}
        endpoints[protocol] = endpoint
        snapshot[connection_type] = endpoints
      }
      return snapshot
    },
    detailedSnapshot: () => ({ last_updated: lastUpdated, assignments: assignments() }),
  }
}

/** The registry of this process. */
export const endpointRegistry: EndpointRegistry = createEndpointRegistry()
