/**
 * Acknowledges messages and completes jobs in batches. A consumer usually asks for more messages
 * right after it has acknowledged some, so a batch waits until the end of the event loop's turn for
 * a fetch that takes it along. That saves a statement and a commit.
 */
import { Line } from './gather.ts'
import type { Query } from './query.ts'
import type { Claim, SharedRemoved } from './shared-queue-store.ts'
import { type Claims, type Settled, type Settling, settle } from './statements/acknowledge.ts'

type Call = readonly [queue: number, claim: Claim]
type Answer = SharedRemoved | undefined

const CHARACTERS_AT_ONCE = 4_000_000
/** What a call weighs besides its result, so that a statement has at most 1,000 calls. */
const CALL_CHARACTERS = 4_000

export class Acknowledgements {
  readonly #owner: string
  readonly #lines: Readonly<Record<Settling, Line<Call, Answer>>>

  /** @param owner The id of this run of this node. */
  constructor(query: Query, owner: string) {
    const lineOf = (settling: Settling) =>
      new Line<Call, Answer>({
        weightMax: CHARACTERS_AT_ONCE,
        weightOf: ([, { result = '' }]) => CALL_CHARACTERS + result.length,
        defer: setImmediate,
        run: (calls) => this.#run(calls, (claims) => settle[settling](query, claims)),
      })
    this.#owner = owner
    this.#lines = { acknowledge: lineOf('acknowledge'), complete: lineOf('complete') }
  }

  /** Resolves with undefined if the consumer no longer has the message. */
  add(queue: number, claim: Claim): Promise<Answer> {
    return this.#lines[claim.result === undefined ? 'acknowledge' : 'complete'].add([queue, claim])
  }

  /**
   * Lets another statement settle a waiting batch. If the server rejects it, the batch runs alone.
   * @returns Undefined if nothing is waiting.
   */
  takeAlong(
    run: (settling: Settling, claims: Claims) => Promise<readonly Settled[]>,
  ): Promise<void> | undefined {
    const settling = this.#lines.complete.isEmpty ? 'acknowledge' : 'complete'
    const line = this.#lines[settling]
    if (line.isEmpty) return undefined
    return line.lend((calls) => this.#run(calls, (claims) => run(settling, claims)))
  }

  async #run(
    calls: readonly Call[],
    run: (claims: Claims) => Promise<readonly Settled[]>,
  ): Promise<Answer[]> {
    const settled = await run({
      queues: calls.map(([queue]) => queue),
      ids: calls.map(([, { id }]) => id),
      attempts: calls.map(([, { attempt }]) => attempt ?? null),
      tokens: calls.map(([, { token }]) => token ?? null),
      claimants: calls.map(([, { consumer }]) => consumer ?? null),
      results: calls.map(([, { result }]) => result ?? null),
      owner: this.#owner,
    })
    const byPlace = new Map(settled.map((one) => [one.place, one]))
    return calls.map((_, index) => byPlace.get(index + 1))
  }
}
