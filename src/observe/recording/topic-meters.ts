/** Records publications and their deliveries by topic. The fabric's own topics are left out. */
import type { WorkMeter, WorkSeries, WorkTable } from '../../core/telemetry/index.ts'
import { errorLine, innermostCause, type Message, type WorkLabels } from '../../core/wire/index.ts'

const NO_LABELS: WorkLabels = {}

type Origin = WorkLabels | undefined

export class TopicMeters {
  readonly #publish: WorkSeries
  readonly #deliver: WorkSeries

  constructor(work: WorkTable) {
    this.#publish = work.series('publication', { operation: 'publish', entry: undefined })
    this.#deliver = work.series('publication', {
      operation: 'deliver',
      entry: undefined,
      caller: undefined,
    })
  }

  /** @param isUnheard Whether the topic has no subscriber on any node. */
  published({ text, topic }: Message, origin: Origin, isUnheard: boolean): void {
    const meter = meterOf(this.#publish, topic, origin)
    if (isUnheard) meter?.lost('no_subscriber')
    else meter?.count(1, text.length)
  }

  refused({ topic }: Message, origin: Origin, error: unknown): void {
    this.#publish
      .meter(topic, origin ?? NO_LABELS)
      .lost('refused', 1, errorLine(innermostCause(error)))
  }

  /** Returns the name under which the topic is measured, if it is. */
  delivered({ text, topic }: Message, subscriber: Origin): string | undefined {
    const meter = meterOf(this.#deliver, topic, subscriber)
    meter?.count(1, text.length)
    return meter?.name
  }

  /** Records messages that a client dropped, because its application did not read them in time. */
  dropped(topic: string, subscriber: Origin, count: number): void {
    meterOf(this.#deliver, topic, subscriber)?.lost('dropped', count)
  }

  handlerFailed({ topic }: Message, subscriber: Origin, error: unknown): void {
    meterOf(this.#deliver, topic, subscriber)?.failedLater(errorLine(error))
  }
}

function meterOf(series: WorkSeries, topic: string, origin: Origin): WorkMeter | undefined {
  return topic.startsWith('mpreg.') ? undefined : series.meter(topic, origin ?? NO_LABELS)
}
