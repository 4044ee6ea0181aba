/**
 * Makes a source of what a user has configured. What is not given is as it usually is where the
 * source runs.
 */
import { hostForUrl } from '../../base/index.ts'
import type { SourceIo } from './io.ts'
import { type Source, SourceError } from './source.ts'
import type { SourceConfig } from './source-config.ts'
import { consulSource } from './sources/consul.ts'
import { dnsSource } from './sources/dns.ts'
import { etcdSource } from './sources/etcd.ts'
import { httpListSource } from './sources/http-list.ts'
import { kubernetesSource } from './sources/kubernetes.ts'
import { staticFileSource } from './sources/static-file.ts'

/** Nodes of the own cluster come and go more often than clusters. */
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

/** @throws SourceError for a protocol that does not exist, or a source that lacks what it needs */
export function openSource(config: SourceConfig, io: SourceIo): Source {
  const open = Object.hasOwn(OPENERS, config.protocol) ? OPENERS[config.protocol] : undefined
  if (open !== undefined) return open(config, io)
  throw new SourceError(`there is no such back end; known are ${Object.keys(OPENERS).join(', ')}`)
}

/**
 * An entry of the setting `peers`. `dns+srv://_mpreg._tcp.shop.example` stands for the nodes of its
 * SRV records, `dns+ws://mpreg:7400` for those at the addresses of a name. With
 * `?server=127.0.0.1:8600`, another name server is asked than that of the machine.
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
      // Certificates have names.
      resolvesHosts: server !== undefined && scheme === 'ws',
      intervalSeconds: PEERS_INTERVAL_SECONDS,
      ...(!protocol.startsWith('dns+srv') && { port: Number(port) }),
    },
    io,
  )
}
