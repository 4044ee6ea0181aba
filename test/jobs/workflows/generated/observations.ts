/** What the test sees of the runs from outside the engine. Times are monotonic milliseconds. */
import type { FaultyClient } from './faulty-client.ts'
import type { Work } from './programs.ts'
import type { Input } from './source.ts'

export interface Attempt {
  readonly step: string
  readonly attempt: number
  readonly work: Work
  readonly worker: FaultyClient
  readonly startedMs: number
  endedMs?: number
  /** Whether it awaits the steps inside it, and so does no work of its own. */
  isWaiting?: boolean
  /** The checkpoint with which it began, and those that it has asked to save. */
  checkpoint?: number
  saves?: { readonly value: number; storedMs?: number }[]
}

/** Each generation of a run has steps of its own. */
export class GenerationObservations {
  readonly attempts: Attempt[] = []
  /** When the function first began each step, and when it first got the step's outcome. */
  readonly begunMs = new Map<string, number>()
  readonly endedMs = new Map<string, number>()
  /** When the storage confirmed each attempt, by `STEP ATTEMPT`. */
  readonly storedMs = new Map<string, number>()
  /** The ids of the jobs that ran for each step. */
  readonly jobs = new Map<string, Set<string>>()
  /** The changes for which `patched` has returned false. */
  readonly denied = new Set<string>()
}

export class RunObservations {
  readonly generations = new Map<number, GenerationObservations>()
  /** When each signal was accepted, by its value. */
  readonly signalledMs = new Map<string, number>()
  /** The values of the signals that were refused, and of those that the function has received. */
  readonly refused = new Set<string>()
  readonly received = new Set<string>()
  /** The inputs of the requests that a handler has got, and the answers that the function saw. */
  readonly handled = new Set<string>()
  readonly answers = new Map<string, unknown>()
  /** The workers that the storage has told that they had lost the run. */
  readonly losers = new Set<FaultyClient>()
  /** It is set when the function is first called. */
  beginning: { readonly workflow: string; readonly input: Input; readonly atMs: number } | undefined
  /** When the start of a program's own run was confirmed. */
  startedMs: number | undefined
  isCancelAsked = false
  cancelledMs: number | undefined
  /** When the application first asked to retry the run. */
  retriedMs: number | undefined
  /** Called when a wait has found no signal. */
  onTimeout: (() => void) | undefined
  /** Called when the function has returned, before the worker stores its result. */
  onCompletion: (() => Promise<void>) | undefined

  generation(number: number): GenerationObservations {
    noteFirst(this.generations, number, new GenerationObservations())
    return this.generations.get(number) as GenerationObservations
  }
}

export class Observations {
  readonly runs = new Map<string, RunObservations>()
  /** When a run was first asked for, by the path of its input. */
  readonly askedMs = new Map<string | undefined, number>()
  /** The paths of the children that a cleanup has begun. Their parent waits for all of those. */
  readonly cleanupChildren = new Set<string | undefined>()
  /** The number of steps that have ended, in all runs together. */
  outcomes = 0
  /** The number of checkpoints that steps have asked to save. It is the value of the latest. */
  checkpoints = 0

  of(id: string): RunObservations {
    const run = this.runs.get(id) ?? new RunObservations()
    this.runs.set(id, run)
    return run
  }
}

/** Returns what an attempt adds to the output of its run. */
export function chunkOf(generation: number, { attempt, step }: Attempt): string {
  return `${encodeURIComponent(step)} in attempt ${attempt} of generation ${generation}`
}

export function noteFirst<K, V>(map: Map<K, V>, key: K, value: V): void {
  if (!map.has(key)) map.set(key, value)
}
