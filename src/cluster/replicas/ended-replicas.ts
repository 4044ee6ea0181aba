/**
 * Clears up after replicas that have stopped or died. The oldest replica does this: it adds their
 * measurements to the cluster's archive, answers questions from that archive, and deletes the rest.
 */
import type { LogScope } from '../../core/base/index.ts'
import { hasLastingName, type Settings } from '../../core/settings/index.ts'
import type { PostgresStorage, RegisteredReplica, StateStorage } from '../../core/storage/index.ts'
import { errorLine } from '../../core/wire/index.ts'

type Keys = StateStorage['keys']

/** The history of a replica's measurements, which outlives the replica in an archive. */
export interface ArchivedWork {
  readonly archive: {
    open(keys: Keys): Promise<void>
    add(replicaId: string, keys: Keys): Promise<void>
    readWorkers(pairs: NonNullable<PostgresStorage['workerHistory']>): Promise<void>
    close(): void
  }
  forgetOwn(): void
}

export class EndedReplicas {
  /** Set by the node's monitoring, if it has any. */
  work: ArchivedWork | undefined
  /** Whether another replica has the archive. That is assumed until the registry has been read. */
  hasOtherKeeper = true
  readonly #firstRead = Promise.withResolvers<void>()
  readonly #ownId: string
  readonly #settings: Settings
  readonly #log: LogScope
  #isSettling = false

  constructor(ownId: string, settings: Settings, log: LogScope) {
    this.#ownId = ownId
    this.#settings = settings
    this.#log = log
  }

  /** Resolves when `hasOtherKeeper` is known. */
  get keeperKnown(): Promise<void> {
    return this.#firstRead.promise
  }

  /** Called when this replica returns from a freeze, and finds that another has cleared it up. */
  wasForgotten(): void {
    this.#log.warn(
      'this node sent no heartbeat for too long, and other replicas have taken over its jobs',
    )
    // The archive has its measurements now, so they would count twice.
    if (!hasLastingName(this.#settings)) this.work?.forgetOwn()
  }

  /**
   * Never rejects. What fails is tried again after the next read of the registry.
   * @param all The replicas of the cluster, the oldest first.
   */
  async settle(
    { cluster, replicas: table, workerHistory }: PostgresStorage,
    all: readonly RegisteredReplica[],
  ): Promise<void> {
    if (this.#isSettling) return
    const running = all.filter(({ hasEnded }) => !hasEnded)
    const keeper = running.find(({ isMeasured }) => isMeasured) ?? running[0]
    this.hasOtherKeeper = keeper !== undefined && keeper.id !== this.#ownId
    this.#firstRead.resolve()
    if (cluster === undefined) return
    const archive = this.work?.archive
    if (keeper?.id !== this.#ownId) return archive?.close()
    // Monitoring starts after the first read of the registry. Deleting a replica before that would
    // lose its history.
    if (keeper.isMeasured && archive === undefined) return
    this.#isSettling = true
    try {
      await archive?.open(cluster.keys)
      for (const replica of all.filter(({ hasEnded }) => hasEnded)) {
        await archive?.add(replica.id, table.keysOf(replica))
        await table.forget(replica)
        this.#log.info(`replica removed from the registry id=${replica.urls[0] ?? replica.id}`)
      }
      if (workerHistory) await archive?.readWorkers(workerHistory)
    } catch (error) {
      if (this.#log.debugOn) this.#log.debug(`ended replicas remain: ${errorLine(error)}`)
    } finally {
      this.#isSettling = false
    }
  }
}
