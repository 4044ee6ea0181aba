/** The dependencies that gossip needs from the rest of the node. */
import type { Env } from '../../../core/base/index.ts'
import type { Diagnostics } from '../../../core/telemetry/index.ts'
import type { GossipMessage, GossipType, SwimMessage } from '../../../core/wire/index.ts'
import type { Catalog } from '../catalog/catalog-api.ts'
import type { MeshLinks } from '../peers/links.ts'

export interface GossipDeps {
  readonly env: Env
  readonly nodeId: string
  /** The node's name in diagnostic lines. */
  readonly nodeName: string
  readonly clusterId: string
  readonly links: MeshLinks
  readonly catalog: Catalog
  readonly diagnostics: Pick<Diagnostics, 'enabled' | 'line'>
  /** Receives the failure detector's messages, which are never forwarded. */
  onSwim(from: string, message: SwimMessage): void
}

/**
 * Called for every new message of a type. `from` is the peer that sent the message, which is not
 * necessarily its creator.
 * @returns `keep` to prevent the message from being forwarded, or undefined to forward it.
 */
export type GossipHandler<T extends GossipType = GossipType> = (
  message: Extract<GossipMessage, { message_type: T }>,
  from: string,
) => 'keep' | undefined
