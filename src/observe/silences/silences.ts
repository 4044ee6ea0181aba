/**
 * The silences that mark planned work, and their expiry times, shared by all nodes. A starting node
 * learns them from its first neighbour, and from its storage if it has one.
 *
 * Each subject has one silence, and the latest version wins. A silence can therefore be extended,
 * and one that was ended stays ended even if a node later sends an older version.
 */

import type { FabricHost, FabricPart, SystemHost } from '../../cluster/contract/index.ts'
import { RecordExchange, RetriedWrites } from '../../cluster/records/index.ts'
import type { Cancel, LogScope } from '../../core/base/index.ts'
import { intactEntries, type KeyValueStore, type Promised } from '../../core/storage/index.ts'
import {
  readSilences,
  SILENCE_MINUTES_MAX,
  SILENCER_MAX,
  type Silence,
  silencesFrame,
} from '../../core/wire/index.ts'

const SECONDS_MAX = SILENCE_MINUTES_MAX * 60
/** The tolerated difference between node clocks. */
const CLOCK_SKEW_SECONDS = 300
/** The maximum number of subjects that can be silenced within a week. */
const SILENCES_MAX = 1_000
export const SILENCES_NAMESPACE = 'silences'

export class Silences {
  readonly #host: Pick<SystemHost, 'env' | 'storage'>
  readonly #log: LogScope
  /**
   * The silences, keyed by subject. Expired ones are kept for as long as a node that was
   * unreachable might still send an older version.
   */
  readonly #silences = new Map<string, Silence>()
  readonly #observers = new Set<() => void>()
  #exchange: RecordExchange<Silence> | undefined
  /** It is created for the first write to the storage. */
  #writes: RetriedWrites | undefined

  constructor(host: Pick<SystemHost, 'env' | 'storage'>) {
    this.#host = host
    this.#log = host.env.log.scope('fabric.alerting')
  }

  /** Returns the active silences, ordered by expiry. The order is the same on all nodes. */
  running(): readonly Silence[] {
    const now = this.#host.env.clock.wall()
    return [...this.#silences.values()]
      .filter(({ until }) => until > now)
      .sort((a, b) => a.until - b.until || (keyOf(a) < keyOf(b) ? -1 : 1))
  }

  of(subject: Silence['subject'], id: string): Silence | undefined {
    return this.running().find((one) => one.subject === subject && one.id === id)
  }

  /**
   * Creates or replaces a silence. An `until` of now or earlier ends it. Rejects with an error if
   * no more silences can be stored.
   */
  async set(silence: Omit<Silence, 'at'>): Promise<void> {
    const now = this.#host.env.clock.wall()
    const { at = 0 } = this.#silences.get(keyOf(silence)) ?? {}
    // The new version must be later than the previous one, whose author's clock may have been
    // ahead.
    const latest = { ...silence, by: silence.by.slice(0, SILENCER_MAX), at: Math.max(now, at + 1) }
    const learned = this.#learn([latest])
    if (learned.length === 0)
      throw new Error(
        `${SILENCES_MAX} nodes and kinds of problems were silenced within a week: silence a cluster instead`,
      )
    this.#exchange?.spread(learned)
    await this.#store(learned)
  }

  /**
   * Calls the observer when a silence is set or ended on any node. It is not called when a silence
   * expires.
   */
  observe(observer: () => void): Cancel {
    this.#observers.add(observer)
    return () => this.#observers.delete(observer)
  }

  /**
   * Loads the silences that earlier runs stored. Rejects with `StorageError` if they cannot be
   * read.
   */
  async restore(): Promise<void> {
    const keys = this.#keys()
    if (keys === undefined) return
    const nowMs = this.#host.env.clock.wall() * 1000
    const kept = await intactEntries<Silence>(keys, SILENCES_NAMESPACE, nowMs, this.#log)
    this.#learn(kept.map(({ value }) => value))
    this.#host.storage()?.onRestored?.(() => void this.#store([...this.#silences.values()]))
  }

  join({ links, refusalOf }: Pick<FabricHost, 'links' | 'refusalOf'>): FabricPart {
    const exchange = new RecordExchange<Silence>({
      timers: this.#host.env.timers,
      links,
      extension: 'silences/1',
      known: () => [...this.#silences.values()],
      learn: (silences) => {
        const learned = this.#learn(silences)
        void this.#store(learned)
        return learned
      },
      audienceOf: () => 'all',
      frameFor: (_nodeId, silences) => silencesFrame(silences),
    })
    this.#exchange = exchange
    return {
      frames: {
        'fabric-silences': (from, { payload }) => {
          const silences = readSilences(payload)
          // The rules for other clusters refer to silencing by its action name, such as
          // `node_silence`.
          const cluster = links.clusterOf(from) ?? null
          const allowed = new Set(
            [...new Set(silences.map(({ subject }) => subject))].filter(
              (subject) => refusalOf(cluster, `${subject}_silence`) === undefined,
            ),
          )
          exchange.receive(
            from,
            silences.filter(({ subject }) => allowed.has(subject)),
          )
        },
      },
      linked: (nodeId, isUp) => exchange.linked(nodeId, isUp),
    }
  }

  async stop(): Promise<void> {
    this.#exchange?.stop()
    await this.#writes?.stop()
  }

  /** @returns The silences that were accepted as the latest version. */
  #learn(silences: readonly Silence[]): readonly Silence[] {
    const now = this.#host.env.clock.wall()
    for (const [key, { at }] of this.#silences)
      if (at < now - SECONDS_MAX - CLOCK_SKEW_SECONDS) this.#silences.delete(key)
    const learned = silences.filter((one) => {
      const known = this.#silences.get(keyOf(one))
      const isLatest = one.at > (known?.at ?? now - SECONDS_MAX - CLOCK_SKEW_SECONDS)
      const isShort = Math.max(one.at, one.until) <= now + SECONDS_MAX + CLOCK_SKEW_SECONDS
      if (!isLatest || !isShort) return false
      if (known === undefined && this.#silences.size >= SILENCES_MAX) return false
      this.#silences.set(keyOf(one), one)
      return true
    })
    if (learned.length > 0) for (const observer of this.#observers) observer()
    return learned
  }

  #keys(): Promised<KeyValueStore> | undefined {
    const storage = this.#host.storage()
    // A passive node drops its writes to the keys of the replicas, and these must be stored.
    return storage?.passive ? storage.clusterKeys : (storage?.cluster ?? storage)?.keys
  }

  /** Resolves after the first attempt. Failed writes are repeated in the background. */
  async #store(silences: readonly Silence[]): Promise<void> {
    const keys = this.#keys()
    if (keys === undefined) return
    const options = { namespace: SILENCES_NAMESPACE, subject: 'a silence', log: this.#log }
    this.#writes ??= new RetriedWrites(this.#host.env, keys, options)
    await Promise.all(
      silences.map((one) => {
        const forgottenMs = (one.at + SECONDS_MAX + CLOCK_SKEW_SECONDS) * 1000
        return this.#writes?.put(keyOf(one), JSON.stringify(one), forgottenMs).attempted
      }),
    )
  }
}

function keyOf({ id, subject }: Pick<Silence, 'id' | 'subject'>): string {
  return `${subject} ${id}`
}
