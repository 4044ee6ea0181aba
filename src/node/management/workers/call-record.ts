/**
 * The stored record of one call of `work`. A call writes it at its start, while it is busy, and at
 * its end, so a record without an end shows when and where its call was killed.
 */
import { hash } from 'node:crypto'
import type { RecentRecord, RecordLimits } from '../../../core/storage/index.ts'
import { factsOf } from '../../../core/telemetry/index.ts'
import { workflowOfQueue } from '../../../core/wire/index.ts'

/** Times are Unix seconds, by the worker's clock. */
export interface CallRecord {
  readonly id: string
  readonly name: string
  readonly release?: string | undefined
  readonly queues: readonly string[]
  readonly is_scheduled: boolean
  /** Absent for a call that goes on until its worker is closed. */
  readonly for_ms?: number | undefined
  readonly started_at: number
  /** When it began to work, or to wait for work. A cold start may come before that. */
  readonly busy_at?: number | undefined
  /** When the record was written. */
  readonly seen_at: number
  /** The number of steps and handlers that the call has begun. */
  readonly tasks: number
  /** The first few different ones of them. */
  readonly begun: readonly Task[]
  /** Those that were running, the oldest first. */
  readonly running: readonly Task[]
  /** Absent until the call ends. */
  readonly end?: CallEnd | undefined
}

/** A step, or without `step` the handler of a queue or the function of a workflow. */
export interface Task {
  readonly queue: string
  readonly step?: string | undefined
}

export interface CallEnd {
  readonly has_failed?: boolean | undefined
  /** Absent if only new work can bring anything to do. */
  readonly next_due_at?: number | undefined
}

/** Records are kept for over two weeks, so that even a weekly scheduler's stop can be detected. */
export const CALLS_KEPT_SECONDS = 15 * 86_400
export const CALL_LIMITS: RecordLimits = { perLane: 60, total: 600 }

/** A busy call writes its record this often, so its last sign of life is near its true end. */
export function signPauseSeconds(ageSeconds: number): number {
  return Math.min(10, Math.max(1, ageSeconds / 20))
}

export function storedCall(call: CallRecord): RecentRecord {
  return {
    key: `${laneOf(call)}/${call.id}`,
    value: JSON.stringify(call),
    replaces: `${laneOf({ ...call, end: call.end ? undefined : {} })}/${call.id}`,
    expiresMs: 1000 * (call.seen_at + CALLS_KEPT_SECONDS),
  }
}

/**
 * The calls of requests must displace neither those of the scheduler nor those that were killed.
 */
export function laneOf({ end, is_scheduled, name, queues }: CallRecord): string {
  const worker = hash('sha256', JSON.stringify([name, queues])).slice(0, 12)
  return `${worker}.${is_scheduled ? 'scheduled' : 'other'}.${end ? 'ended' : 'open'}`
}

const { flag, listOf, number, optional, record, text } = factsOf
const tasks = listOf(record<Task>({ queue: text, step: optional(text) }))
const callRecord = record<CallRecord>({
  id: text,
  name: text,
  release: optional(text),
  queues: listOf(text),
  is_scheduled: flag,
  for_ms: optional(number),
  started_at: number,
  busy_at: optional(number),
  seen_at: number,
  tasks: number,
  begun: tasks,
  running: tasks,
  end: optional(record<CallEnd>({ has_failed: optional(flag), next_due_at: optional(number) })),
})

/** @throws Error if the text is damaged */
export function callIn(stored: string): CallRecord {
  const call: unknown = JSON.parse(stored)
  const path = callRecord(call)
  if (path !== undefined) throw new Error(`its field ${path} is invalid`)
  return call as CallRecord
}

export function taskText({ queue, step }: Task): string {
  const workflow = workflowOfQueue(queue)
  if (workflow === undefined) return `the handler of queue '${queue}'`
  return `${step === undefined ? 'a run' : `step '${step}'`} of workflow '${workflow}'`
}
