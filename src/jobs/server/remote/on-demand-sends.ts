/**
 * Stands in for {@link ClusterSends}, and loads its code when this node first sends to several
 * clusters or is asked to vote. Most nodes never do either.
 */
import type { ClusterSendResult } from '../../wire/index.ts'
import type {
  ClusterSends,
  ClusterSendsDeps,
  ClusterSendsSnapshot,
} from './cross-cluster/cluster-sends.ts'
import type { VoteDecider } from './cross-cluster/cluster-votes.ts'
import { NO_DISPATCHES } from './cross-cluster/constants.ts'

let code: typeof ClusterSends | undefined

export async function loadClusterSends(): Promise<typeof ClusterSends> {
  code ??= (await import('./cross-cluster/cluster-sends.ts')).ClusterSends
  return code
}

const UNUSED: ClusterSendsSnapshot = {
  votes_yes: 0,
  votes_no: 0,
  votes_ignored: 0,
  dispatches: NO_DISPATCHES,
  dispatches_pending: 0,
  average_consensus_time_ms: 0,
  untrusted_clusters: 0,
}

export class OnDemandSends {
  readonly #deps: ClusterSendsDeps
  /** The application's callbacks, each with the function that removes it once it is installed. */
  readonly #deciders = new Map<VoteDecider, (() => void) | undefined>()
  #sends: ClusterSends | undefined
  #isClosed = false

  constructor(deps: ClusterSendsDeps) {
    this.#deps = deps
  }

  async send(...args: Parameters<ClusterSends['send']>): Promise<ClusterSendResult> {
    const sends = this.#created(code ?? (await loadClusterSends()))
    const result = sends.send(...args)
    if (this.#isClosed) sends.close()
    return result
  }

  receive(...args: Parameters<ClusterSends['receive']>): void {
    if (code !== undefined) this.#created(code).receive(...args)
    else
      loadClusterSends()
        .then(() => this.#isClosed || this.receive(...args))
        .catch((error) => this.#deps.env.log.scope('fabric.queue').error('a vote failed', error))
  }

  decideWith(decide: VoteDecider): () => void {
    this.#deciders.set(decide, this.#sends?.decideWith(decide))
    return () => {
      this.#deciders.get(decide)?.()
      this.#deciders.delete(decide)
    }
  }

  readonly trust: ClusterSends['trust'] = (cluster) => this.#sends?.trust(cluster) ?? false
  readonly record: ClusterSends['record'] = (id) => this.#sends?.record(id)
  readonly latest: ClusterSends['latest'] = (queue) => this.#sends?.latest(queue)

  snapshot(): ClusterSendsSnapshot {
    return this.#sends?.snapshot() ?? UNUSED
  }

  close(): void {
    this.#isClosed = true
    this.#sends?.close()
  }

  #created(Sends: typeof ClusterSends): ClusterSends {
    if (this.#sends !== undefined) return this.#sends
    this.#sends = new Sends(this.#deps)
    for (const decide of this.#deciders.keys()) this.decideWith(decide)
    return this.#sends
  }
}
