/**
 * Finds runs that wait for each other's slots, and cancels one child so that the others go on.
 *
 * A job points to the jobs of which one must move before it can (`waitsOf`). A deadlock is a
 * knot in that graph: jobs that all reach each other, and no job that can move by itself. That is
 * the OR model of Knapp, "Deadlock detection in distributed databases" (1987). The graph spans
 * queues and nodes, and is not read at one moment, so a knot counts only if a second reading finds
 * each job in the same wait.
 *
 * Every queue in which a run of the knot is held finds it. They choose the same victim, and only
 * the queue of that victim acts.
 *
 * A wait for a signal is no edge, because the sender is unknown. It may be a held sibling, so
 * without strict turns, each sweep also makes a borrower yield its slot if one of its children has
 * such a wait.
 */
import type { Cancel, Env } from '../../../core/base/index.ts'
import { errorLine, workflowOfQueue } from '../../../core/wire/index.ts'
import {
  type JobObstacles,
  type JobReference,
  type JobWaits,
  type Obstacle,
  referenceText,
  type StepRecord,
} from '../../wire/index.ts'
import { awaitsSignal } from '../front/jobs/run-waits.ts'
import { type WaitSource, waitsForSignal } from '../front/jobs/signal-waits.ts'
import type { Queue } from '../front/queue.ts'
import { cancelJob } from './cancel-job.ts'
import { openSteps } from './step-history.ts'

const SWEEP_MS = 2_000
/** A sweep is followed by a rest of this many times its duration, up to `REST_MS_MAX`. */
const REST_FACTOR = 20
const REST_MS_MAX = 30_000
/** The pause between two checks of one run doubles up to this, because each reads its history. */
const RECHECK_MS_MAX = 30_000
const KNOT_JOBS_MAX = 20_000
const ASKED_AT_ONCE = 10
/** The stores shorten a longer reason. */
const CYCLE_NAMED_MAX = 4

interface Waiter extends JobObstacles {
  readonly job: JobReference
}

/** The waiters by the text of their reference. */
type Graph = ReadonlyMap<string, Waiter>

export class DeadlockFinder {
  readonly #env: Env
  readonly #queue: Queue
  readonly #source: WaitSource
  #state: 'idle' | 'watching' | 'closed' = 'idle'
  /** Whether a run may have been held since the latest sweep began. */
  #isStale = false
  #cancelRest: Cancel | undefined
  /** When each suspect was first and last checked, in monotonic milliseconds. */
  readonly #checked = new Map<string, { readonly firstMs: number; readonly lastMs: number }>()

  constructor(env: Env, queue: Queue, source: WaitSource) {
    this.#env = env
    this.#queue = queue
    this.#source = source
  }

