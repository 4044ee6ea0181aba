/** Records the sending and handling of messages in the table of measurements, for both engines. */

import {
  type Clock,
  callerLabel,
  copiedText,
  foldIds,
  isNotExported,
  type NestedStep,
  traceIdIn,
  traceIdOf,
  traceKeyOfGeneration,
  traceKeyOfMessage,
} from '../../../../core/base/index.ts'
import {
  attributeValues,
  EXAMPLE_MS_MIN,
  type WorkMeter,
  type WorkSeries,
  type WorkTable,
} from '../../../../core/telemetry/index.ts'
import {
  attributesFrom,
  type CaseAttribute,
  CONSUMER_STOPPED,
  checkedStoredError,
  countAttributes,
  DUPLICATE_SEND,
  errorLine,
  FAILED_RUN_TEXT,
  FIRST_RELEASE,
  frameAttributes,
  frameOf,
  type KeptSpan,
  programIn,
  readQueueRefusal,
  type StoredError,
  sizeOfResult,
  stackOf,
  type WorkLabels,
  workflowOfQueue,
} from '../../../../core/wire/index.ts'
import type { QueueMessage, StepRecord } from '../../../wire/index.ts'
import { TAGS_HEADER, tagsIn } from '../../../wire/index.ts'
import { ErrorCauses } from './error-causes.ts'
import { ownerOfFailure } from './failure-owner.ts'
import { RunMeters, workflowOfRun } from './run-meters.ts'

/**
 * A message that a consumer handles. The PostgreSQL engine knows less about it than the local
 * engine.
 */
export interface MeteredMessage {
  readonly id: string
  /** The consumer's id, or undefined if another node delivered the message. */
  readonly consumer: string | undefined
  readonly key: string | undefined
}

/** A consumer's report of the calls and sends that its handler made. */
export interface HandlerNote {
  readonly nestedMs: number
  readonly steps: readonly NestedStep[]
  /** For a run, only the delivery that ends it has them. */
  readonly attributes: readonly CaseAttribute[] | undefined
}

const CONSUMERS_MAX = 2_000
const KEYS_PER_CONSUMER_MAX = 200
const NOTES_MAX = 1_000
const TRACE_IDS_MAX = 10_000
const SCHEDULES_MAX = 10_000
const ERROR_CHARACTERS_MAX = 300
const SLOW_MS = 1_000
const NO_LABELS: WorkLabels = {}
const NO_STEPS: readonly NestedStep[] = []

interface ThrownFrames {
  /** The top frame of the application's own code. */
  readonly frame: string | undefined
  readonly stack: KeptSpan['stack']
}

type SpanTrace = Pick<KeptSpan, 'has_sender_trace' | 'trace'>

interface Ending {
  readonly owner?: KeptSpan['owner']
  readonly ms: number
  /** It is empty if the handler succeeded. */
  readonly error: string
  readonly note: HandlerNote | undefined
  readonly isCase: boolean
  readonly stack?: KeptSpan['stack']
}

interface ConsumerLabels {
  readonly labels: WorkLabels
  readonly byKey: Map<string, WorkLabels>
}

export class MessageMeters {
  readonly runs: RunMeters
  readonly causes: ErrorCauses
  readonly #clock: Clock
  readonly #work: WorkTable
  readonly #send: WorkSeries
  readonly #duplicates: WorkSeries
  readonly #handle: WorkSeries
  readonly #steps: WorkSeries
  readonly #consumers = new Map<string, ConsumerLabels>()
  /**
   * The handler notes by queue and message id, kept until the message is acknowledged or rejected.
   */
  readonly #notes = new Map<string, HandlerNote>()
  /** The stack frames of the rejections that are under way, by queue and message id. */
  readonly #frames = new Map<string, ThrownFrames>()
  /** The traces of the messages that are being handled, if their senders have named any. */
  readonly #traceIds = new Map<string, SpanTrace>()
  /** The header of tags of each message that is in flight, or has failed lately. */
  readonly #tags = new Map<string, string>()
  /**
   * The runs whose present delivery a limit has cut short. Its time is not recorded, because the
   * deliveries that do the work would look slow beside it.
   */
  readonly #cutShort = new Set<string>()
  /** The latest due time of each schedule of a workflow, in ISO 8601. */
  readonly #latestTicks = new Map<string, string>()
  #wall = 0
  #wallReadMs = Number.NEGATIVE_INFINITY

