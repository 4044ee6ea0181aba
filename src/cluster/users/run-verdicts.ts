/**
 * What `canFollow` has said about the runs in one user's lists. A page reads its list again and
 * again, and most runs in it may belong to others, so a no is kept as well as a yes.
 */
import type { Clock } from '../../core/base/index.ts'
import type { FollowedJobs } from './followed-jobs.ts'
import { isOwnJob } from './hidden-jobs.ts'
import type { AdmittedLogin } from './logins.ts'

/**
 * A run is `unconfirmed` if the hook gives no answer now, but has allowed it lately. Any other run
 * without an answer is `hidden`, because an error would tell the user that it exists.
 */
type Verdict = 'allowed' | 'hidden' | 'unconfirmed'

interface Run {
  readonly id: string
  /** Unix seconds. It tells the runs of one id apart. */
  readonly startedAt: number
  readonly tags?: Readonly<Record<string, string>>
}

interface Entry {
  verdict: Promise<Verdict>
  /** Both times are in monotonic milliseconds. */
  keptUntilMs: number
  allowedMs: number
}

/** A withdrawn right must end within 30 s, including the time that a list takes. */
const ALLOWED_MS = 15_000
/**
 * A no is kept for as long as its run is old, within these bounds. An application often starts a
 * run just before it commits the row that its hook reads.
 */
const DENIED_MS = { min: 500, max: 30_000 }
const UNANSWERED_MS = 5_000
const UNCONFIRMED_MS = 60_000
const UNUSED_MS = 60_000
const RUNS_MAX = 5_000
const NEVER = Number.NEGATIVE_INFINITY

export class RunVerdicts {
  readonly #clock: Clock
  readonly #login: AdmittedLogin
  readonly #followed: FollowedJobs
  /** The oldest question comes first. */
  readonly #entries = new Map<string, Entry>()
  #usedMs: number

  constructor(clock: Clock, login: AdmittedLogin, followed: FollowedJobs) {
    this.#clock = clock
    this.#login = login
    this.#followed = followed
    this.#usedMs = clock.monotonic()
  }

  get isUnused(): boolean {
    return this.#clock.monotonic() - this.#usedMs > UNUSED_MS
  }

  /** @param askUntilMs From this monotonic time on, only the kept answers are used. */
  async of(queue: string, run: Run, askUntilMs: number): Promise<Verdict> {
    const nowMs = this.#clock.monotonic()
    this.#usedMs = nowMs
    if (isOwnJob(run.id, this.#login)) return 'allowed'
    const key = `${run.startedAt} ${run.id} ${queue}`
    const known = this.#entries.get(key)
    if (known !== undefined && known.keptUntilMs > nowMs) return known.verdict
    const allowedMs = known?.allowedMs ?? NEVER
    const withoutAnswer = nowMs - allowedMs < UNCONFIRMED_MS ? 'unconfirmed' : 'hidden'
    if (nowMs >= askUntilMs) return withoutAnswer
    const { source, user } = this.#login
    const jobs = { queue, ids: [run.id], tagsOf: async () => run.tags }
    const asked = source.askAboutJobs(user, jobs, this.#followed)
    const verdict = asked.then(({ allowed, unanswered }): Verdict => {
      if (unanswered.length > 0) {
        entry.keptUntilMs = this.#clock.monotonic() + UNANSWERED_MS
        return withoutAnswer
      }
      const isAllowed = allowed.length > 0
      entry.allowedMs = isAllowed ? nowMs : NEVER
      entry.keptUntilMs = nowMs + (isAllowed ? ALLOWED_MS : this.#deniedMs(run))
      return isAllowed ? 'allowed' : 'hidden'
    })
    // Concurrent lists share the question, which has a time limit.
    const entry: Entry = { verdict, allowedMs, keptUntilMs: Number.POSITIVE_INFINITY }
    this.#entries.delete(key)
    this.#entries.set(key, entry)
    if (this.#entries.size > RUNS_MAX) this.#entries.delete(this.#entries.keys().next().value ?? '')
    return verdict
  }

  #deniedMs({ startedAt }: Run): number {
    const ageMs = 1000 * (this.#clock.wall() - startedAt)
    return Math.min(DENIED_MS.max, Math.max(DENIED_MS.min, ageMs))
  }
}