  /** Sweeps the queue until it has no held runs. */
  watch(): void {
    this.#isStale = true
    if (this.#state !== 'idle') return
    this.#state = 'watching'
    this.#rest(SWEEP_MS)
  }

  /** Checks all suspects without a rest, for a worker that is about to end. Never rejects. */
  async sweepNow(): Promise<void> {
    this.#checked.clear()
    while (this.#state === 'watching') {
      const suspects = await this.#checkNext(this.#env.clock.monotonic())
      if (suspects === undefined || this.#queue.jobs.slots.hasMoreSuspects !== true) return
    }
  }

  close(): void {
    this.#state = 'closed'
    this.#cancelRest?.()
  }

  #rest(ms: number): void {
    this.#cancelRest = this.#env.timers.after(ms, () => void this.#sweep())
  }

  /** Never rejects. */
  async #sweep(): Promise<void> {
    const { clock } = this.#env
    const startedMs = clock.monotonic()
    this.#isStale = false
    const suspects = await this.#checkNext(startedMs)
    if (this.#state === 'closed') return
    const restMs = Math.min(REST_MS_MAX, REST_FACTOR * (clock.monotonic() - startedMs))
    if (suspects === undefined) this.#checked.clear()
    if (suspects === undefined && !this.#isStale) this.#state = 'idle'
    else this.#rest(Math.max(SWEEP_MS, restMs))
  }

  /** Checks the next page of suspects, and returns it. Returns undefined if no run is held. */
  async #checkNext(startedMs: number): Promise<readonly string[] | undefined> {
    const { slots } = this.#queue.jobs
    const suspects = await slots.nextSuspects().catch((): string[] => [])
    const mayYield = suspects !== undefined && this.#queue.config.strict_turns === false
    const borrowers = new Set(mayYield ? await slots.idleBorrowers().catch(() => []) : [])
    const due = this.#due([...borrowers.union(new Set(suspects))], startedMs)
    const check = async (id: string) => {
      if (borrowers.has(id)) await this.#yieldForSignal(id)
      if (suspects?.includes(id)) await this.#check(id)
    }
    while (due.length > 0 && this.#state !== 'closed')
      await Promise.all(due.splice(0, ASKED_AT_ONCE).map(check))
    return suspects
  }

  #due(suspects: readonly string[], nowMs: number): string[] {
    for (const [id, { lastMs }] of this.#checked)
      if (nowMs - lastMs > 2 * RECHECK_MS_MAX) this.#checked.delete(id)
    return suspects.filter((id) => {
      const { firstMs = nowMs, lastMs = nowMs } = this.#checked.get(id) ?? {}
      if (nowMs - lastMs < Math.min(RECHECK_MS_MAX, lastMs - firstMs)) return false
      this.#checked.set(id, { firstMs, lastMs: nowMs })
      return true
    })
  }

  /**
   * Never rejects. Whether a run without children yields is for its worker to say, which it may
   * have done while the queue still had strict turns.
   */
  async #yieldForSignal(id: string): Promise<void> {
    const { jobs, name } = this.#queue
    try {
      const mayYield =
        (await jobs.stored(id))?.wait?.offersSlot ??
        (await openSteps(jobs, id)).some((step) => step.job !== undefined)
      if (!mayYield || !(await waitsForSignal(this.#source, { queue_name: name, job_id: id })))
        return
      await jobs.slots.yieldSlot(id)
      this.#checked.delete(id)
    } catch (error) {
      const log = this.#env.log.scope('queue')
      log.debug(`no search for a signal queue=${name} run=${id} ${errorLine(error)}`)
    }
  }

  /** Never rejects. A job that cannot be asked may be able to move. */
  async #check(id: string): Promise<void> {
    const queue = this.#queue
    const log = this.#env.log.scope('queue')
    const start = { queue_name: queue.name, job_id: id }
    try {
      const knot = await this.#waitersFrom(start)
      const victim = knot && isKnot(knot, start) ? victimIn(knot) : undefined
      if (knot === undefined || victim?.job.queue_name !== queue.name) return
      const again = await this.#waitersFrom(start)
      if (again === undefined || textOf(again) !== textOf(knot) || this.#state === 'closed') return
      const reason = reasonFor(cycleThrough(knot, victim))
      // Another suspect of the same knot may have come first.
      if (await cancelJob(queue, victim.job.job_id, reason))
        log.warn(`${nameOf(victim)} was cancelled: ${reason}`)
      // The parent may catch the error, and stay in a deadlock through another child.
      this.#checked.delete(id)
    } catch (error) {
      log.debug(`no search for a deadlock queue=${queue.name} run=${id} ${errorLine(error)}`)
    }
  }

  /** Returns all jobs that this one waits for, or undefined if one of them can move. */
  async #waitersFrom(start: JobReference): Promise<Graph | undefined> {
    const waiters = new Map<string, Waiter>()
    const found = new Set([referenceText(start)])
    const unasked = [start]
    while (unasked.length > 0) {
      if (found.size > KNOT_JOBS_MAX || this.#state === 'closed') return undefined
      const jobs = unasked.splice(0, ASKED_AT_ONCE)
      const answers = await Promise.all(jobs.map((job) => this.#source.waitsOf(job)))
      for (const [at, job] of jobs.entries()) {
        const answer = answers[at]?.wait
        if (!answer) return undefined
        waiters.set(referenceText(job), { ...answer, job })
        for (const { job_id, queue_name } of answer.obstacles) {
          const next = { queue_name, job_id }
          if (!found.has(referenceText(next))) unasked.push(next)
          found.add(referenceText(next))
        }
      }
    }
    return waiters
  }
}

function textOf(graph: Graph): string {
  return JSON.stringify([...graph.values()])
}

/** A job that only waits for a deadlock of others goes on once that has ended. */
function isKnot(graph: Graph, start: JobReference): boolean {
  return waysTo(graph, referenceText(start)).size === graph.size
}

/** Returns the next job on the shortest way to the target, for each job that has a way. */
function waysTo(graph: Graph, target: string): Map<string, string> {
  const edges = [...graph].flatMap(([from, { obstacles }]) =>
    obstacles.map((obstacle) => ({ from, to: referenceText(obstacle) })),
  )
  const incoming = Map.groupBy(edges, ({ to }) => to)
  const ways = new Map<string, string>()
  const reached = [target]
  for (const to of reached)
    for (const { from } of incoming.get(to) ?? []) {
      if (ways.has(from)) continue
      ways.set(from, to)
      reached.push(from)
    }
  return ways
}

/** A held run has done nothing yet. The newest one has most likely closed the cycle. */
function victimIn(knot: Graph): Waiter | undefined {
  const obstacles = [...knot.values()].flatMap((waiter) => waiter.obstacles)
  const awaited = new Set(obstacles.filter(({ is_aside }) => !is_aside).map(referenceText))
  const ranked = [...knot]
    .filter(([, { is_held }]) => is_held)
    .toSorted(
      ([nameA, a], [nameB, b]) =>
        Number(awaited.has(nameA)) - Number(awaited.has(nameB)) ||
        a.submitted_at - b.submitted_at ||
        (nameA < nameB ? -1 : 1),
    )
  return ranked.at(-1)?.[1]
}

/** Returns the other jobs of the shortest cycle through the victim, in the order of their waits. */
function cycleThrough(knot: Graph, victim: Waiter): Waiter[] {
  const target = referenceText(victim.job)
  const ways = waysTo(knot, target)
  const cycle: Waiter[] = []
  for (let next = ways.get(target); next !== undefined && next !== target; next = ways.get(next))
    cycle.push(knot.get(next) as Waiter)
  return cycle
}

function reasonFor(cycle: readonly Waiter[]): string {
  const names = cycle.slice(0, CYCLE_NAMED_MAX).map(nameOf)
  if (cycle.length > CYCLE_NAMED_MAX) names.push(`${cycle.length - CYCLE_NAMED_MAX} more`)
  return `it was in a deadlock. It could begin only after ${names.join(', which waits for ')}, which waits for it. Let all runs take their slots in the same order, or start this child without its fairKey`
}

function nameOf({ job: { job_id, queue_name } }: Waiter): string {
  const workflow = workflowOfQueue(queue_name)
  return workflow === undefined
    ? `job ${job_id} of queue ${queue_name}`
    : `run ${job_id} of workflow ${workflow}`
}

/** Tells what a job waits for, and which other jobs it cannot go on without. */
export async function waitsOf({ jobs, name }: Queue, id: string): Promise<JobWaits> {
  const job = await jobs.stored(id)
  if (job === undefined) return { wait: null }
  const { state, submittedMs, wait } = job
  const isHeld = wait?.kind === 'slot'
  const waitFor = (obstacles: readonly Obstacle[]): JobObstacles | null =>
    obstacles.length === 0 ? null : { obstacles, is_held: isHeld, submitted_at: submittedMs / 1000 }
  if (state === 'blocked') {
    const awaited = (await jobs.reports([id]))[0]?.waits_for ?? []
    return { wait: waitFor(awaited), open: { jobs: awaited, has_signal: false } }
  }
  if (state !== 'suspended') return { wait: null }
  if (isHeld) {
    const blockers = await jobs.slots.blockersOf(id)
    return { wait: waitFor(blockers.map((job_id) => ({ queue_name: name, job_id }))) }
  }
  if (wait?.kind !== 'job')
    return { wait: null, open: { jobs: [], has_signal: awaitsSignal(wait) } }
  const steps = await openSteps(jobs, id)
  return {
    wait: waitFor(obstaclesAmong(steps)),
    open: {
      jobs: steps.flatMap((step) => step.job ?? []),
      has_signal: steps.some(({ kind }) => kind === 'wait'),
    },
  }
}

function obstaclesAmong(steps: readonly StepRecord[]): Obstacle[] {
  const obstacles: Obstacle[] = []
  for (const step of steps) {
    // The function may be in a race, so any timer or signal can end its whole wait.
    if (step.job === undefined || !step.is_submitted || step.wake_at !== undefined) return []
    const isAside = !step.is_tied && step.lent === undefined
    obstacles.push({ ...step.job, ...(isAside && { is_aside: true }) })
  }
  return obstacles
}
