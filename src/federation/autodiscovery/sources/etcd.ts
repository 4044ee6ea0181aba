/**
 * Discovers clusters in etcd through its JSON gateway. The key `PREFIX/CLUSTER` holds one cluster,
 * in the same format as an entry of the HTTP list, and is attached to a lease. One node of the
 * cluster holds the entry, and another node writes it when that lease expires.
 */
import { memberAt } from '../../../core/base/index.ts'
import { listedClusters } from '../cluster-list.ts'
import type { HttpAnswer, SourceIo } from '../io.ts'
import { jsonOf, listIn, textIn } from '../json-answer.ts'
import {
  FOUND_MAX,
  type OwnCluster,
  type Registration,
  type Source,
  SourceError,
} from '../source.ts'
import { type SourceConfig, serverOf } from '../source-config.ts'

type Ask = (path: string, body: object, signal: AbortSignal) => Promise<unknown>

const KEYS_PER_PAGE = 200

export function etcdSource(config: SourceConfig, io: Pick<SourceIo, 'request'>): Source {
  const { caFile, password, username } = config
  const protocol = 'etcd'
  const server = serverOf(config, 2379)
  const prefix = `${(config.prefix ?? '/mpreg/fabric/clusters').replace(/(?<!\/)\/+$/, '')}/`
  /**
   * Tokens expire after a period of inactivity or when the server restarts. If a user name is
   * configured, a new token can always be obtained.
   */
  let token = config.token ?? undefined

  const post = (path: string, body: object, signal: AbortSignal): Promise<HttpAnswer> =>
    io.request(`${server}${path}`, {
      signal,
      method: 'POST',
      headers: { authorization: token },
      body,
      caFile,
    })

  /**
   * Logs in to get a new token.
   * @returns False if no user name is configured.
   */
  async function authenticate(signal: AbortSignal): Promise<boolean> {
    if (!username) return false
    token = undefined
    const login = { name: username, password: password ?? '' }
    const answer = await post('/v3/auth/authenticate', login, signal)
    if (answer.status !== 200)
      throw new SourceError(
        `${server} does not admit the user ${username}: ${answer.text.slice(0, 200).trim()}`,
      )
    token = textIn(jsonOf(answer.text, server), 'token')
    return true
  }

  const ask: Ask = async (path, body, signal) => {
    if (token === undefined) await authenticate(signal)
    let answer = await post(path, body, signal)
    if (isTokenRefused(answer) && (await authenticate(signal)))
      answer = await post(path, body, signal)
    if (answer.status !== 200)
      throw new SourceError(
        `${server}${path} answered ${answer.status}: ${answer.text.slice(0, 200).trim()}`,
      )
    return jsonOf(answer.text, server + path)
  }

  return {
    protocol,
    name: `${protocol} ${server}`,
    intervalSeconds: config.discoveryInterval ?? 30,
    knowsClusters: true,
    async ask(signal) {
      const values: unknown[] = []
      const omitted: string[] = []
      let from = base64(prefix)
      for (let hasMore = true; hasMore && values.length < FOUND_MAX;) {
        const page = await ask(
          '/v3/kv/range',
          { key: from, range_end: base64(prefixRangeEnd(prefix)), limit: `${KEYS_PER_PAGE}` },
          signal,
        )
        if (memberAt(page, 'header') === undefined)
          throw new SourceError(`${server} sent an answer that is not from etcd`)
        // etcd omits `kvs` when no keys match.
        const pairs = memberAt(page, 'kvs') === undefined ? [] : listIn(page, server, 'kvs')
        for (const pair of pairs) {
          const key = decoded(textIn(pair, 'key'))
          try {
            values.push(JSON.parse(decoded(textIn(pair, 'value'))))
          } catch {
            omitted.push(`${protocol}: ${key} is not JSON`)
          }
          from = base64(`${key}\0`)
        }
        hasMore = memberAt(page, 'more') === true && pairs.length > 0
      }
      const listed = listedClusters(values, protocol)
      return { clusters: listed.clusters, omitted: [...omitted, ...listed.omitted] }
    },
    register: (own) =>
      registration(ask, `${prefix}${own.cluster_id}`, config.registrationTtl ?? 60, own),
  }
}

/**
 * Whether etcd rejected the token, because it expired, the server restarted, or permissions changed
 * after it was issued.
 */
function isTokenRefused({ status, text }: HttpAnswer): boolean {
  return status === 401 || (status === 400 && text.includes('auth'))
}

function registration(ask: Ask, path: string, ttlSeconds: number, own: OwnCluster): Registration {
  const key = base64(path)
  const { cluster_id, region, server_url } = own
  const entry = {
    cluster_id,
    cluster_name: cluster_id,
    region,
    server_url,
    bridge_url: server_url,
    health_status: 'healthy',
    health_score: 100,
  }
  /** The id of this node's lease, or undefined if this node does not hold the entry. */
  let lease: string | undefined

  async function revoke(signal: AbortSignal): Promise<void> {
    const held = lease
    lease = undefined
    if (held !== undefined) await ask('/v3/lease/revoke', { ID: held }, signal)
  }

  async function isKept(signal: AbortSignal): Promise<boolean> {
    if (lease === undefined) return false
    const kept = await ask('/v3/lease/keepalive', { ID: lease }, signal)
    // etcd reports no remaining TTL for an expired lease.
    if (Number(textIn(kept, 'result', 'TTL') ?? 0) <= 0) return false
    const [pair] = pairsOf(await ask('/v3/kv/range', { key }, signal))
    return textIn(pair, 'lease') === lease
  }

  return {
    ttlSeconds,
    async renew(signal) {
      if (await isKept(signal)) return server_url
      lease = textIn(
        await ask('/v3/lease/grant', { TTL: `${Math.ceil(ttlSeconds)}` }, signal),
        'ID',
      )
      if (lease === undefined) throw new SourceError('etcd granted no lease')
      const put = { request_put: { key, value: base64(JSON.stringify(entry)), lease } }
      const free = { key, target: 'CREATE', result: 'EQUAL', create_revision: '0' }
      const written = await ask(
        '/v3/kv/txn',
        { compare: [free], success: [put], failure: [{ request_range: { key } }] },
        signal,
      )
      if (memberAt(written, 'succeeded') === true) return server_url
      const [read] = listIn(written, 'etcd', 'responses')
      const holder = holderOf(pairsOf(memberAt(read, 'response_range'))[0])
      // Overwrite an entry that is unreadable or left from an earlier run of this node, whose lease
      // would soon expire and remove it.
      if (holder === server_url || holder === undefined) {
        await ask('/v3/kv/put', put.request_put, signal)
        return server_url
      }
      await revoke(signal)
      return holder
    },
    withdraw: revoke,
  }
}

function pairsOf(range: unknown): readonly unknown[] {
  const pairs = memberAt(range, 'kvs')
  return Array.isArray(pairs) ? pairs : []
}

/** Returns the URL of the node that wrote an entry, or undefined if it cannot be read. */
function holderOf(pair: unknown): string | undefined {
  try {
    return textIn(JSON.parse(decoded(textIn(pair, 'value'))), 'server_url')
  } catch {
    return undefined
  }
}

/**
 * Returns the first key after all keys with this prefix. The gateway needs it as the end of the
 * range.
 */
function prefixRangeEnd(prefix: string): string {
  return prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1)
}

function base64(text: string): string {
  return Buffer.from(text).toString('base64')
}

function decoded(text = ''): string {
  return Buffer.from(text, 'base64').toString('utf8')
}
