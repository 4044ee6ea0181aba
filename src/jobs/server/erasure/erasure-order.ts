/** An erasure that has been asked for. It is stored until it is complete, to outlast a crash. */
import { type Clock, counted } from '../../../core/base/index.ts'
import type { KeyValueStore, Promised } from '../../../core/storage/index.ts'
import { workflowOfQueue } from '../../../core/wire/index.ts'
import {
  type Erased,
  hasTags,
  type JobReference,
  referenceText,
  type Tags,
  tagsText,
} from '../../wire/index.ts'
import type { ErasureHost } from './erasure-host.ts'

export const ORDERS = 'queue.erasures'
/** Maps the id of a running order to the time at which its repetition completed. */
const OVERTAKEN = 'queue.overtaken_erasures'
/** An order that a crash has left is continued only when a node or a worker runs again. */
const OVERTAKEN_KEPT_MS = 365 * 86_400_000
export const CLEANUP_MS = { default: 10_000, max: 3_600_000 }

export interface ErasureRequest {
  readonly target: { readonly tags: Tags } | JobReference
  readonly cleanupMs: number
  readonly isDryRun: boolean
  readonly actor: string
  readonly address: string
}

/** `leftToNode` means that a process with only the database has failed, so a node need not wait. */
export type OrderStage =
  | { readonly is: 'running' | 'waiting' | 'leftToNode' }
  /** All is erased. The order stays until the audit log has this record. */
  | { readonly is: 'erased'; readonly recordId: string }

/** Times are Unix milliseconds. */
export interface StoredOrder {
  readonly request: ErasureRequest
  readonly erased: Erased
  readonly stage: OrderStage
  /** When a process last worked on the order. */
  readonly savedMs: number
  /**
   * When its first attempt ended, or found its one job. Later attempts spare the new runs of a
   * customer who returns.
   */
  readonly untilMs: number
  /** The queues in which it has looked for the members of a family. */
  readonly touched: readonly string[]
  /** The queues outside the shared database that a node has seen. */
  readonly outside: readonly string[]
  /** The id under which any replica records the success. A stored order may lack it. */
  readonly recordId?: string | undefined
}

const NOTHING: Erased = {
  runs: 0,
  jobs: 0,
  messages: 0,
  deadLetters: 0,
  schedules: 0,
  unfinishedCleanups: 0,
}

export class ErasureOrder {
  readonly id: string
  readonly request: ErasureRequest
  readonly hasFailedBefore: boolean
  #recordId: string | undefined
  #untilMs: number
  #stage: OrderStage = { is: 'running' }
  #outside: readonly string[]
  readonly #clock: Clock
  readonly #keys: Promised<KeyValueStore>
  readonly #isShared: boolean
  readonly #erased: Record<keyof Erased, number>
  /** The counts that this process has last read or written. */
  #saved: Erased
  readonly #touched: Set<string>
  /** The ids of the orders with the same target that were running when this one began. */
  readonly #repeated: string[] = []
  /** The writes keep their order, so that none follows the removal. */
  #written: Promise<unknown> = Promise.resolve()

  constructor(
    clock: Clock,
    host: Pick<ErasureHost, 'isShared' | 'keys'>,
    id: string,
    stored: Pick<StoredOrder, 'request'> & Partial<StoredOrder>,
  ) {
    const { target } = stored.request
    this.id = id
    this.request = stored.request
    this.hasFailedBefore = stored.stage?.is === 'waiting'
    this.#outside = stored.outside ?? []
    this.#untilMs = stored.untilMs ?? Number.MAX_SAFE_INTEGER
    this.#clock = clock
    this.#keys = host.keys()
    this.#isShared = host.isShared
    this.#recordId = stored.stage?.is === 'erased' ? stored.stage.recordId : stored.recordId
    this.#erased = { ...NOTHING, ...stored.erased }
    this.#saved = this.erased
    this.#touched = new Set(stored.touched ?? ('tags' in target ? [] : [target.queue_name]))
  }

  /** What was submitted after this time is erased only if it descends from something older. */
  get untilMs(): number {
    return this.#untilMs
  }

  /** Set only if another process may complete this order too. */
  get recordId(): string | undefined {
    return this.#isShared ? this.#recordId : undefined
  }

  get outside(): readonly string[] {
    return this.#outside
  }

