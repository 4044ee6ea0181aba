/**
 * The topologies, named as in the guide. A topology only decides which nodes are dialled first; all
 * nodes can reach one another.
 */
import { ring, type Topology } from '../../testing/index.ts'

export const shapes = ['STAR_HUB', 'LINEAR_CHAIN', 'RING', 'MULTI_HUB'] as const
export type Shape = (typeof shapes)[number]

const HUBS = 3

export function layout(shape: Shape, nodes: number): Topology {
  const hubs = Math.min(HUBS, nodes)
  const seedsOf: Record<Shape, Topology['seeds']> = {
    STAR_HUB: (index) => (index === 0 ? [] : [0]),
    LINEAR_CHAIN: (index) => (index === 0 ? [] : [index - 1]),
    RING: ring(nodes).seeds,
    // Each hub dials the previous hub.
    MULTI_HUB: (index) => (index === 0 ? [] : [index < hubs ? index - 1 : index % hubs]),
  }
  return { nodes, seeds: seedsOf[shape] }
}
