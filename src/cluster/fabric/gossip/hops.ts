/**
 * Returns the hop limit of an update. It grows with the size of the fabric, which is estimated from
 * the number of peers.
 * @param base The hop limit in a small fabric.
 */
export function adaptiveMaxHops(base: number, connectedPeers: number): number {
  if (connectedPeers <= 0) return base
  return Math.max(base, Math.min(HOPS_CAP, Math.ceil(Math.log2(connectedPeers + 1)) + 2))
}

const HOPS_CAP = 12
