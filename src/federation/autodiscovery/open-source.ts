/**
 * Creates a source from the user's configuration. Omitted options get the conventional defaults for
 * that kind of source.
 */
import { hostForUrl } from '../../core/base/index.ts'
import type { SourceIo } from './io.ts'
import { type Source, SourceError } from './source.ts'
import type { SourceConfig } from './source-config.ts'
import { consulSource } from './sources/consul.ts'
import { dnsSource } from './sources/dns.ts'
import { etcdSource } from './sources/etcd.ts'
import { httpListSource } from './sources/http-list.ts'
import { kubernetesSource } from './sources/kubernetes.ts'
import { staticFileSource } from './sources/static-file.ts'

/**
 * Peers are polled more often than clusters, because the nodes of a cluster come and go more often.
 */
const PEERS_INTERVAL_SECONDS = 15

const OPENERS: Readonly<Record<string, (config: SourceConfig, io: SourceIo) => Source>> = {
  static_config: staticFileSource,
  dns_srv(config, io) {
    const { resolverHost, resolverPort, timeoutSeconds } = config
    const how = {
      name: `${config.service ?? '_mpreg._tcp'}.${config.domain ?? 'mpreg.local'}`,
      server: resolverHost ? `${hostForUrl(resolverHost)}:${resolverPort ?? 53}` : undefined,
      timeoutMs: timeoutSeconds ? timeoutSeconds * 1000 : undefined,
      resolvesHosts: config.isDialled === true && Boolean(resolverHost),
      useTcp: config.useTcp ?? false,
      scheme: 'ws' as const,
      intervalSeconds: config.discoveryInterval ?? 120,
    }
    return dnsSource(how, io)
  },
  consul: consulSource,
  http_endpoint: httpListSource,
  etcd: etcdSource,
  kubernetes: kubernetesSource,
}

/**
 * Creates the source for a configuration entry.
 * @throws {SourceError} If the protocol is unknown or a required option is missing.
 */
export function openSource(config: SourceConfig, io: SourceIo): Source {
  const open = Object.hasOwn(OPENERS, config.protocol) ? OPENERS[config.protocol] : undefined
  if (open !== undefined) return open(config, io)
  throw new SourceError(`there is no such back end; use one of ${Object.keys(OPENERS).join(', ')}`)
}

/**
 * Creates a source for a DNS entry in the `peers` setting. `dns+srv://_mpreg._tcp.shop.example`
 * stands for the nodes in that name's SRV records, and `dns+ws://mpreg:7400` for the nodes at that
 * name's addresses. Adding `?server=127.0.0.1:8600` queries that name server instead of the
 * system's.
 */
export function dnsPeerSource(url: string, io: SourceIo): Source {
  const { hostname, port, protocol, searchParams } = new URL(url)
  const server = searchParams.get('server') ?? undefined
  const scheme = protocol.endsWith('wss:') ? 'wss' : 'ws'
  return dnsSource(
    {
      name: hostname,
      scheme,
      server,
      // With TLS, keep the host names, because certificates are checked against them.
      resolvesHosts: server !== undefined && scheme === 'ws',
      intervalSeconds: PEERS_INTERVAL_SECONDS,
      ...(!protocol.startsWith('dns+srv') && { port: Number(port) }),
    },
    io,
  )
}
