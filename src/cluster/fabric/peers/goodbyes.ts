/**
 * Handles the goodbyes of peers and sends this node's own. Linked peers receive a goodbye over
 * their links. Some of the known nodes without a link receive it over a short-lived connection, and
 * the rest learn of it through gossip.
 */
import { type LogScope, mapConcurrently } from '../../../core/base/index.ts'
import type { Connection, OutboundObject } from '../../../core/transport/index.ts'
import {
  type CatalogDelta,
  encodeServerFrame,
  errorLine,
  type GoodbyeBody,
  type GoodbyeReason,
  OutboundFrame,
  parseFrame,
} from '../../../core/wire/index.ts'
import { GOODBYE_DIAL_TIMEOUT_MS, ID_LENGTH_MAX } from './constants.ts'
import type { Departure } from './departures.ts'
import { goodbyeBudget } from './goodbye-budget.ts'
import type { OwnedLink } from './links.ts'
import type { PeerCore } from './peer-core.ts'

/** The event published when a peer has said goodbye. */
export interface DepartureEvent {
  readonly departure: Omit<Departure, 'departed_at'>
  /** The removals from the catalog, or undefined if this node did not know the peer. */
  readonly delta: CatalogDelta | undefined
}

export type GoodbyeIgnored = 'third_party' | 'foreign_instance' | 'own_id'

export class Goodbyes {
  readonly #core: PeerCore
  readonly #log: LogScope
  readonly #listeners = new Set<(event: DepartureEvent) => void>()
  readonly ignored: Record<GoodbyeIgnored, number> = {
    third_party: 0,
    foreign_instance: 0,
    own_id: 0,
  }
  received = 0
  listenerFailures = 0

  constructor(core: PeerCore) {
    this.#core = core
    this.#log = core.env.log.scope('goodbye')
  }

