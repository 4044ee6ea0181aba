/**
 * Explains who holds a lock and who is waiting for it, and which node is the leader and since when.
 */
import type { Explanation } from '../../core/telemetry/index.ts'
import type { Lock } from './locks/locks.ts'

export interface ExplainedLeader {
  readonly node: string | null
  readonly term: number
  /** When this node learned of the change, in Unix seconds. */
  readonly at: number
}

export function explainLock(name: string, lock: Lock | null): Explanation {
  const places = lock?.places ?? []
  const held = places.filter(({ token }) => token > 0)
  const waiting = places.length - held.length
  return {
    kind: 'lock',
    name,
    verdict: held.length === 0 ? 'free' : 'held',
    reason:
      held.length === 0
        ? 'nobody holds it'
        : `${held.map(({ holder, info }) => info || holder).join(', ')} holds it, and ${waiting} wait`,
    since: null,
    candidates: places.map(({ holder, info, leaseMs, token }) => ({
      id: info || holder,
      cluster_id: null,
      qualifies: true,
      chosen: token > 0,
      reasons: [
        token > 0
          ? { code: 'holds', text: `holds it with token ${token}` }
          : { code: 'waits', text: 'waits for it' },
      ],
      facts: { holder, lease_seconds: leaseMs / 1000 },
    })),
    next: [],
  }
}

export function explainLeader(
  status: {
    readonly leader: string | null
    readonly members: readonly { readonly node: string; readonly votes: boolean }[]
    readonly missing: readonly string[]
  },
  changes: readonly ExplainedLeader[],
): Explanation {
  const { leader, members, missing } = status
  return {
    kind: 'leader',
    name: 'coordination',
    verdict: leader === null ? 'none' : 'elected',
    reason:
      leader === null
        ? `no majority has elected one; out of reach: ${missing.join(', ') || 'nobody'}`
        : `a majority has elected ${leader}`,
    since: changes.at(-1)?.at ?? null,
    evidence: changes.map(({ at, node, term }) => ({
      what: 'elections',
      at,
      text: node === null ? `term ${term}: nobody led` : `term ${term}: ${node} led`,
    })),
    candidates: members.map(({ node, votes }) => ({
      id: node,
      cluster_id: null,
      qualifies: votes && !missing.includes(node),
      chosen: node === leader,
      reasons: missing.includes(node)
        ? [{ code: 'away', text: 'cannot be reached' }]
        : [
            votes
              ? { code: 'member', text: 'can be elected' }
              : { code: 'joining', text: 'gets the log, and has no vote yet' },
          ],
      facts: {},
    })),
    next: ['mpreg raft status'],
  }
}
