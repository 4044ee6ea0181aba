/** Estimates whose events are filling the queue of events. No storage counts them by workflow. */
import type { Clock } from '../../../core/base/index.ts'
import type { Queue } from '../front/queue.ts'
import { LATEST } from '../jobs/job-inspection.ts'
import type { EventPayload } from './event-jobs.ts'

/** A workflow, or one of its fair keys. */
interface Recipient {
  readonly workflow: string
  readonly fairKey?: string | undefined
}

const SCANNED_MAX = 5_000
const SAMPLE_SIZE = 40
const KEPT_MS = 2_000
/** Steps of this fraction spread a sample evenly, without following any period of the events. */
const GOLDEN_RATIO = (Math.sqrt(5) - 1) / 2

export class BacklogSample {
  readonly #clock: Clock
  #sample: Promise<Recipient[]> = Promise.resolve([])
  #untilMs = Number.NEGATIVE_INFINITY

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Resolves with whether the recipient has at least half as many of the newest waiting events as
   * any other. Rejects with `StorageError`.
   */
  async isAmongLargest(queue: Queue, recipient: Recipient): Promise<boolean> {
    if (this.#clock.monotonic() >= this.#untilMs) {
      this.#untilMs = Number.POSITIVE_INFINITY
      this.#sample = draw(queue).finally(() => {
        this.#untilMs = this.#clock.monotonic() + KEPT_MS
      })
    }
    const nameOf = ({ fairKey, workflow }: Recipient): string =>
      recipient.fairKey === undefined ? workflow : JSON.stringify([workflow, fairKey])
    const groups = Map.groupBy(await this.#sample, nameOf)
    const own = groups.get(nameOf(recipient))?.length ?? 0
    return own > 0 && groups.values().every(({ length }) => length <= 2 * own)
  }
}

async function draw({ encryption, jobs }: Queue): Promise<Recipient[]> {
  const all = await jobs.scan({ states: ['queued'], sinceMs: 0, before: LATEST, max: SCANNED_MAX })
  const places = new Set(
    Array.from({ length: SAMPLE_SIZE }, (_, n) =>
      Math.floor(((n * GOLDEN_RATIO) % 1) * all.length),
    ),
  )
  const chosen = all.filter((_, at) => places.has(at))
  return (await Promise.all(chosen.map(({ id }) => encryption.storedInTime(id)))).flatMap((job) => {
    const { delivery }: EventPayload = Object(JSON.parse(job?.message?.payload ?? 'null'))
    return delivery ? { workflow: delivery.workflow, fairKey: delivery.starts?.fairKey } : []
  })
}