  /**
   * Calls `listener` when a peer has said goodbye, after its entries have been removed and before
   * its links are closed.
   */
  observe(listener: (event: DepartureEvent) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  // Goodbyes from peers

  /**
   * Returns the reason to ignore a goodbye, or undefined if it is valid.
   * @param from The link on which it arrived, or undefined if it was the first frame of a
   *   connection.
   */
  check(body: GoodbyeBody, from: OwnedLink | undefined): GoodbyeIgnored | undefined {
    this.received++
    const why = this.#whyIgnored(body, from)
    if (why === undefined) return undefined
    this.ignored[why]++
    const remote = from?.nodeId ?? 'an unidentified connection'
    this.#core.oncePerPeer.log(`goodbye ${remote}`, (more) =>
      this.#log.warn(
        `goodbye ignored peer=${body.departing_node_url.slice(0, ID_LENGTH_MAX)} from=${remote} reason=${why}${more}`,
      ),
    )
    return why
  }

  #whyIgnored(body: GoodbyeBody, from: OwnedLink | undefined): GoodbyeIgnored | undefined {
    const { departing_node_url: nodeId, instance_id: instanceId = '' } = body
    if (nodeId === this.#core.deps.self.nodeId) return 'own_id'
    if (from !== undefined && from.nodeId !== nodeId) return 'third_party'
    const known = this.#knownInstance(nodeId)
    if (known === '' || known === instanceId) return undefined
    // An identified peer may omit its instance id, as a Python node may. On a new connection,
    // the instance id is the only proof of the sender's identity.
    return from !== undefined && instanceId === '' ? undefined : 'foreign_instance'
  }

  /**
   * Returns the instance id that a goodbye for this node must carry, or an empty string if it is
   * unknown.
   */
  #knownInstance(nodeId: string): string {
    const { deps, links, statuses } = this.#core
    return (
      links.get(nodeId)?.instanceId ||
      deps.catalog.instanceOf(nodeId) ||
      statuses.instanceOf(nodeId) ||
      ''
    )
  }

  /**
   * Processes a goodbye: records the departure, removes the node from the directory and the
   * catalog, and closes its links.
   */
  receive(body: GoodbyeBody): void {
    const { deps, departures, directory, env, links, options } = this.#core
    const { departing_node_url: nodeId, cluster_id: clusterId, reason } = body
    const clusterIds = [clusterId, directory.clusterOf(nodeId), links.clusterOf(nodeId)]
    const departure = {
      node_url: nodeId,
      instance_id: body.instance_id || this.#knownInstance(nodeId),
      cluster_id: clusterId,
      reason,
    }
    departures.record(departure)
    const peer = links.get(nodeId)
    const isKnown =
      directory.has(nodeId) || peer !== undefined || deps.catalog.offersFunctions(nodeId)
    const known = [...new Set(clusterIds.filter((id) => id !== undefined))]
    // For an unknown node there is nothing to remove, and nothing to announce.
    const delta = isKnown ? deps.catalog.departNode(nodeId, known, env.clock.wall()) : undefined
    directory.remove(nodeId)
    const ending = [peer?.dialed, peer?.accepted].filter((link) => link !== undefined).length
    const figures = `links=${ending} nodes_left=${directory.size} grace=${options.goodbyeGraceSeconds}s`
    this.#log.info(`peer departed peer=${nodeId} reason=${reason} cluster=${clusterId} ${figures}`)
    for (const listener of [...this.#listeners]) {
      try {
        listener({ departure, delta })
      } catch (error) {
        this.listenerFailures++
        this.#log.error(`listener of a departure failed: ${errorLine(error)}`, error)
      }
    }
    this.#core.drop(nodeId, 'goodbye', `goodbye: ${reason}`, reason)
  }

  // This node's own goodbye

  /**
   * Says goodbye to all linked peers and, within the dial budget, to known nodes without a link.
   * Resolves when all goodbyes have been sent.
   */
  async send(reason: GoodbyeReason) {
    const { departures, deps, directory, env, links } = this.#core
    const frame = this.#frame(reason)
    const linked = links.connected()
    let sent = 0
    for (const nodeId of linked) if (links.send(nodeId, frame)) sent++
    const known = directory.neighbours().map(({ node_id }) => node_id)
    const unlinked = known.filter(
      (nodeId) => !links.isConnected(nodeId) && !departures.isDeparted(nodeId),
    )
    const budget = goodbyeBudget(known.length, linked.length, unlinked.length)
    const chosen = env.random.sample(unlinked, budget.temporaryDials)
    let reached = 0
    await mapConcurrently(chosen, budget.concurrency, async (nodeId) => {
      if (await this.#sendByDialing(nodeId, frame)) reached++
    })
    const report = {
      linked: sent,
      /** The number of unlinked nodes that were reached over a temporary connection. */
      dialed: reached,
      dial_failures: chosen.length - reached,
      /** The number of known nodes that are left to learn of the goodbye through gossip. */
      not_told: unlinked.length - chosen.length,
    }
    const { clusterId, nodeId: self } = deps.self
    this.#log.info(
      `goodbye said node=${self} cluster=${clusterId} reason=${reason} linked=${sent} dialed=${reached} dial_failures=${report.dial_failures} not_told=${report.not_told}`,
    )
    return report
  }

  #frame(reason: GoodbyeReason): OutboundObject {
    const { deps, env } = this.#core
    const server: GoodbyeBody = {
      what: 'GOODBYE',
      departing_node_url: deps.self.nodeId,
      cluster_id: deps.self.clusterId,
      reason,
      instance_id: deps.self.instanceId,
      timestamp: env.clock.wall(),
    }
    return new OutboundFrame({ role: 'server', server, u: env.random.ulid() } as const, (value) =>
      encodeServerFrame(value.u, value.server),
    )
  }

  /** Sends one frame over a temporary connection, which is closed after the reply. */
  async #sendByDialing(nodeId: string, frame: OutboundObject): Promise<boolean> {
    const { dials } = this.#core.deps
    let connection: Connection
    try {
      const url = dials.urlOf?.(nodeId) ?? nodeId
      connection = await dials.temporary(url, GOODBYE_DIAL_TIMEOUT_MS)
    } catch (error) {
      if (this.#log.debugOn) this.#log.debug(`goodbye not sent peer=${nodeId}: ${errorLine(error)}`)
      return false
    }
    return new Promise((resolve) => {
      let isSent = false
      const end = (): void => {
        cancel()
        connection.close(1000, 'goodbye said')
        resolve(isSent)
      }
      const cancel = this.#core.env.timers.after(GOODBYE_DIAL_TIMEOUT_MS, end)
      const answered = (value: object): void => {
        if ('r' in value) end()
      }
      connection.attach({
        message(text) {
          try {
            answered(parseFrame(text))
          } catch {
            // A frame that cannot be parsed is not the reply, so ignore it.
          }
        },
        object: answered,
        malformed() {},
        close: end,
      })
      isSent = this.#core.deliver(connection, frame)
      if (!isSent) end()
    })
  }
}
