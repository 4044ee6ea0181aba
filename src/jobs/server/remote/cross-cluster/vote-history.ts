/**
 * Remembers how this node has voted on messages from other clusters. A repeated request gets the
 * same vote, even after a restart, because a cluster that contradicts itself loses its vote.
 */
import { type Env, RecentSet } from '../../../../core/base/index.ts'
import { intactEntries, type StateStorage } from '../../../../core/storage/index.ts'

const WINDOW_MS = 5 * 60_000
const VOTES_MAX = 10_000
const NAMESPACE = 'queue.votes'

export class VoteHistory {
  readonly #env: Pick<Env, 'clock' | 'log'>
  /** Returns the store for votes, or undefined if they are kept only in memory. */
  readonly #keys: () => Pick<StateStorage['keys'], 'list' | 'put'> | undefined
  readonly #yes: RecentSet
  readonly #no: RecentSet
  #loading: Promise<void> | undefined
  /**
   * The slot in which the next vote is stored. It overwrites the vote that is {@link VOTES_MAX}
   * votes older.
   */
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
   * Loads the votes from before the last restart. Returns undefined if votes are not stored, and
   * rejects with `StorageError` if the read fails.
   */
  load(): Promise<void> | undefined {
    const keys = this.#keys()
    if (keys === undefined) return undefined
    this.#loading ??= this.#restore(keys)
    // If the read fails, the next vote request tries again.
    this.#loading.catch(() => {
      this.#loading = undefined
    })
    return this.#loading
  }

  /** Returns this node's earlier vote, or undefined if it has not voted. */
  of(question: string): 'yes' | 'no' | undefined {
    if (this.#yes.has(question)) return 'yes'
    return this.#no.has(question) ? 'no' : undefined
  }

  /**
   * Records a vote. Returns undefined if votes are not stored. Otherwise the promise resolves once
   * the vote is stored, or rejects with `StorageError`.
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