  constructor(clock: Clock, work: WorkTable) {
    this.#clock = clock
    this.#work = work
    this.causes = new ErrorCauses(work.errors)
    this.#send = work.series('message', { operation: 'send', entry: undefined })
    this.#duplicates = work.series('message', {
      operation: 'send',
      entry: undefined,
      reason: DUPLICATE_SEND,
    })
    this.#handle = work.series('message', { operation: 'handle' })
    this.#steps = work.series('step', { operation: 'handle' })
    this.runs = new RunMeters(clock, work, this.causes, (consumer) => this.#labelsOf(consumer))
  }

  /**
   * Records a send that got a result. A duplicate does not count as a loss, because the queue has
   * the message.
   */
  sent(
    queue: string,
    origin: WorkLabels | undefined,
    refusal: string | null,
    ms?: number,
    bytes = 0,
    isRepeat = false,
  ): void {
    const isDuplicate =
      refusal === null ? isRepeat : readQueueRefusal(refusal).code === 'duplicate_message'
    const meter = (isDuplicate ? this.#duplicates : this.#send).meter(queue, origin ?? NO_LABELS)
    if (refusal !== null && !isDuplicate) meter.lost('refused', 1, refusal)
    else if (ms === undefined) meter.count(1, bytes)
    else meter.done(ms, 0, bytes)
  }

  /** Records the accepted messages of one batch, which have this many bytes together. */
  allSent(
    queue: string,
    origin: WorkLabels | undefined,
    count: number,
    ms: number,
    bytes: number,
  ): void {
    this.#send.meter(queue, origin ?? NO_LABELS).allDone(count, ms, bytes)
  }

  sendFailed(queue: string, origin: WorkLabels | undefined, error: unknown): void {
    this.#send.meter(queue, origin ?? NO_LABELS).failed(errorLine(error))
  }

  /** Records a send that the node made on its own, for a schedule or a routed topic. */
  sentBy(queue: string, caller: string, refusal: string | null): void {
    this.sent(queue, this.#work.origins.of({ caller }), refusal)
  }

  /** Records the message of a schedule, unless it is that of an earlier tick's run that resumes. */
  scheduled(queue: string, schedule: string, dueAt: string): void {
    const key = `${queue}\n${schedule}`
    if (workflowOfQueue(queue) !== undefined) {
      if (dueAt <= (this.#latestTicks.get(key) ?? '')) return
      if (this.#latestTicks.size >= SCHEDULES_MAX) this.#latestTicks.clear()
      this.#latestTicks.set(copiedText(key), copiedText(dueAt))
    }
    const origin = this.#work.origins.of({
      caller: callerLabel({ kind: 'schedule', name: schedule }),
    })
    this.sent(queue, origin, null)
    this.runs.started(queue, null, origin)
  }

  /** Called when a consumer asks for messages, to record its program name and release. */
  asked(consumer: string, origin: WorkLabels | undefined): void {
    if (!this.#consumers.has(consumer)) this.#addConsumer(consumer, origin)
  }

  /** Records how long a message waited for its first delivery, excluding its own delay. */
  delivered(
    queue: string,
    message: QueueMessage,
    attempt: number,
    consumer: string | undefined,
    nowMs: number,
  ): void {
    this.#noteTrace(queue, message)
    this.#noteTags(queue, message)
    if (attempt !== 1) return
    const { delay_seconds: delay, fair_key: key } = message.options
    const waitedMs = 1000 * (this.#wallAt(nowMs) - message.created_at - delay)
    this.#meterOf(queue, consumer, key).waited(Math.max(0, waitedMs))
  }

  noted(queue: string, id: string, note: HandlerNote): void {
    if (note.attributes !== undefined) this.runs.noted(queue, id, note.attributes)
    if (this.#notes.size >= NOTES_MAX) this.#notes.clear()
    this.#notes.set(copiedText(keyOf(queue, id)), note)
  }

  /** Notes where a handler threw while its message is being rejected. Undefined forgets that. */
  threwAt(queue: string, id: string, frame: string | undefined, error?: StoredError): void {
    if (this.#frames.size >= NOTES_MAX) this.#frames.clear()
    const stack = stackOf(error) ?? (frame === undefined ? undefined : [frame])
    if (stack !== undefined) this.#frames.set(keyOf(queue, id), { frame, stack })
    else if (this.#frames.size > 0) this.#frames.delete(keyOf(queue, id))
  }

  handled(queue: string, message: MeteredMessage, ms: number, nowMs: number): void {
    const note = this.#takeNote(queue, message.id)
    const meter = this.#meterOf(queue, message.consumer, message.key)
    const isCutShort = this.#cutShort.size > 0 && this.#cutShort.delete(message.id)
    if (isCutShort) meter.count()
    else meter.done(ms, Math.min(ms, note?.nestedMs ?? 0))
    const isCase = !isCutShort && this.#sample(meter, message.id, ms, '', note, nowMs)
    const isNotable = isCase || note !== undefined || ms >= SLOW_MS
    // Any message may be part of the trace of a request.
    if (isNotable || this.#work.examples.needsOrdinary('message', queue, true, nowMs))
      this.#addSpan(meter, message.id, { ms, error: '', note, isCase })
    if (this.#traceIds.size > 0) this.#traceIds.delete(keyOf(queue, message.id))
    if (this.#tags.size > 0) this.#tags.delete(keyOf(queue, message.id))
  }

  /**
   * Records a delivery that was rejected, timed out or lost its consumer.
   * @param ms The time since the delivery, if it is known.
   */
  failed(queue: string, message: MeteredMessage, text: string, ms: number | undefined): void {
    const note = this.#takeNote(queue, message.id)
    if (text === CONSUMER_STOPPED) return
    const error = this.causes.latest(queue, text, message.id)
    const isRun = workflowOfRun(queue, message.id) !== undefined
    const subject = isRun ? FAILED_RUN_TEXT.write(message.id) : `message ${message.id}`
    const meter = this.#meterOf(queue, message.consumer, message.key)
    const owner = this.#noteFailure(queue, message.id, error)
    meter.failedOn({ name: subject, owner }, error, ms, Math.min(ms ?? 0, note?.nestedMs ?? 0))
    const { frame, stack } = this.#frames.get(keyOf(queue, message.id)) ?? {}
    const isCase = this.#sample(
      meter,
      message.id,
      ms ?? 0,
      error,
      note,
      this.#clock.monotonic(),
      frame,
    )
    this.#addSpan(meter, message.id, { ms: ms ?? 0, error, note, isCase, stack, owner })
    this.#traceIds.delete(keyOf(queue, message.id))
  }

  /** Records an attempt of a step as `WORKFLOW/STEP`. Sleeping and waiting are not work. */
  stepEnded(queue: string, id: string, consumer: string, record: StepRecord): void {
    const { at, attempt, error, name, started_at: startedAt } = record
    if (this.#cutShort.size >= NOTES_MAX) this.#cutShort.clear()
    if (record.limit !== undefined) this.#cutShort.add(copiedText(id))
    if (record.generation) this.#noteGeneration(queue, id, record.generation)
    if (attempt === undefined) return
    const workflow = workflowOfQueue(queue) ?? queue
    const meter = this.#steps.meter(`${workflow}/${foldIds(name)}`, this.#labelsOf(consumer))
    const ms = Math.max(0, 1000 * (at - startedAt))
    const nestedMs = Math.min(ms, Math.max(0, Number(record.nested_ms) || 0))
    const failure = error === undefined ? '' : this.#failureOfStep(meter.name, error)
    const owner = error && this.#noteFailure(queue, id, failure)
    if (error === undefined) meter.done(ms, nestedMs)
    else meter.failedOn({ name: FAILED_RUN_TEXT.write(id), owner }, failure, ms, nestedMs)
    const { cases, examples } = this.#work
    examples.addPart(meter, id, ms, error && 'failed')
    const nowMs = this.#clock.monotonic()
    const isCase = cases.draws('step', meter.name, ms, error !== undefined, nowMs)
    const isNotable = isCase || error !== undefined || ms >= EXAMPLE_MS_MIN
    if (!isNotable && !examples.needsOrdinary('step', meter.name, true, nowMs)) return
    const { labels } = meter
    const attributes = isCase || record.attributes ? attributesOfStep(record, labels) : []
    if (isCase) cases.keep({ id, ms, error: failure, labels, attributes })
    const span: KeptSpan = {
      id: copiedText(id),
      name: meter.name,
      // The worker's clock may differ from that of the delivery's span.
      at: this.#clock.wall() - ms / 1000,
      ms,
      error: copiedText(failure, ERROR_CHARACTERS_MAX),
      steps: NO_STEPS,
      ...this.#traceOf(queue, id),
      subject: { kind: 'step', name: meter.name },
      release: labels.release,
      ...(owner && { owner }),
      stack: stackOf(checkedStoredError(error)),
      attributes: attributeValues(attributes),
    }
    examples.addStep(span, isCase)
  }

  /** Records messages that left their queue without being handled or kept as dead letters. */
  lost(queue: string, reason: 'expired' | 'dropped', count: number): void {
    if (count > 0) this.#handle.meter(queue, NO_LABELS).lost(reason, count)
  }

  #failureOfStep(step: string, error: StepRecord['error']): string {
    const text = `${error?.name}: ${error?.message}`
    const stored = checkedStoredError(error)
    // Later attempts are stored without their stack traces and causes.
    if (stored === undefined || (stored.stack ?? stored.cause) === undefined)
      return this.causes.commonest(step, text)
    this.causes.note(step, text, stored)
    return this.causes.latest(step, text)
  }

  /** Converts a monotonic time to Unix seconds, and reads the wall clock only once a second. */
  #wallAt(nowMs: number): number {
    if (nowMs - this.#wallReadMs >= 1_000) {
      this.#wallReadMs = nowMs
      this.#wall = this.#clock.wall()
    }
    return this.#wall + (nowMs - this.#wallReadMs) / 1000
  }

  /** Returns whether the delivery was drawn as a case. */
  #sample(
    { labels, name }: WorkMeter,
    id: string,
    ms: number,
    error: string,
    note: HandlerNote | undefined,
    nowMs: number,
    frame?: string,
  ): boolean {
    const { cases } = this.#work
    // Steps alone are reported only for the slower handlers, so those cases are no fair sample.
    const isDetailed = note?.attributes !== undefined
    if (!cases.draws('message', name, ms, error !== '', nowMs, isDetailed)) return false
    const steps = note !== undefined && workflowOfQueue(name) === undefined ? note.steps : NO_STEPS
    const attributes = note?.attributes ?? [
      ...countAttributes(steps.map((step) => step.name)),
      ...frameAttributes(frame),
    ]
    cases.keep({ id, ms, error, labels, attributes })
    return true
  }

  #addSpan(meter: WorkMeter, id: string, { error, isCase, ms, note, owner, stack }: Ending): void {
    const span: KeptSpan = {
      id: copiedText(id),
      name: `handle ${meter.name}`,
      at: this.#clock.wall() - ms / 1000,
      ms,
      error: copiedText(error, ERROR_CHARACTERS_MAX),
      steps: note?.steps ?? NO_STEPS,
      ...this.#traceOf(meter.name, id),
      subject: { kind: 'message', name: meter.name },
      release: meter.labels.release,
      ...(owner && { owner }),
      stack,
      attributes: attributeValues(note?.attributes),
    }
    if (this.#work.examples.add(span, isCase)) meter.example(span)
  }

  #noteTags(queue: string, { message_id, options }: QueueMessage): void {
    const tags = options.headers?.[TAGS_HEADER]
    if (tags === undefined) return
    if (this.#tags.size >= TRACE_IDS_MAX)
      this.#tags.delete(this.#tags.keys().next().value as string)
    this.#tags.set(copiedText(keyOf(queue, message_id)), copiedText(tags))
  }

  /** Returns the owner of the failure's evidence. */
  #noteFailure(queue: string, id: string, error: string): string[] {
    this.#work.erasures.noteFailure(error)
    const tags = this.#tags.get(keyOf(queue, id))
    return ownerOfFailure(queue, id, tagsIn(tags === undefined ? tags : { [TAGS_HEADER]: tags }))
  }

  #noteTrace(queue: string, { message_id, options }: QueueMessage): void {
    const traceId = traceIdIn(options.headers?.traceparent)
    if (traceId === undefined) return
    if (this.#traceIds.size >= TRACE_IDS_MAX) this.#traceIds.clear()
    this.#traceIds.set(copiedText(keyOf(queue, message_id)), {
      trace: copiedText(traceId),
      has_sender_trace: isNotExported(options.headers?.tracestate),
    })
  }

  /** The node learns the generation of a delivery from the records that it stores. */
  #noteGeneration(queue: string, id: string, generation: number): void {
    if (this.#traceIds.size >= TRACE_IDS_MAX) this.#traceIds.clear()
    const trace = traceIdOf(traceKeyOfGeneration(queue, id, generation))
    this.#traceIds.set(copiedText(keyOf(queue, id)), { trace, has_sender_trace: true })
  }

  #traceOf(queue: string, id: string): SpanTrace {
    return (
      this.#traceIds.get(keyOf(queue, id)) ?? { trace: copiedText(traceKeyOfMessage(queue, id)) }
    )
  }

  #takeNote(queue: string, id: string): HandlerNote | undefined {
    if (this.#notes.size === 0) return undefined
    const key = keyOf(queue, id)
    const note = this.#notes.get(key)
    this.#notes.delete(key)
    return note
  }

  #meterOf(queue: string, consumer: string | undefined, key: string | undefined): WorkMeter {
    const id = consumer ?? ''
    const { byKey, labels } = this.#consumers.get(id) ?? this.#addConsumer(id, undefined)
    if (key === undefined) return this.#handle.meter(queue, labels)
    let keyed = byKey.get(key)
    if (keyed === undefined) {
      if (byKey.size >= KEYS_PER_CONSUMER_MAX) byKey.clear()
      keyed = { ...labels, key: copiedText(key) }
      byKey.set(keyed.key as string, keyed)
    }
    return this.#handle.meter(queue, keyed)
  }

  #labelsOf(consumer: string): WorkLabels {
    return (this.#consumers.get(consumer) ?? this.#addConsumer(consumer, undefined)).labels
  }

  #addConsumer(id: string, origin: WorkLabels | undefined): ConsumerLabels {
    if (this.#consumers.size >= CONSUMERS_MAX) this.#consumers.clear()
    const program = programIn(id)?.program ?? origin?.program ?? (foldIds(id) || undefined)
    const { program_service, release } = origin ?? NO_LABELS
    const consumer = { labels: { program, program_service, release }, byKey: new Map() }
    this.#consumers.set(copiedText(id), consumer)
    return consumer
  }
}

/** Messages of different queues may have the same id. */
function keyOf(queue: string, id: string): string {
  return `${queue}\n${id}`
}

/** The record comes from a worker, so its members may have any type. */
function attributesOfStep(record: StepRecord, { release }: WorkLabels): CaseAttribute[] {
  const { attributes, error, first_release: first = release, result } = record
  return [
    ...attributesFrom('work', [[FIRST_RELEASE, first]]),
    ...attributesFrom('size', error === undefined ? [['', sizeOfResult(result)]] : []),
    ...frameAttributes(frameOf(checkedStoredError(error))),
    ...attributesFrom(
      'application',
      Object.entries(typeof attributes === 'object' ? (attributes ?? {}) : {}),
    ),
  ]
}