  get erased(): Erased {
    return { ...this.#erased }
  }

  get total(): number {
    return Object.values(this.#erased).reduce((sum, count) => sum + count)
  }

  count(more: Partial<Erased>): Promise<void> {
    for (const [name, count] of Object.entries(more)) this.#erased[name as keyof Erased] += count
    return this.save()
  }

  touch(jobs: readonly JobReference[]): Promise<void> {
    for (const { queue_name } of jobs) this.#touched.add(queue_name)
    return this.save()
  }

  touches(queue: string): boolean {
    return this.#touched.has(queue)
  }

  /**
   * Keeps later attempts at one job from taking a job that gets its id from now on.
   * @param beganMs When the members of its family began, by the clocks of their queues.
   */
  async noteFound(beganMs: readonly number[]): Promise<void> {
    if ('tags' in this.request.target || beganMs.length === 0) return
    const foundMs = beganMs.reduce((a, b) => Math.max(a, b), this.#clock.wall() * 1000)
    this.#untilMs = Math.min(this.#untilMs, foundMs)
    await this.save()
  }

  async noteOutside(queues: readonly string[]): Promise<void> {
    if (queues.every((name) => this.#outside.includes(name))) return
    this.#outside = [...new Set([...this.#outside, ...queues])]
    await this.save()
  }

  hasTarget(other: ErasureRequest['target']): boolean {
    const { target } = this.request
    if ('tags' in target)
      return 'tags' in other && hasTags(target.tags, other.tags) && hasTags(other.tags, target.tags)
    return !('tags' in other) && referenceText(target) === referenceText(other)
  }

  /** Takes the place of an unfinished order with the same target. */
  async absorb(id: string, { erased, outside, touched }: StoredOrder): Promise<void> {
    for (const name of touched) this.#touched.add(name)
    await this.noteOutside(outside)
    await this.count(erased)
    await this.#write(() => this.#keys.remove(ORDERS, id))
  }

  noteRepeated(id: string): void {
    this.#repeated.push(id)
  }

  /**
   * Call it when all is erased, and before the caller learns that. The caller may then send new
   * work, which the slower orders must spare. The time has its own key, because each order's
   * process overwrites its record. Work from the present millisecond may already be new.
   */
  async overtakeRepeated(): Promise<void> {
    const untilMs = Math.floor(this.#clock.wall() * 1000) - 1
    for (const id of this.#repeated)
      await this.#keys.put(OVERTAKEN, id, String(untilMs), untilMs + OVERTAKEN_KEPT_MS)
  }

  /** Lowers {@link untilMs} if a repetition has completed, and resolves with whether it did so. */
  async yieldToRepetition(): Promise<boolean> {
    const text = this.request.isDryRun ? undefined : await this.#keys.get(OVERTAKEN, this.id, 0)
    if (text === undefined || Number(text) >= this.#untilMs) return false
    this.#untilMs = Number(text)
    return true
  }

  enter(stage: OrderStage): Promise<void> {
    this.#stage = stage
    return this.save()
  }

  recordUnder(id: string): Promise<void> {
    this.#recordId = id
    return this.save()
  }

  save(): Promise<void> {
    return this.#write(async () => {
      if (this.#isShared) await this.#addCountsOfOthers()
      this.#saved = this.erased
      await this.#keys.put(ORDERS, this.id, JSON.stringify(this.#stored()), null)
    })
  }

  /** Of two replicas that work on one order, only the first to finish records the counts. */
  async #addCountsOfOthers(): Promise<void> {
    const text = await this.#keys.get(ORDERS, this.id, 0)
    const { erased = NOTHING }: Partial<StoredOrder> = JSON.parse(text ?? '{}')
    for (const name of Object.keys(NOTHING) as (keyof Erased)[])
      if (erased[name] > this.#saved[name]) this.#erased[name] += erased[name] - this.#saved[name]
  }

  #stored(): StoredOrder {
    const savedMs = Math.ceil(this.#clock.wall() * 1000)
    return {
      request: this.request,
      erased: this.erased,
      savedMs,
      untilMs: this.#untilMs === Number.MAX_SAFE_INTEGER ? savedMs : this.#untilMs,
      stage: this.#stage,
      outside: this.#outside,
      touched: [...this.#touched],
      recordId: this.recordId,
    }
  }

  remove(): Promise<void> {
    return this.#write(() => this.#keys.remove(ORDERS, this.id))
  }

  async #write(write: () => Promise<unknown>): Promise<void> {
    if (this.request.isDryRun) return
    this.#written = this.#written.then(write, write)
    await this.#written
  }
}

export function targetText(target: ErasureRequest['target']): string {
  if ('tags' in target) return `the data with the tags ${tagsText(target.tags)}`
  const workflow = workflowOfQueue(target.queue_name)
  return `${workflow ? 'run' : 'job'} ${target.job_id} of ${workflow ?? target.queue_name}`
}

/** Returns a sentence to append if tags have matched nothing, which may be due to a wrong name. */
export function unmatchedAdvice(target: ErasureRequest['target'], erased: Erased): string {
  if (!('tags' in target) || Object.values(erased).some((count) => count > 0)) return ''
  const names = Object.keys(target.tags).map((name) => `'${name}'`)
  return `. If you expected a match, check that the work is started with ${names.join(' and ')} in its option tags, in exactly this spelling. Work without tags can be erased only by its id`
}

export function erasedText({
  deadLetters,
  jobs,
  messages,
  runs,
  schedules,
  unfinishedCleanups,
}: Erased): string {
  const counts = {
    run: runs,
    job: jobs,
    message: messages,
    'dead letter': deadLetters,
    schedule: schedules,
  }
  const texts = Object.entries(counts).flatMap(([noun, count]) =>
    count > 0 ? counted(count, noun) : [],
  )
  const note =
    unfinishedCleanups > 0 ? `; ${counted(unfinishedCleanups, 'cleanup')} did not finish` : ''
  return `${texts.join(', ') || 'nothing'}${note}`
}
