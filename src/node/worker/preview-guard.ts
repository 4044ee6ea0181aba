/**
 * Keeps a preview from working on the database of production, or on a copy of it. A database is
 * for previews if one of them found it without queues, and no production worker has used it since.
 */
import type { Clock } from '../../core/base/index.ts'
import type { Query } from '../../core/storage/index.ts'
import { PreviewRefusedError } from '../../jobs/database-client/index.ts'
import type { OwnDeployment } from '../../jobs/server/for-clients.ts'
import { storeNotice } from '../../jobs/server/for-workers.ts'
import { useOfDatabase } from '../../jobs/storage/for-clients.ts'
import type { DatabaseUse, PostgresQueueStorage } from '../../jobs/storage/index.ts'

const CAUSE =
  'is a preview, and no preview is known to have set up its database, which may be that of production or a copy of it'
const REMEDY =
  'Give previews an empty database of their own, or set deployment: { allowPreview: true }'

export class PreviewGuard {
  readonly #own: OwnDeployment
  readonly #cluster: string
  #use: DatabaseUse | undefined

  constructor(own: OwnDeployment, cluster: string) {
    this.#own = own
    this.#cluster = cluster
  }

  /** Rejects with `PreviewRefusedError`. */
  async beforeMigration(query: Query): Promise<void> {
    const own = this.#own
    if (!own.identity.preview) return
    this.#use = await useOfDatabase(query, this.#cluster)
    own.isRefused = own.isTracked && this.#isTrespassing
    if (own.isRefused)
      throw new PreviewRefusedError(
        `${own.name} ${CAUSE}. It therefore takes no work, changes no trigger, queue or schedule, and migrates nothing. ${REMEDY}`,
      )
  }

  /** Call it before the first queue is created. */
  async afterMigration(clock: Clock, { shared }: PostgresQueueStorage): Promise<void> {
    const own = this.#own
    if (this.#use === 'unused') await shared.deployments.giveTo('previews')
    const text = `${own.name} ${CAUSE}. It can run the work of production and change its triggers, which defaults: '0.8' prevents. ${REMEDY}`
    if (!this.#isTrespassing || !own.warnOnce('preview', text)) return
    const notice = { kind: 'preview', deployment: own.name }
    await storeNotice(clock, shared.clusterKeys, notice).catch(() => {})
  }

  get #isTrespassing(): boolean {
    return this.#use === 'others' && !this.#own.identity.allowPreview
  }
}
