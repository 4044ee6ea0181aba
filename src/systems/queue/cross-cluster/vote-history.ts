/**
 * How this node has voted on messages of other clusters. A question that is asked again gets the
 * same answer, also after a restart: a cluster that contradicts itself loses its vote.
 */
import { type Env, RecentSet } from '../../../base/index.ts'
import { intactEntries, type StateStorage } from '../../../storage/index.ts'

const WINDOW_MS = 5 * 60_000
const VOTES_MAX = 10_000
const NAMESPACE = 'queue.votes'

export class VoteHistory {
  readonly #env: Pick<Env, 'clock' | 'log'>
  /** Undefined: votes are in memory only. */
  readonly #keys: () => Pick<StateStorage['keys'], 'list' | 'put'> | undefined
  readonly #yes: RecentSet
  readonly #no: RecentSet
  #loading: Promise<void> | undefined
  /** Where the next vote is stored, in place of one that is {@link VOTES_MAX} votes older. */
  #place = 0

  constructor(
    env: Pick<Env, 'clock' | 'log'>,
    keys: () => Pick<StateStorage['keys'], 'list' | 'put'> | undefined,
  ) {
    const limits = { windowMs: WINDOW_MS, keysMax: VOTES_MAX }
    this.#env = env
    this.#keys = keys
    this.#yes = new RecentSet(env.clock, limits)
    this.#no = new RecentSet(env.clock, limits)
  }

  /**
   * Resolves once the votes before the last restart are known; undefined: there are none.
   * @throws StorageError (by way of the promise)
   */
  load(): Promise<void> | undefined {
    const keys = this.#keys()
    if (keys === undefined) return undefined
    this.#loading ??= this.#restore(keys)
    // What could not be read is read again for the next question.
    this.#loading.catch(() => {
      this.#loading = undefined
    })
    return this.#loading
  }

  /** Undefined: it has not voted. */
  of(question: string): 'yes' | 'no' | undefined {
    if (this.#yes.has(question)) return 'yes'
    return this.#no.has(question) ? 'no' : undefined
  }

  /**
   * Resolves when the vote is stored; undefined: at once.
   * @throws StorageError (by way of the promise)
   */
  add(question: string, vote: 'yes' | 'no'): Promise<void> | undefined {
    this.#remember(question, vote)
    const place = String(this.#place)
    this.#place = (this.#place + 1) % VOTES_MAX
    const endsMs = Math.ceil(this.#env.clock.wall() * 1000) + WINDOW_MS
    return this.#keys()?.put(NAMESPACE, place, JSON.stringify([question, vote]), endsMs)
  }

  #remember(question: string, vote: 'yes' | 'no'): void {
    const votes = vote === 'yes' ? this.#yes : this.#no
    votes.add(question)
  }

  async #restore(keys: Pick<StateStorage['keys'], 'list'>): Promise<void> {
    const { clock, log } = this.#env
    const nowMs = clock.wall() * 1000
    const stored = await intactEntries<readonly [question: string, vote: 'yes' | 'no']>(
      keys,
      NAMESPACE,
      nowMs,
      log.scope('queue.manager'),
    )
    for (const { key, value } of stored) {
      const [question, vote] = value
      this.#remember(question, vote)
      this.#place = Math.max(this.#place, (Number(key) + 1) % VOTES_MAX)
    }
  }
}
