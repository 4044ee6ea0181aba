/**
 * Lets only one node send a problem to a destination that many nodes have.
 *
 * Before a node sends, it claims the problem at one node of the fabric, the *arbiter*. It renews
 * the claim while its notification is open and has arrived. The other nodes keep asking, and one of
 * them takes over if the claim lapses. A second page is better than none, so a node also sends if
 * the arbiter does not answer.
 */
import type { Clock } from '../../../core/base/index.ts'
import { factsOf } from '../../../core/telemetry/index.ts'
import type { Asking } from '../../host/index.ts'

export interface PageClaim {
  /** The id of the alert. */
  readonly id: string
  /** Is equal on two nodes if they would notify the same people. */
  readonly destination: string
  /** The ids of the faults that the notification stands for, with that of their cause first. */
  readonly faults: readonly string[]
  /** Such a claim is always granted. */
  readonly is_sent: boolean
}

interface Claims {
  readonly node_id: string
  readonly claims: readonly PageClaim[]
}

export type ClaimAnswers = {
  /** Returns the ids of the claims that are refused, or undefined if they are malformed. */
  pageClaims(claims: Claims): string[] | undefined
}

export interface PageClaimsDeps {
  readonly clock: Pick<Clock, 'monotonic'>
  readonly nodeId: string
  readonly asking: Pick<Asking<ClaimAnswers>, 'ask'>
  arbiter(): string
}

interface Lease extends PageClaim {
  readonly nodeId: string
  readonly untilMs: number
}

/** A claim outlasts two missed renewals. */
const LEASE_MS = 16_000
const LEASES_MAX = 2_000
const CLAIMS_MAX = 100
const FAULTS_MAX = 200

const { flag, listOf, record, text } = factsOf
const check = record<Claims>({
  node_id: text,
  claims: listOf(
    record<PageClaim>({ id: text, destination: text, faults: listOf(text), is_sent: flag }),
  ),
})

export class PageClaims {
  readonly answers: ClaimAnswers = {
    pageClaims: (claims) => (check(claims) === undefined ? this.#refusedAmong(claims) : undefined),
  }
  readonly #deps: PageClaimsDeps
  /**
   * The claims that this node has granted as the arbiter, with the one that ends first in front.
   */
  readonly #leases = new Map<string, Lease>()
  /** The ids of this node's present claims that were refused the last time, and at any time. */
  #refused = { last: new Set<unknown>(), ever: new Set<unknown>() }

  constructor(deps: PageClaimsDeps) {
    this.#deps = deps
  }

  /**
   * Makes or renews all claims of this node. Call it every five seconds.
   * @param onGranted Called for each alert that may now be sent, at once if this is the arbiter.
   *   It is told whether another node has tried to send that before.
   */
  claim(claims: readonly PageClaim[], onGranted: (id: string, isTakeover: boolean) => void): void {
    const { arbiter, asking, nodeId } = this.#deps
    const answered = (refused: unknown): void => {
      const before = this.#refused
      const last = new Set<unknown>(Array.isArray(refused) ? refused : [])
      const ids = new Set(claims.map(({ id }) => id))
      this.#refused = { last, ever: before.ever.union(last).intersection(ids) }
      // A new arbiter does not know the holder before that renews, so a takeover needs two grants.
      for (const { id, is_sent } of claims)
        if (!is_sent && !last.has(id) && !before.last.has(id)) onGranted(id, before.ever.has(id))
    }
    const question = { node_id: nodeId, claims: claims.slice(0, CLAIMS_MAX) }
    const asked = claims.length === 0 ? nodeId : arbiter()
    if (asked === nodeId) answered(this.#refusedAmong(question))
    else void asking.ask(asked, 'pageClaims', question).then(answered)
  }

  #refusedAmong({ claims, node_id: nodeId }: Claims): string[] {
    const nowMs = this.#deps.clock.monotonic()
    const leases = this.#leases
    for (const [key, { untilMs }] of leases)
      if (untilMs <= nowMs || leases.size > LEASES_MAX) leases.delete(key)
    const refused: string[] = []
    for (const { destination, faults, id, is_sent } of claims.slice(0, CLAIMS_MAX)) {
      const claim = { id, destination, faults: faults.slice(0, FAULTS_MAX), is_sent }
      const key = `${nodeId} ${id} ${is_sent}`
      leases.delete(key)
      if (!is_sent && this.#isTaken(claim, nodeId)) refused.push(id)
      else leases.set(key, { ...claim, nodeId, untilMs: nowMs + LEASE_MS })
    }
    return refused
  }

  /** If two nodes have sent a problem, neither may keep the other from sending that it is worse. */
  #isTaken(claim: PageClaim, asker: string): boolean {
    const alike = [...this.#leases.values()].filter((lease) => areOfOneProblem(lease, claim))
    const isHolder = alike.some(({ is_sent, nodeId }) => is_sent && nodeId === asker)
    return !isHolder && alike.some(({ nodeId }) => nodeId !== asker)
  }
}

function areOfOneProblem(one: PageClaim, other: PageClaim): boolean {
  const covers = ({ faults }: PageClaim, { faults: [cause = ''] }: PageClaim) =>
    faults.includes(cause)
  return one.destination === other.destination && (covers(one, other) || covers(other, one))
}
