/**
 * Finds the node that gathers the logs, and finds it again after a failure, because it may have
 * restarted on another port. Where the user's own rights are not enough, it tries local tokens.
 */
import type { FabricLog, LoggingNode } from '../../../core/wire/index.ts'
import type { MonitorClient } from '../monitoring/client.ts'
import { findMonitorClient, type MonitoringFlags, tokenOf } from '../options/monitoring-options.ts'
import { CommandFailure } from '../output/outcome.ts'
import { askLogs, type LogsQuery, statusOf } from './ask-logs.ts'
import { isLoopbackUrl, localClient } from './local-client.ts'

export interface Reading extends FabricLog {
  /** Sentences that say where a local token has limited the view, or could not be used. */
  readonly remarks: readonly string[]
}

/** A frozen node must not hold up the leases of the others, or the end of the command. */
const LEASE_TIMEOUT_MS = 5_000
const ONE_NODE = 'The local token shows only this node. The other nodes need a monitoring token.'

export class LogSource {
  readonly #flags: MonitoringFlags
  #entry: { readonly client: MonitorClient; readonly hasLocalToken: boolean } | undefined
  /** The clients that hold leases with local tokens, by the process of their node. */
  readonly #locals = new Map<string, MonitorClient>()

  constructor(flags: MonitoringFlags) {
    this.#flags = flags
  }

  /** @throws {CommandFailure} If no node answers, or it refuses. */
  async read(query: LogsQuery, signal: AbortSignal): Promise<Reading> {
    const log = await this.#ask(query, signal)
    const remarks = new Set(this.#entry?.hasLocalToken ? [ONE_NODE] : [])
    for (const id of this.#locals.keys())
      if (!log.nodes.some(({ cursor }) => cursor.process === id)) this.#locals.delete(id)
    const nodes = await Promise.all(
      log.nodes.map((node) =>
        this.#leaseLocally(node, log.through, query).catch((error: unknown) => {
          if (!(error instanceof CommandFailure)) throw error
          remarks.add(`${node.name}: ${error.message.replace(/^Error: /, '')}`)
          return node
        }),
      ),
    )
    return { ...log, nodes, remarks: [...remarks] }
  }

  /** Ends the follower's leases. Those that cannot be reached expire by themselves. */
  async release({ follower, nodes }: LogsQuery): Promise<void> {
    const clients = [...this.#locals.values(), ...(this.#entry ? [this.#entry.client] : [])]
    await Promise.allSettled(
      clients.map((client) =>
        askLogs(client.with({ timeoutMs: LEASE_TIMEOUT_MS }), { follower, nodes, limit: 1 }),
      ),
    )
  }

  async #ask(query: LogsQuery, signal: AbortSignal): Promise<FabricLog> {
    if (this.#entry !== undefined) {
      try {
        return await askLogs(this.#entry.client.with({ signal }), query)
      } catch (error) {
        if (signal.aborted || statusOf(error) === 429) throw error
        this.#entry = undefined
      }
    }
    const client = await findMonitorClient(this.#flags)
    this.#entry = { client, hasLocalToken: false }
    try {
      return await askLogs(client.with({ signal }), query)
    } catch (error) {
      const local = await this.#localInstead(client, error)
      this.#entry = { client: local, hasLocalToken: true }
      return askLogs(local.with({ signal }), query)
    }
  }

  /** Rethrows the refusal unless the local token can replace a token that the user lacks. */
  async #localInstead({ url }: MonitorClient, refusal: unknown): Promise<MonitorClient> {
    const status = statusOf(refusal)
    const lacksToken = status === 403 || (status === 401 && tokenOf(this.#flags) === undefined)
    if (!lacksToken) throw refusal
    return localClient(url, this.#flags.timeout * 1000).catch((error: Error) => {
      throw new CommandFailure([(refusal as Error).message, error.message.replace(/^Error: /, '')])
    })
  }

  async #leaseLocally(
    node: LoggingNode,
    through: string,
    { follower, scopes }: LogsQuery,
  ): Promise<LoggingNode> {
    const { cursor, lease, monitoring_url: url, node_id: id } = node
    const entry = this.#entry?.client.url ?? ''
    const isHere = isLoopbackUrl(entry) && URL.parse(id)?.hostname === URL.parse(through)?.hostname
    const address = id === through ? entry : url
    if (lease !== 'forbidden' || address === null || !isHere) return node
    const client =
      this.#locals.get(cursor.process) ?? (await localClient(address, LEASE_TIMEOUT_MS))
    this.#locals.set(cursor.process, client)
    const query = { follower, scopes, nodes: [id], limit: 1, after: { [id]: cursor } }
    const [own = node] = (await askLogs(client, query)).nodes
    return { ...node, lease: own.lease, scopes_on: own.scopes_on }
  }
}
