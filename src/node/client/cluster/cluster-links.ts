/**
 * The connections of a cluster client, one for each endpoint in use. They are opened on demand and
 * do not reconnect automatically.
 */
import type { Clock } from '../../../core/base/index.ts'
import type { ClientLogin } from '../../../core/client/auth-token.ts'
import type { ClientOptions, Dial } from '../../../core/client/options.ts'
import { InvalidUrlError } from '../../../core/transport/browser.ts'
import { type NodeClient, openNodeClient } from '../client.ts'

export interface ClusterLinksDeps {
  readonly clock: Pick<Clock, 'monotonic'>
  readonly dial: Dial
  readonly login?: ClientLogin
  /** The options for every connection, except for the URL. */
  readonly options: Omit<ClientOptions, 'url'>
  /** Called when a connection attempt fails or a connection is lost. */
  readonly onFailed: (url: string, error: Error, lost: NodeClient | undefined) => void
  readonly onUndialable: (url: string, error: Error) => void
}

export type ClusterLinks = ReturnType<typeof createClusterLinks>

interface Link {
  readonly client: NodeClient
  usedMs: number
}

/**
 * A connection that has been idle for this long is closed. An endpoint that is in use gets its next
 * request much sooner.
 */
const UNUSED_MS = 60_000

export function createClusterLinks({
  clock,
  dial,
  login,
  options,
  onFailed,
  onUndialable,
}: ClusterLinksDeps) {
  const links = new Map<string, Link>()
  const opening = new Map<string, Promise<NodeClient>>()
  let isClosed = false
  let abandonedOnClosedLinks = 0

  async function connect(url: string): Promise<NodeClient> {
    let client: NodeClient | undefined
    try {
      client = await openNodeClient(
        dial,
        {
          ...options,
          url,
          reconnect: false,
          onState(state, cause) {
            if (state === 'closed') abandonedOnClosedLinks += client?.stats().callsAbandoned ?? 0
            const link = links.get(url)
            if (state !== 'closed' || link === undefined || link.client !== client) return
            links.delete(url)
            onFailed(url, cause ?? new Error('closed'), link.client)
          },
        },
        login,
      )
    } catch (error) {
      if (error instanceof InvalidUrlError) onUndialable(url, error)
      else onFailed(url, error as Error, undefined)
      throw error
    } finally {
      opening.delete(url)
    }
    if (isClosed) void client.close()
    else links.set(url, { client, usedMs: clock.monotonic() })
    return client
  }

  function release(url: string, { client }: Link): Promise<void> {
    links.delete(url)
    return client.close()
  }

  return {
    get size(): number {
      return links.size
    },
    get callsAbandoned(): number {
      const open = [...links.values()].map(({ client }) => client.stats().callsAbandoned)
      return open.reduce((sum, count) => sum + count, abandonedOnClosedLinks)
    },
    isOpen: (url: string): boolean => links.has(url),
    /** Returns the open connection to an endpoint, if there is one, and marks it as used. */
    ready(url: string): NodeClient | undefined {
      const link = links.get(url)
      if (link === undefined) return undefined
      link.usedMs = clock.monotonic()
      return link.client
    },
    /**
     * Returns the connection to an endpoint, opening it if necessary. Concurrent callers share one
     * attempt. Rejects with `TransportError` if the attempt fails.
     */
    open(url: string): Promise<NodeClient> {
      const client = this.ready(url)
      if (client !== undefined) return Promise.resolve(client)
      let attempt = opening.get(url)
      if (attempt === undefined) {
        attempt = connect(url)
        opening.set(url, attempt)
      }
      return attempt
    },
    /**
     * Closes connections that have been idle for a while or for which `isWanted` is false, unless
     * they have requests in flight.
     */
    tidy(isWanted: (url: string) => boolean, isKept: (url: string) => boolean): void {
      const nowMs = clock.monotonic()
      for (const [url, link] of links) {
        if (isKept(url) || link.client.stats().pending > 0) continue
        if (!isWanted(url) || nowMs - link.usedMs >= UNUSED_MS) void release(url, link)
      }
    },
    async close(): Promise<void> {
      isClosed = true
      await Promise.all([...links].map(([url, link]) => release(url, link)))
    },
  }
}
