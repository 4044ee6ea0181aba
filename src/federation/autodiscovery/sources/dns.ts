/**
 * Discovers nodes in DNS. It uses either SRV records, which include ports, or the addresses of a
 * name, such as those that Docker returns for a service's containers.
 */
import type { DnsAsk, SourceIo } from '../io.ts'
import { FOUND_MAX, type FoundCluster, firstOf, nodeAt, type Source } from '../source.ts'

export interface DnsOptions extends Omit<DnsAsk, 'signal'> {
  readonly name: string
  readonly intervalSeconds: number
  /** The scheme of the URLs that are built from the records. */
  readonly scheme: 'ws' | 'wss'
  /** The port that the nodes listen on. If it is undefined, SRV records supply the ports. */
  readonly port?: number
  /**
   * Whether to ask `server` for the addresses of the SRV targets too, because other name servers
   * may not know those hosts.
   */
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
    // A target of "." means that the service is decidedly not available at this domain (RFC 2782).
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
      // A host that cannot be resolved is listed by its name.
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
