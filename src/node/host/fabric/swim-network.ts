/** Adapts the links and the node directory for failure detection. */
import {
  type Catalog,
  type FabricDirectory,
  gossipFrame,
  type MeshLinks,
  type Peers,
  type SwimLinks,
  type Sync,
} from '../../../cluster/fabric/index.ts'
import type { SwimMessage } from '../../../core/wire/index.ts'

interface SwimParts {
  readonly peers: Peers
  readonly sync: Sync
  /**
   * The mesh links, over which all state is shared. Links between a leaf and a hub are excluded.
   */
  readonly ordinary: MeshLinks
}

export class SwimNetwork implements SwimLinks, FabricDirectory {
  readonly #catalog: Catalog
  #parts: SwimParts | undefined

  constructor(catalog: Catalog) {
    this.#catalog = catalog
  }

  /** Called before failure detection starts. */
  connect(parts: SwimParts): void {
    this.#parts = parts
  }

  /** Sync data that is waiting for the next frame to the node is sent first. */
  send(target: string, message: SwimMessage): boolean {
    if (this.#parts === undefined) return false
    const { peers, sync } = this.#parts
    sync.sendWaiting(target)
    return peers.sender.send(target, gossipFrame(message))
  }

  targets(): readonly string[] {
    return this.#parts?.ordinary.connectedWith('swim/1') ?? []
  }

  has(nodeId: string): boolean {
    return this.#catalog.node(nodeId) !== undefined
  }

  size(): number {
    return this.#parts?.peers.directory.size ?? 0
  }

  regionOf(nodeId: string): string {
    return this.#catalog.node(nodeId)?.region ?? ''
  }
}
