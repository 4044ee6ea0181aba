/** Builds the DNS records for a query. Each record is encoded once, without its owner name. */
import { isIPv4, isIPv6 } from 'node:net'
import { type Answer, encode } from 'dns-packet'
import type { Endpoint, EndpointTarget } from './endpoint.ts'

export interface RecordOptions {
  readonly ttlMin: number
  readonly ttlMax: number
  /** Returns the host name that SRV records use for an IP address. */
  hostOf(address: string): string
}

const HEADER_BYTES = 12
const TEXT_BYTES_MAX = 255
/** Protocols that run over TCP. */
const OVER_TCP: ReadonlySet<string> = new Set(['tcp', 'tcps', 'ws', 'wss'])

/**
 * Encodes the records of the given endpoints.
 * @param type The record type in the query.
 * @param protocol The protocol in the queried name. If it is undefined, no SRV records are
 *   returned.
 */
export function recordsOf(
  endpoints: readonly Endpoint[],
  type: string,
  protocol: string | undefined,
  options: RecordOptions,
): Buffer[] {
  const isAny = type === 'ANY'
  // All records with the same name and type must have the same TTL (RFC 2181, 5.2).
  const ttl = Math.min(...endpoints.map((endpoint) => ttlOf(endpoint, options)))
  const wanted = endpoints.map((endpoint) => ({
    ...endpoint,
    targets: endpoint.targets.filter(
      (target) => protocol === undefined || isOver(protocol, target),
    ),
  }))
  const records: Answer[] = []
  if (protocol !== undefined && (isAny || type === 'SRV'))
    records.push(...serviceRecords(wanted, ttl, options))
  if (isAny || type === 'A') records.push(...addressRecords(wanted, ttl, 'A', isIPv4))
  if (isAny || type === 'AAAA') records.push(...addressRecords(wanted, ttl, 'AAAA', isIPv6))
  if (isAny || type === 'TXT') {
    const texts = wanted
      .filter(({ targets }) => protocol === undefined || targets.length > 0)
      .flatMap((endpoint) => endpoint.texts)
    for (const text of texts) records.push({ type: 'TXT', name: '.', ttl, data: pieces(text) })
  }
  return records.map(encodedRecord)
}

/** Builds SRV records (RFC 2782). */
function serviceRecords(
  endpoints: readonly Endpoint[],
  ttl: number,
  { hostOf }: RecordOptions,
): Answer[] {
  return endpoints.flatMap(({ priority, targets, weight }) =>
    targets.map(({ host, port }) => {
      const target = isIPv4(host) || isIPv6(host) ? hostOf(host) : host
      return { type: 'SRV', name: '.', ttl, data: { priority, weight, port, target } } as const
    }),
  )
}

function addressRecords(
  endpoints: readonly Endpoint[],
  ttl: number,
  type: 'A' | 'AAAA',
  isOfType: (host: string) => boolean,
): Answer[] {
  const hosts = endpoints.flatMap(({ targets }) => targets.map(({ host }) => host))
  return [...new Set(hosts.filter(isOfType))].map((data) => ({ type, name: '.', ttl, data }))
}

/**
 * Encodes one record. Answer records are passed with the root name, which is encoded as their first
 * byte.
 */
export function encodedRecord(record: Answer): Buffer {
  return encode({ type: 'response', answers: [record] }).subarray(HEADER_BYTES)
}

function isOver(protocol: string, target: EndpointTarget): boolean {
  const spoken = target.protocol.toLowerCase()
  return protocol === 'tcp' ? OVER_TCP.has(spoken) : spoken === protocol
}

function ttlOf({ ttlSeconds }: Endpoint, { ttlMax, ttlMin }: RecordOptions): number {
  return Math.max(1, Math.trunc(Math.min(ttlMax, Math.max(ttlMin, ttlSeconds))))
}

/** Splits text into chunks, because a DNS character string holds at most 255 bytes. */
function pieces(text: string): Buffer[] {
  const bytes = Buffer.from(text)
  return Array.from({ length: Math.ceil(bytes.length / TEXT_BYTES_MAX) }, (_, at) =>
    bytes.subarray(at * TEXT_BYTES_MAX, (at + 1) * TEXT_BYTES_MAX),
  )
}
