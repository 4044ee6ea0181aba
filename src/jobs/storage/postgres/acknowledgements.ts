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

type Call = readonly [queue: number, claims: readonly PostgresClaim[]]
type Answer = (PostgresRemoved | undefined)[]

const CHARACTERS_AT_ONCE = 4_000_000
/** What a claim weighs besides its result, so that calls are joined up to 1,000 claims. */
const CLAIM_CHARACTERS = 4_000

export class AcknowledgementBatches {
  readonly #owner: string
  readonly #lines: Readonly<Record<Settling, Line<Call, Answer>>>

  /** @param owner The id of this run of this node. */
  constructor(query: Query, owner: string) {
    const lineOf = (settling: Settling) =>
      new Line<Call, Answer>({
        weightMax: CHARACTERS_AT_ONCE,
        weightOf: ([, claims]) =>
          claims.reduce((sum, { result = '' }) => sum + CLAIM_CHARACTERS + result.length, 0),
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

  /**
   * Answers with undefined for each message that the consumer no longer has.
   * @param claims Either all of them have a result, or none has.
   */
  add(queue: number, claims: readonly PostgresClaim[]): Promise<Answer> {
    const settling = claims[0]?.result === undefined ? 'acknowledge' : 'complete'
    return this.#lines[settling].add([queue, claims])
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
    const claims: PostgresClaim[] = []
    const queues: number[] = []
    for (const [queue, own] of calls)
      for (const claim of own) {
        claims.push(claim)
        queues.push(queue)
      }
    const hasResults = claims[0]?.result !== undefined
    const settled = await run({
      queues: column(queues, (queue) => queue),
      ids: claims.map(({ id }) => id),
      attempts: column(claims, ({ attempt }) => attempt),
      tokens: column(claims, ({ token }) => token),
      claimants: column(claims, ({ consumer }) => consumer),
      results: hasResults ? jsonTexts(claims.map(({ result }) => result as string)) : undefined,
      owner: this.#owner,
    })
    const [removed, completed] = JSON.parse(settled) as Settled
    const jobs = new Array<CompletedJob | undefined>(claims.length + 1)
    for (const job of completed ?? []) jobs[job[0]] = job
    const answers: Answer = new Array(claims.length).fill(undefined)
    for (const [place, hasKey, us, attempts] of removed ?? []) {
      const job = jobs[place]
      answers[place - 1] = { hasKey, ms: us / 1000, job: job && jobOf(job, attempts) }
    }
    return calls.map(([, own]) => answers.splice(0, own.length))
  }
}

function jobOf(
  [, progress, progressCount, us, signals]: CompletedJob,
  attempts: number,
): PostgresRemoved['job'] {
  return { attempts, progress, progressCount, ms: us / 1000, signals }
}
