/** Workers leave these notices in the database, where the doctor of a node finds them. */
import type { Clock } from '../../../core/base/index.ts'
import type { KeyValueStore, Promised } from '../../../core/storage/index.ts'
import type { DeploymentFacts, DeploymentNotice } from '../diagnosis/deployment-doctor.ts'
import { shortDigest } from '../events/event-jobs.ts'

const NOTICES = 'queue.deployment_notices'
const KEPT_MS = 86_400_000
const READ_MS = 10_000
const LISTED_MAX = 20

/** It replaces an earlier notice of its kind about the same workflow. */
export function storeNotice(
  clock: Clock,
  keys: Promised<KeyValueStore>,
  notice: Omit<DeploymentNotice, 'at'>,
): Promise<unknown> {
  const at = clock.wall()
  const key = `${notice.kind} ${shortDigest(notice.workflow ?? '')}`
  return keys.put(NOTICES, key, JSON.stringify({ ...notice, at }), 1000 * at + KEPT_MS)
}

export class DeploymentNotices {
  /** Resolves after the first reading, and never rejects. */
  readonly firstRead: Promise<void>
  readonly #clock: Clock
  readonly #keys: Promised<KeyValueStore>
  #notices: readonly DeploymentNotice[] = []
  #readMs = 0

  constructor(clock: Clock, keys: Promised<KeyValueStore>) {
    this.#clock = clock
    this.#keys = keys
    this.firstRead = this.#read()
  }

  /** Returns the last reading, and begins the next one if that is due. */
  facts(): DeploymentFacts {
    if (this.#clock.monotonic() - this.#readMs >= READ_MS) void this.#read()
    return this.#notices.length === 0 ? {} : { deployment_notices: this.#notices }
  }

  async #read(): Promise<void> {
    this.#readMs = this.#clock.monotonic()
    try {
      const found = await this.#keys.page(NOTICES, '', LISTED_MAX, 1000 * this.#clock.wall())
      this.#notices = found.map(({ value }) => JSON.parse(value) as DeploymentNotice)
    } catch {
      // An outage of the storage is reported elsewhere.
    }
  }
}
