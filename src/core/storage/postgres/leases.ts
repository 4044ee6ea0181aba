/**
 * Stores locks as lease rows that expire by the database's clock. The SQL functions are defined in
 * functions/coordination.ts.
 */
import { hash } from 'node:crypto'
import type { Epochs } from './epochs.ts'
import type { Question } from './poll-watches.ts'
import type { Query } from './query.ts'
import { statement } from './statement.ts'

/** Identifies one holder's slot in one lock. */
export interface LeasePlace {
  readonly name: string
  readonly holder: string
}

export interface LeaseRequest extends LeasePlace {
  readonly holders: number
  readonly info: string
  readonly leaseMs: number
}

export interface LeaseRow extends LeaseRequest {
  /** The fencing token, or 0 while the holder waits. */
  readonly token: number
}

/** The state that a node polls while it has waiting requests. */
export interface CoordinationState {
  readonly revision: number
  /** The last revision that changed a setting. */
  readonly settingsRevision: number
  readonly hasExpiredLeases: boolean
}

const PLACES_PER_LOCK_MAX = 10_000
const PLACES_MAX = 100_000

interface InCluster {
  readonly cluster: string
}

const readState = statement<InCluster, CoordinationState>(`
  SELECT revision, settings_revision AS "settingsRevision",
         EXISTS (SELECT FROM mpreg.lease WHERE cluster = @cluster AND expires <= now()) AS "hasExpiredLeases"
  FROM mpreg.coordination WHERE cluster = @cluster`)

/** Every change of a lock or a setting takes a revision, except for the expiry of a lease. */
const readFingerprint = statement<InCluster>(`
  SELECT revision || ' ' || (SELECT count(*) FROM mpreg.lease WHERE cluster = @cluster AND expires > now())
  FROM mpreg.coordination WHERE cluster = @cluster`)

const LEASES = `
  SELECT name, holder, holders, info, lease_ms AS "leaseMs", token
  FROM mpreg.lease WHERE cluster = @cluster AND expires > now()`

const grantedLeases = statement<InCluster & { ids: string[] }, LeaseRow>(`${LEASES}
  AND token > 0 AND id = ANY (@ids::text[])`)

const leasesOfLock = statement<InCluster & { name: string }, LeaseRow>(`${LEASES}
  AND name = @name ORDER BY position`)

const holdersOfLocks = statement<InCluster & { names: string[] }, LeaseRow>(`${LEASES}
  AND token > 0 AND name = ANY (@names::text[])`)

const oldestLeases = statement<InCluster & { max: number }, LeaseRow>(`${LEASES}
  ORDER BY position LIMIT @max`)

export class LeaseTable {
  readonly #query: Query
  readonly #cluster: string
  readonly #epochs: Epochs
  /** Asks whether a lock or a shared setting has changed. */
  readonly changes: Question = {
    kind: 'fingerprint',
    ask: (query) => readFingerprint(query, { cluster: this.#cluster }),
  }

  constructor(query: Query, cluster: string, epochs: Epochs) {
    this.#query = query
    this.#cluster = cluster
    this.#epochs = epochs
  }

  /** @returns The fencing token, 0 while others hold the lock, or null if a limit is reached. */
  acquire(request: LeaseRequest): Promise<number | null> {
    const { holder, holders, info, leaseMs, name } = request
    const lease = [idOf(request), name, holder, Math.min(holders, PLACES_MAX), info, leaseMs]
    return this.#call('acquire_lease($1, $2, $3, $4, $5, $6, $7, $8, $9)', [
      ...lease,
      PLACES_PER_LOCK_MAX,
      PLACES_MAX,
    ])
  }

  /** @returns False if the lease has expired or does not exist. */
  renew(place: LeasePlace): Promise<boolean> {
    return this.#call('renew_lease($1, $2)', [idOf(place)])
  }

  release(place: LeasePlace): Promise<boolean> {
    return this.#call('release_lease($1, $2)', [idOf(place)])
  }

  /** Removes the expired leases, and grants their locks to the waiting requests. */
  async expire(): Promise<void> {
    await this.#call('expire_leases($1)', [])
  }

  async state(): Promise<CoordinationState> {
    const [state] = await readState(this.#query, { cluster: this.#cluster })
    return state ?? { revision: 0, settingsRevision: 0, hasExpiredLeases: false }
  }

  /** Returns the leases of those given slots that have been granted their lock. */
  granted(places: readonly LeasePlace[]): Promise<LeaseRow[]> {
    return grantedLeases(this.#query, { cluster: this.#cluster, ids: places.map(idOf) })
  }

  /** Returns the holders of a lock, followed by the waiting requests in order. */
  ofLock(name: string): Promise<LeaseRow[]> {
    return leasesOfLock(this.#query, { cluster: this.#cluster, name })
  }

  holdersOf(names: string[]): Promise<LeaseRow[]> {
    return holdersOfLocks(this.#query, { cluster: this.#cluster, names })
  }

  /** Returns the oldest leases of all locks. */
  oldest(max: number): Promise<LeaseRow[]> {
    return oldestLeases(this.#query, { cluster: this.#cluster, max })
  }

  #call<T>(call: string, values: readonly unknown[]): Promise<T> {
    return this.#epochs.call(this.#query, call, values)
  }
}

function idOf({ holder, name }: LeasePlace): string {
  return hash('sha256', JSON.stringify([name, holder]), 'base64url')
}
