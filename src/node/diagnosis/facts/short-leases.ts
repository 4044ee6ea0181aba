/**
 * Notices a node whose announcements keep expiring here although it goes on renewing them. Each
 * relay may hold a heartbeat back for some seconds, so a short lease ends before the next arrives.
 */
import type { RunningFabric } from '../../host/index.ts'

/** A longer lease that expires has lost its heartbeats, and other rules say why. */
const SHORT_SECONDS_MAX = 15
const NODES_MAX = 100

interface Lease {
  readonly seconds: number
  /** When its latest heartbeat was sent, by this node's monotonic clock. */
  beatMs: number | undefined
  hasLapsed: boolean
  instance?: string | undefined
}

export class ShortLeases {
  readonly #running: RunningFabric
  readonly #leases = new Map<string, Lease>()

  constructor(running: RunningFabric) {
    this.#running = running
    const { catalog } = running.fabric
    const note = (nodes: ReturnType<typeof catalog.nodes>): void => {
      for (const { node_id: id, ttl_seconds: seconds } of nodes) {
        if (seconds > SHORT_SECONDS_MAX || id === running.nodeId) this.#leases.delete(id)
        else if (this.#leases.get(id)?.seconds !== seconds)
          this.#leases.set(id, { seconds, beatMs: undefined, hasLapsed: false })
        if (this.#leases.size > NODES_MAX)
          this.#leases.delete(this.#leases.keys().next().value as string)
      }
    }
    note(catalog.nodes())
    catalog.observe(({ delta }) => note([...delta.nodes]))
  }

  /** Records each lease that had lapsed at the last look, and has been renewed since. */
  look(): void {
    const { fabric, host } = this.#running
    for (const [node, lease] of this.#leases) {
      const ageMs = fabric.catalog.beatAgeMs(node)
      const beatMs = ageMs === undefined ? undefined : host.env.clock.monotonic() - ageMs
      const isRenewed = beatMs !== undefined && beatMs > (lease.beatMs ?? beatMs) + 1
      const instance = fabric.catalog.instanceOf(node) ?? lease.instance
      if (lease.hasLapsed && isRenewed && instance === lease.instance) {
        const detail = `its announcements are valid for ${lease.seconds} s`
        host.refusals.record('sync', node, 'catalog_expired', detail, undefined, { node })
      }
      // The lease of a node that has stopped or was cut off is meant to expire.
      const isUp = (fabric.membership.stateOf(node) ?? 'alive') === 'alive'
      lease.hasLapsed = isUp && (ageMs === undefined || ageMs > lease.seconds * 1000)
      lease.instance = instance
      lease.beatMs = beatMs ?? lease.beatMs
    }
  }
}
