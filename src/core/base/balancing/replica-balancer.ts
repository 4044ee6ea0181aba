/**
 * Spreads the calls of each function over its replicas, and avoids those that are slow or fail.
 *
 * The cost of a replica is its recent latency times its outstanding calls, as in Finagle's peak
 * EWMA. Finagle then takes the cheaper of two random replicas, which gives the slightly slowest of
 * three idle ones no calls at all. Here the costs become weights instead, with a tolerance within
 * which replicas count as equal, and a smooth weighted round-robin follows the weights. No weight
 * reaches zero, so an avoided replica is still probed.
 */
import { Replica } from './replica.ts'

/** How calls are spread. */
export type BalancingMode = 'adaptive' | 'least_connections'

/** The numbers behind a choice, for one replica. */
export interface ReplicaRating {
  /** The share of calls that the replica gets at present, from 0 to 1. */
  readonly share: number
  readonly outstanding: number
  /** Undefined if the replica has not answered recently. */
  readonly latencyMs: number | undefined
  readonly failureRate: number
}

/** A replica keeps its full weight up to this multiple of the lowest cost. */
const COST_TOLERANCE = 2
/** A replica keeps its full weight down to this fraction of the best success rate. */
const SUCCESS_TOLERANCE = 0.75
/** Beside two healthy replicas, an avoided one gets one call in a hundred. */
const WEIGHT_MIN = 0.02
/** Beyond this, the function that was added first is forgotten and starts with equal weights. */
const FUNCTIONS_MAX = 2_000
/** Replicas that are no longer candidates are dropped once there are this many of them. */
const DEPARTED_MAX = 16

export class ReplicaBalancer {
  readonly #functions = new Map<string, Map<string, Replica>>()

  /**
   * Returns the index of the candidate that gets the next call.
   * @param ids The candidates, which are equal in every other respect. There is at least one.
   */
  choose(fun: string, ids: readonly string[], nowMs: number): number {
    if (ids.length === 1) return 0
    const replicas = this.#replicasOf(fun, ids, nowMs)
    const weights = weightsOf(replicas)
    const chosen = nextOf(replicas, weights)
    let total = 0
    for (let index = 0; index < replicas.length; index++) {
      const replica = replicas[index] as Replica
      replica.credit += weights[index] as number
      total += weights[index] as number
    }
    const winner = replicas[chosen] as Replica
    winner.credit -= total
    return chosen
  }

  /**
   * Returns the index that `choose` would return, and each candidate's numbers. It uses no turn.
   */
  explain(
    fun: string,
    ids: readonly string[],
    nowMs: number,
  ): { readonly next: number; readonly ratings: readonly ReplicaRating[] } {
    const replicas = this.#replicasOf(fun, ids, nowMs)
    const weights = weightsOf(replicas)
    const total = weights.reduce((sum, weight) => sum + weight, 0)
    const ratings = replicas.map(({ failureRate, latencyMs, outstanding }, index) => ({
      share: (weights[index] as number) / total,
      outstanding,
      latencyMs,
      failureRate,
    }))
    return { next: nextOf(replicas, weights), ratings }
  }

  /**
   * Counts a call as outstanding. The caller must call `ended` on the result exactly once.
   * @returns Undefined if the function never had a choice of replicas, so nothing is recorded.
   */
  sent(fun: string, id: string): Replica | undefined {
    const replica = this.#functions.get(fun)?.get(id)
    replica?.sent()
    return replica
  }

  #replicasOf(fun: string, ids: readonly string[], nowMs: number): Replica[] {
    const known = this.#functions.get(fun) ?? this.#add(fun)
    if (known.size > ids.length + DEPARTED_MAX)
      for (const id of known.keys()) if (!ids.includes(id)) known.delete(id)
    return ids.map((id) => {
      let replica = known.get(id)
      if (replica === undefined) {
        replica = new Replica()
        known.set(id, replica)
      }
      replica.forgetIfIdle(nowMs)
      return replica
    })
  }

  #add(fun: string): Map<string, Replica> {
    if (this.#functions.size >= FUNCTIONS_MAX)
      this.#functions.delete(this.#functions.keys().next().value as string)
    const replicas = new Map<string, Replica>()
    this.#functions.set(fun, replicas)
    return replicas
  }
}

function weightsOf(replicas: readonly Replica[]): number[] {
  let bestSuccess = 0
  for (const { failureRate } of replicas) bestSuccess = Math.max(bestSuccess, 1 - failureRate)
  const reliable = replicas.filter((one) => 1 - one.failureRate >= SUCCESS_TOLERANCE * bestSuccess)
  // Only reliable replicas set the standard: a failing one has few open calls and an old latency.
  // A replica that has not answered yet is assumed to be as fast as the fastest.
  let fastestMs = Number.POSITIVE_INFINITY
  for (const { costMs = fastestMs } of reliable) fastestMs = Math.min(fastestMs, costMs)
  const assumedMs = Number.isFinite(fastestMs) ? fastestMs : 1
  const costOf = ({ costMs = assumedMs, outstanding }: Replica): number =>
    costMs * (outstanding + 1)
  let lowestCost = Number.POSITIVE_INFINITY
  for (const replica of reliable) lowestCost = Math.min(lowestCost, costOf(replica))
  return replicas.map((replica) => {
    const speed = Math.min(1, (COST_TOLERANCE * lowestCost) / costOf(replica))
    const success = 1 - replica.failureRate
    const tolerated = SUCCESS_TOLERANCE * bestSuccess
    const reliability = success >= tolerated ? 1 : success / tolerated
    return Math.max(WEIGHT_MIN, speed ** 2 * reliability ** 4)
  })
}

function nextOf(replicas: readonly Replica[], weights: readonly number[]): number {
  let next = 0
  let highest = Number.NEGATIVE_INFINITY
  for (let index = 0; index < replicas.length; index++) {
    const credit = (replicas[index] as Replica).credit + (weights[index] as number)
    if (credit <= highest) continue
    highest = credit
    next = index
  }
  return next
}
