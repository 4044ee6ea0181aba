/** The followers of jobs in a queue that nodes share. The database applies the rules. */
import type { Absorption } from '../../../storage/index.ts'
import type { QueueMessage } from '../../../wire/index.ts'
import {
  FOLLOWER_CHARACTERS_MAX,
  type Follower,
  type FollowerStore,
  untilGap,
} from '../../front/follower-store.ts'
import type { StepClaim } from '../../front/jobs/step-store.ts'
import { messageIn } from '../../front/message-format.ts'
import type { PostgresRows } from './postgres-rows.ts'

export class PostgresFollowers implements FollowerStore {
  readonly #rows: PostgresRows

  constructor(rows: PostgresRows) {
    this.#rows = rows
  }

  async list(claim: StepClaim, max: number): Promise<Follower[]> {
    const { number: queue, state, store } = this.#rows
    const listing = { ...claim, queue, max, bytesMax: FOLLOWER_CHARACTERS_MAX }
    return untilGap(
      (await store.jobs.followers.list(listing)).map(({ body, submittedMs }) =>
        submittedMs === null
          ? undefined
          : { message: messageIn(body, state.storedDefaults), submittedMs },
      ),
    )
  }

  async absorb(claim: StepClaim, absorption: Absorption): Promise<boolean> {
    const { counts, number: queue, store, wakeUps } = this.#rows
    if (!(await store.jobs.followers.absorb({ ...claim, queue }, absorption))) return false
    counts.add('waiting', -absorption.completed.length)
    for (const { message } of absorption.completed) this.#count(message, claim.consumer)
    wakeUps.wakeAllNodes()
    return true
  }

  /** A follower counts as a message that was delivered, and acknowledged at once. */
  #count(message: QueueMessage, consumer: string): void {
    const { env, name, observer, tally } = this.#rows.state
    const nowMs = env.clock.monotonic()
    tally.received(1, nowMs)
    tally.acknowledged(message, 0)
    observer?.meters?.delivered(name, message, 1, consumer, nowMs)
    observer?.meters?.handled(name, { id: message.message_id, consumer, key: undefined }, 0, nowMs)
  }
}
