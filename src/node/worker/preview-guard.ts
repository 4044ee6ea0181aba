/**
 * Keeps a preview from working on the database of production, or on a copy of it. A database is
 * for previews if one of them found it without queues, and no production worker has used it since.
 */
import type { Query } from '../../core/storage/index.ts'
import { PreviewRefusedError } from '../../jobs/database-client/index.ts'
import type { OwnDeployment } from '../../jobs/server/for-clients.ts'
import { useOfDatabase } from '../../jobs/storage/for-clients.ts'
import type { DatabaseUse, PostgresQueueStorage } from '../../jobs/storage/index.ts'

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
    own.isRefused = this.#use === 'others' && !own.identity.allowPreview
    if (own.isRefused)
      throw new PreviewRefusedError(
        `${own.name} is a preview, and no preview is known to have set up its database, which may be that of production or a copy of it. It therefore takes no work, changes no trigger, queue or schedule, and migrates nothing. Give previews an empty database of their own, or set deployment: { allowPreview: true }`,
      )
  }

  /** Call it before the first queue is created. */
  async afterMigration({ shared }: PostgresQueueStorage): Promise<void> {
    if (this.#use === 'unused') await shared.deployments.giveTo('previews')
  }
}
