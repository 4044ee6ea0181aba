/**
 * Measures how a fabric converges, and how much traffic it needs to stay converged. It runs in
 * virtual time, so the same seed gives the same result.
 */
import { connectWith } from '../../../src/client.ts'
import { createFabric, type Fabric } from '../../../src/tools/sim/index.ts'

/** The length of a gossip round. */
const ROUND_SECONDS = 1
const SEEDS = 3
/**
 * The time for the links, probes and gossip rate of a newly formed fabric to settle before idle
 * traffic is measured.
 */
const SETTLE_MS = 30_000
const REST_MS = 60_000
const LIMIT_MS = 120_000

export interface Convergence {
  readonly nodes: number
  /**
   * The time from starting all nodes at once until each knows every other node and every function.
   */
  readonly startSeconds: number
  readonly startRounds: number
  /** The time from registering a function on one node until all nodes know it. */
  readonly changeSeconds: number
  /** How often a node received the changed entry, averaged over the nodes that had to learn it. */
  readonly changeCopies: number
  /** How often a node received each entry while the fabric was forming, on average. */
  readonly startCopies: number
  /** The messages per second that an idle node sends. */
  readonly messagesPerSecond: number
  readonly bytesPerSecond: number
  readonly linksPerNode: number
}

/** Starts all nodes at once, each with its own function. */
async function startFabric(nodes: number, seed: number): Promise<Fabric> {
  const fabric = await createFabric(
    { connect: connectWith },
    {
      nodes,
      seed,
      start: false,
      settings: (index) => ({
        gossipInterval: ROUND_SECONDS,
        peers: Array.from({ length: Math.min(SEEDS, nodes) }, (_, i) => i)
          .filter((i) => i !== index)
          .map((i) => `ws://n${i}:7000`),
      }),
    },
  )
  for (let i = 0; i < nodes; i++) {
    fabric.register(i, `own.n${i}`, () => i)
    fabric.starting(i).catch((error: Error) => fabric.fault('start_failed', `n${i}`, error.message))
  }
  return fabric
}

/**
 * @param onPhase Called at the end of each phase, while the fabric is still running.
 * @throws Error If the nodes do not converge within two virtual minutes.
 */
export async function measureConvergence(
  nodes: number,
  seed = 1,
  onPhase: () => void = () => {},
): Promise<Convergence> {
  using fabric = await startFabric(nodes, seed)
  const startMs = await timeUntil(fabric, () => fabric.live.length === nodes && fabric.converged())
  const start = entriesReceived(fabric)
  onPhase()
  await fabric.advance(SETTLE_MS)
  onPhase()

  const before = entriesReceived(fabric)
  const known = functionsKnown(fabric, 0)
  fabric.register(nodes - 1, 'changed', () => 0)
  const changeMs = await timeUntil(fabric, () =>
    fabric.live.every((index) => functionsKnown(fabric, index) > known),
  )
  await fabric.advance(ROUND_SECONDS * 1000)
  const changed = entriesReceived(fabric).received - before.received

  const { bytes, messages } = sent(fabric)
  await fabric.advance(REST_MS)
  const rest = sent(fabric)
  onPhase()
  const perNodeSecond = (nodes * REST_MS) / 1000
  let links = 0
  for (const index of fabric.live)
    links += fabric.node(index).snapshot().fabric?.peers.links.peers ?? 0
  return {
    nodes,
    startSeconds: startMs / 1000,
    startRounds: startMs / 1000 / ROUND_SECONDS,
    changeSeconds: changeMs / 1000,
    changeCopies: changed / (nodes - 1),
    startCopies: start.received / (start.received - start.duplicate),
    messagesPerSecond: (rest.messages - messages) / perNodeSecond,
    bytesPerSecond: (rest.bytes - bytes) / perNodeSecond,
    linksPerNode: links / nodes,
  }
}

function functionsKnown(fabric: Fabric, index: number): number {
  return fabric.node(index).snapshot().fabric?.catalog.functions ?? 0
}

async function timeUntil(fabric: Fabric, condition: () => boolean): Promise<number> {
  const startMs = fabric.nowMs
  if (!(await fabric.until(condition, LIMIT_MS, 100)))
    throw new Error(`no agreement: ${fabric.disagreements().slice(0, 3).join('; ')}`)
  return fabric.nowMs - startMs
}

function entriesReceived(fabric: Fabric): { received: number; duplicate: number } {
  let received = 0
  let duplicate = 0
  for (const index of fabric.live) {
    const { entries_duplicate, entries_received } = fabric.node(index).snapshot().fabric?.sync ?? {
      entries_duplicate: 0,
      entries_received: 0,
    }
    received += entries_received
    duplicate += entries_duplicate
  }
  return { received, duplicate }
}

function sent(fabric: Fabric): { messages: number; bytes: number } {
  let messages = 0
  let bytes = 0
  for (let i = 0; i < fabric.size; i++) {
    const { bytesSent, messagesSent } = fabric.traffic(i)
    messages += messagesSent
    bytes += bytesSent
  }
  return { messages, bytes }
}
