/** Lets the nodes of a cluster agree on which of them reports an interval of measurements. */
import type { Query } from './query.ts'
import { statement } from './statement.ts'

/** A claim ends by itself, in case the clock of its node was far ahead. */
const CLAIM_MS = 30_000
const SERVER_MS = 'floor(extract(epoch FROM clock_timestamp()) * 1000)::bigint'

interface Claim {
  readonly namespace: string
  readonly start: number
}

const claimInterval = statement<Claim>(`
  INSERT INTO mpreg.pair AS p (namespace, key, value, expires)
  VALUES (@namespace, '', @start::bigint::text, ${SERVER_MS} + ${CLAIM_MS})
  ON CONFLICT (namespace, key) DO UPDATE SET value = excluded.value, expires = excluded.expires
  WHERE p.value::bigint < @start OR p.expires <= ${SERVER_MS}
  RETURNING key`)

const releaseInterval = statement<Claim>(`
  DELETE FROM mpreg.pair WHERE namespace = @namespace AND key = '' AND value = @start::bigint::text`)

export class IntervalClaims {
  readonly #query: Query
  readonly #namespace: string

  constructor(query: Query, subject: string, cluster: string) {
    this.#query = query
    this.#namespace = `${subject} of ${encodeURIComponent(cluster)}`
  }

  /**
   * Resolves with true on the first node of the cluster that asks for an interval of measurements.
   * @param start The start of the interval, in Unix seconds.
   */
  async claim(start: number): Promise<boolean> {
    return (await claimInterval(this.#query, { namespace: this.#namespace, start })).length > 0
  }

  /** Lets another node claim an interval that this node has claimed, and will not report. */
  async release(start: number): Promise<void> {
    await releaseInterval(this.#query, { namespace: this.#namespace, start })
  }
}
