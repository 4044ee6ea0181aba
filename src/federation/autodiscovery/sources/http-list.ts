/** A source for a custom HTTP server that lists clusters as JSON and accepts registrations. */
import { maskCredentials } from '../../../core/base/index.ts'
import { listedClusters } from '../cluster-list.ts'
import type { HttpAnswer, HttpAsk, SourceIo } from '../io.ts'
import { jsonOf } from '../json-answer.ts'
import { type Source, SourceError } from '../source.ts'
import { needed, type SourceConfig } from '../source-config.ts'

export function httpListSource(config: SourceConfig, io: Pick<SourceIo, 'request'>): Source {
  const protocol = 'http_endpoint'
  const url = needed(config.discoveryUrl, 'discovery_url')
  const base = url.replace(/(?<!\/)\/+$/, '')
  const ttlSeconds = config.registrationTtl ?? 120
  const { caFile, token } = config

  /**
   * Makes an authenticated request, and throws if the status is not a success.
   * @param tolerated An additional status to accept as success.
   */
  async function ask(path: string, how: HttpAsk, tolerated?: number): Promise<HttpAnswer> {
    const headers = { authorization: token ? `Bearer ${token}` : undefined }
    const answer = await io.request(path, { ...how, headers, caFile })
    // Every 2xx status means success (RFC 9110, 15.3).
    if ((answer.status < 200 || answer.status > 299) && answer.status !== tolerated)
      throw new SourceError(`${path} answered ${answer.status}`)
    return answer
  }

  return {
    protocol,
    name: `${protocol} ${maskCredentials(url)}`,
    intervalSeconds: config.discoveryInterval ?? 60,
    knowsClusters: true,
    async ask(signal) {
      const { text } = await ask(url, { signal })
      const answer = jsonOf(text, url)
      try {
        return listedClusters(answer, protocol)
      } catch (cause) {
        throw new SourceError(`${url}: ${(cause as Error).message}`, { cause })
      }
    },
    register: (own) => ({
      ttlSeconds,
      async renew(signal) {
        const entry = {
          ...own,
          cluster_name: own.cluster_id,
          bridge_url: own.server_url,
          health_status: 'healthy',
          health_score: 100,
        }
        await ask(`${base}/register`, {
          signal,
          method: 'POST',
          body: { ...entry, metadata: {}, ttl: ttlSeconds },
        })
        return own.server_url
      },
      async withdraw(signal) {
        const path = `${base}/unregister/${encodeURIComponent(own.cluster_id)}`
        await ask(path, { signal, method: 'DELETE' }, 404)
      },
    }),
  }
}
