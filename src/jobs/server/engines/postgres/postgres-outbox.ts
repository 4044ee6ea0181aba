/** The committed calls of `startOrSignal` in a queue that nodes share. */
import type { Cancel, Env } from '../../../../core/base/index.ts'
import {
  JOB_PARTS,
  type NewJobSignal,
  type PendingStart,
  type PostgresQueueStore,
} from '../../../storage/index.ts'
import type { Tags } from '../../../wire/index.ts'
import type { StartOutbox } from '../../front/jobs/signal-store.ts'
import type { PostgresStepsQueue } from './postgres-steps.ts'

type Starts = PostgresQueueStore['jobs']['signals']['starts']

/** It outlasts the longest wait for the status of a job. */
const IN_USE_MS = 120_000

export class PostgresOutbox implements StartOutbox {
  readonly #clock: Env['clock']
  readonly #starts: Starts
  readonly #queue: PostgresStepsQueue
  #listener: ((id: string) => void) | undefined
  #usedMs: number | undefined
  readonly stop: Cancel

  constructor(clock: Env['clock'], starts: Starts, queue: PostgresStepsQueue) {
    this.#clock = clock
    this.#starts = starts
    this.#queue = queue
    this.stop = starts.follow(queue.number, (id) => this.found(id))
  }

  get isInUse(): boolean {
    return this.#usedMs !== undefined && this.#clock.monotonic() < this.#usedMs + IN_USE_MS
  }

  noteUse(): void {
    this.#usedMs = this.#clock.monotonic()
  }

  found(id: string): void {
    this.noteUse()
    this.#listener?.(id)
  }

  async next(id: string): Promise<PendingStart | undefined> {
    await this.#starts.deliver(this.#queue.number, id)
    const start = await this.first(id)
    if (start === undefined) this.#queue.changed()
    return start
  }

  first(id: string): Promise<PendingStart | undefined> {
    return this.#starts.first(this.#queue.number, id)
  }

  async holdsUp(id: string, { key }: NewJobSignal): Promise<boolean> {
    const isBehind = await this.#starts.isBehind(this.#queue.number, id, JOB_PARTS.signalKey + key)
    if (isBehind) this.found(id)
    return isBehind
  }

  drop(id: string, { place }: PendingStart): Promise<void> {
    return this.#starts.drop(this.#queue.number, id, place)
  }

  dropTagged(tags: Tags, untilMs: number): Promise<void> {
    return this.#starts.dropTagged(this.#queue.number, tags, untilMs)
  }

  follow(listener: (id: string) => void): void {
    this.#listener = listener
  }
}
