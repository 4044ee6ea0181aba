/**
 * Discovers clusters from Consul services. A query that carries the index of the last response
 * blocks until something changes. If the index goes backwards, it is reset
 * (https://developer.hashicorp.com/consul/api-docs/features/blocking).
 *
 * A registration has a TTL check that the node renews. The service id is the cluster id, so one
 * node holds the entry at each agent, and another node takes over when the holder's check fails.
 */
import { hostForUrl, memberAt } from '../../../core/base/index.ts'
import { textsOf } from '../cluster-list.ts'
import { ANSWER_MS_MAX, type HttpAnswer, type HttpAsk, type SourceIo } from '../io.ts'
import { jsonOf, listIn, portIn, textIn } from '../json-answer.ts'
import {
  CHANGE_WAIT_SECONDS,
  type FoundCluster,
  firstOf,
  nodeAt,
  type OwnCluster,
  type Registration,
  type Source,
  SourceError,
} from '../source.ts'
import { type SourceConfig, serverOf } from '../source-config.ts'

/** The health score of an instance that has a failing check. */
const FAILING_CHECK_SCORE = 50
/** The timeout for a blocking query. Consul adds up to one sixteenth to the requested wait time. */
const WAIT_MS_MAX = CHANGE_WAIT_SECONDS * 1000 * (1 + 1 / 16) + ANSWER_MS_MAX
/** Consul removes a dead node's entry after this time, which is the shortest that it accepts. */
const REMOVED_AFTER = '60s'

type Ask = (path: string, how: HttpAsk) => Promise<HttpAnswer>

export function consulSource(config: SourceConfig, io: Pick<SourceIo, 'request'>): Source {
  const { caFile, datacenter, token } = config
  const protocol = 'consul'
  const agent = serverOf(config, 8500)
  const service = config.serviceName ?? 'mpreg-federation'
  const ask: Ask = (path, how) =>
    io.request(`${agent}${path}`, {
      ...how,
      headers: { 'x-consul-token': token ?? undefined },
      caFile,
    })

  function instance(entry: unknown): FoundCluster[] {
    const id = textIn(entry, 'Service', 'ID')
    const port = portIn(entry, 'Service', 'Port')
    const host = textIn(entry, 'Service', 'Address') || textIn(entry, 'Node', 'Address')
    if (id === undefined || port === undefined || host === undefined) return []
    const checks = memberAt(entry, 'Checks')
    const isPassing =
      !Array.isArray(checks) || checks.every((check) => textIn(check, 'Status') === 'passing')
    const { bridge_port, bridge_url, cluster_name, region, server_url, ...metadata } = textsOf(
      memberAt(entry, 'Service', 'Meta'),
    )
    const found = nodeAt(protocol, id, { host, port }, { metadata })
    const bridge =
      bridge_port === undefined
        ? found.bridge_url
        : `ws://${hostForUrl(host)}:${Number(bridge_port)}`
    return [
      {
        ...found,
        cluster_name: cluster_name ?? id,
        region: region ?? 'unknown',
        server_url: server_url ?? found.server_url,
        bridge_url: bridge_url ?? bridge,
        ...(!isPassing && { health_status: 'degraded', health_score: FAILING_CHECK_SCORE }),
      },
    ]
  }

  return {
    protocol,
    name: `${protocol} ${agent}`,
    intervalSeconds: config.discoveryInterval ?? 30,
    knowsClusters: true,
    async ask(signal, since) {
      const known = typeof since === 'number' ? since : 0
      const query = new URLSearchParams({
        passing: '1',
        ...(datacenter && { dc: datacenter }),
        ...(known > 0 && { index: `${known}`, wait: `${CHANGE_WAIT_SECONDS}s` }),
      })
      const path = `/v1/health/service/${encodeURIComponent(service)}?${query}`
      const { headers, status, text } = await ask(path, {
        signal,
        timeoutMs: known > 0 ? WAIT_MS_MAX : ANSWER_MS_MAX,
      })
      if (status !== 200) throw new SourceError(`${agent}${path} answered ${status}`)
      const entries = listIn(jsonOf(text, agent + path), agent + path)
      const found = entries.map(instance)
      const { clusters, omitted } = firstOf(found.flat(), protocol, 'instances')
      const unusable = found.filter(({ length }) => length === 0).length
      const index = Number(headers['x-consul-index'])
      return {
        clusters,
        omitted: [
          ...(unusable > 0
            ? [`${protocol}: ${unusable} instances without id, address or port`]
            : []),
          ...omitted,
        ],
        ...(index > 0 && { since: index < known ? 0 : index }),
      }
    },
    register: (own) => registration(ask, agent, service, config.registrationTtl ?? 60, own),
  }
}

function registration(
  ask: Ask,
  agent: string,
  service: string,
  ttlSeconds: number,
  own: OwnCluster,
): Registration {
  const id = encodeURIComponent(own.cluster_id)

  async function put(path: string, signal: AbortSignal, body?: object): Promise<void> {
    const { status, text } = await ask(path, { signal, method: 'PUT', body })
    if (status !== 200)
      throw new SourceError(`${agent}${path} answered ${status}: ${text.slice(0, 200).trim()}`)
  }

  /** Returns the node that holds the entry at this agent, or undefined if no node does. */
  async function holder(signal: AbortSignal): Promise<string | undefined> {
    const { status, text } = await ask(`/v1/agent/service/${id}`, { signal })
    if (status !== 200) return undefined
    const entry = jsonOf(text, agent)
    return (
      textIn(entry, 'Meta', 'server_url') ??
      `ws://${textIn(entry, 'Address')}:${portIn(entry, 'Port')}`
    )
  }

  async function write(signal: AbortSignal): Promise<void> {
    const { hostname, port, protocol } = new URL(own.server_url)
    const { region, server_url } = own
    await put('/v1/agent/service/register', signal, {
      ID: own.cluster_id,
      Name: service,
      Address: hostname.replace(/^\[|\]$/g, ''),
      Port: Number(port || (protocol === 'wss:' ? 443 : 80)),
      Meta: {
        cluster_name: own.cluster_id,
        region,
        server_url,
        bridge_url: server_url,
        health_score: '100',
      },
      Check: {
        TTL: `${ttlSeconds}s`,
        Status: 'passing',
        DeregisterCriticalServiceAfter: REMOVED_AFTER,
      },
    })
  }

  return {
    ttlSeconds,
    async renew(signal) {
      const held = await holder(signal)
      if (held === own.server_url) {
        const { status } = await ask(`/v1/agent/check/pass/service:${id}`, {
          signal,
          method: 'PUT',
        })
        if (status === 200) return held
      } else if (held !== undefined) {
        // The status is 200 only while the holder's checks pass.
        const { status } = await ask(`/v1/agent/health/service/id/${id}`, { signal })
        if (status === 200) return held
      }
      await write(signal)
      return own.server_url
    },
    async withdraw(signal) {
      if ((await holder(signal)) === own.server_url)
        await put(`/v1/agent/service/deregister/${id}`, signal)
    },
  }
}
