/**
 * Acknowledges messages and completes jobs in batches. A consumer usually asks for more messages
 * right after it has acknowledged some, so a batch waits until the end of the event loop's turn for
 * a fetch that takes it along. That saves a statement and a commit.
 */
import { Line } from '../../../core/storage/postgres/gather.ts'
import type { Query } from '../../../core/storage/postgres/query.ts'
import type { PostgresClaim, PostgresRemoved } from './queue-store-types.ts'
import {
  type ClaimColumns,
  type CompletedJob,
  type Settled,
  type Settling,
  settle,
} from './statements/acknowledge.ts'
import { column, jsonTexts } from './statements/batches.ts'

type Call = readonly [queue: number, claim: PostgresClaim]
type Answer = PostgresRemoved | undefined

const CHARACTERS_AT_ONCE = 4_000_000
/** What a call weighs besides its result, so that a statement has at most 1,000 calls. */
const CALL_CHARACTERS = 4_000

export class AcknowledgementBatches {
  readonly #owner: string
  readonly #lines: Readonly<Record<Settling, Line<Call, Answer>>>

  /** @param owner The id of this run of this node. */
  constructor(query: Query, owner: string) {
    const lineOf = (settling: Settling) =>
      new Line<Call, Answer>({
        weightMax: CHARACTERS_AT_ONCE,
        weightOf: ([, { result = '' }]) => CALL_CHARACTERS + result.length,
        defer: setImmediate,
        run: (calls) =>
          this.#run(
            calls,
            async (claims) => (await settle[settling](query, claims))[0]?.body ?? '',
          ),
      })
    this.#owner = owner
    this.#lines = { acknowledge: lineOf('acknowledge'), complete: lineOf('complete') }
  }

  /** Resolves with undefined if the consumer no longer has the message. */
  add(queue: number, claim: PostgresClaim): Promise<Answer> {
    return this.#lines[claim.result === undefined ? 'acknowledge' : 'complete'].add([queue, claim])
  }

  /**
   * Lets another statement settle a waiting batch. If the server rejects it, the batch runs alone.
   * @param run Resolves with the value of the table `settled`.
   * @returns Undefined if nothing is waiting.
   */
  takeAlong(
    run: (settling: Settling, claims: ClaimColumns) => Promise<string>,
  ): Promise<void> | undefined {
    const settling = this.#lines.complete.isEmpty ? 'acknowledge' : 'complete'
    const line = this.#lines[settling]
    if (line.isEmpty) return undefined
    return line.lend((calls) => this.#run(calls, (claims) => run(settling, claims)))
  }

  async #run(
    calls: readonly Call[],
    run: (claims: ClaimColumns) => Promise<string>,
  ): Promise<Answer[]> {
    const claims = calls.map(([, claim]) => claim)
    const hasResults = claims[0]?.result !== undefined
    const settled = await run({
      queues: column(calls, ([queue]) => queue),
      ids: claims.map(({ id }) => id),
      attempts: column(claims, ({ attempt }) => attempt),
      tokens: column(claims, ({ token }) => token),
      claimants: column(claims, ({ consumer }) => consumer),
      results: hasResults ? jsonTexts(claims.map(({ result }) => result as string)) : undefined,
      owner: this.#owner,
    })
    const [removed, completed] = JSON.parse(settled) as Settled
    const jobs = new Map(completed?.map((job) => [`${job[0]} ${job[1]}`, job]))
    const answers = new Array<Answer>(calls.length).fill(undefined)
    for (const [place, hasKey, us, attempts] of removed ?? []) {
      const [queue, { id }] = calls[place - 1] as Call
      const job = hasResults ? jobs.get(`${queue} ${id}`) : undefined
      answers[place - 1] = { hasKey, ms: us / 1000, job: job && jobOf(job, attempts) }
    }
    return answers
  }
}

function jobOf(
  [, , progress, progressCount, us, signals]: CompletedJob,
  attempts: number,
): PostgresRemoved['job'] {
  return { attempts, progress, progressCount, ms: us / 1000, signals }
}
