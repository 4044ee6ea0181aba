/**
 * Nodes in the DNS: SRV records, which have ports, or the addresses of a name, as Docker answers
 * for the containers of a service.
 */
import type { DnsAsk, SourceIo } from '../io.ts'
import { FOUND_MAX, type FoundCluster, firstOf, nodeAt, type Source } from '../source.ts'

export interface DnsOptions extends Omit<DnsAsk, 'signal'> {
  readonly name: string
  readonly intervalSeconds: number
  /** Of the URLs that are made of the records. */
  readonly scheme: 'ws' | 'wss'
  /** Where the nodes listen; undefined: SRV records say it. */
  readonly port?: number
  /** SRV records name hosts that only `server` may know: it is asked for their addresses too. */
  readonly resolvesHosts?: boolean
}

export function dnsSource(
  { intervalSeconds, name, port, resolvesHosts = false, scheme, ...how }: DnsOptions,
  io: Pick<SourceIo, 'addresses' | 'srv'>,
): Source {
  const protocol = port === undefined ? 'dns_srv' : 'dns'
  const server = how.server === undefined ? '' : ` at ${how.server}`

  const found = (host: string, at: number, metadata: FoundCluster['metadata']): FoundCluster =>
    nodeAt(
      protocol,
      host,
      { host, port: at, scheme },
      {
        cluster_name: `DNS Cluster ${host}`,
        health_status: 'unknown',
        metadata,
      },
    )

  async function records(signal: AbortSignal): Promise<FoundCluster[]> {
    if (port !== undefined)
      return (await io.addresses(name, { ...how, signal })).map((address) =>
        found(address, port, {}),
      )
    // A target of the root means: decidedly not available here (RFC 2782).
    const listed = (await io.srv(name, { ...how, signal })).filter(
      ({ name: target }) => target !== '' && target !== '.',
    )
    const hosts = new Map(
      listed.slice(0, FOUND_MAX).map((record) => [record.name, record.name.replace(/\.$/, '')]),
    )
    if (resolvesHosts) {
      const asked = [...hosts.keys()].map(async (host) => {
        const [address] = await io.addresses(host, { ...how, signal })
        if (address !== undefined) hosts.set(host, address)
      })
      // A host without an answer keeps its name.
      await Promise.allSettled(asked)
    }
    return listed.map((record) => {
      const host = hosts.get(record.name) ?? record.name
      return found(host, record.port, {
        dns_priority: `${record.priority}`,
        dns_weight: `${record.weight}`,
        dns_host: record.name.replace(/\.$/, ''),
      })
    })
  }

  return {
    protocol,
    name: `${protocol} ${name}${server}`,
    intervalSeconds,
    knowsClusters: false,
    ask: async (signal) => firstOf(await records(signal), name, 'records'),
  }
}
