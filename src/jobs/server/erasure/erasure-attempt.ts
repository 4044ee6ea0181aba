/** One attempt to erase a target from all queues. It keeps no state that a later attempt needs. */
import { describeThrown, type Env, pause } from '../../../core/base/index.ts'
import { workflowOfQueue } from '../../../core/wire/index.ts'
import {
  type Erased,
  forkFence,
  JOB_RELAY_PREFIX,
  type JobReference,
  type Tags,
} from '../../wire/index.ts'
import type { NodeJobs } from '../jobs/node-jobs.ts'
import type { QueueAccess, QueueLocation } from '../registry/queue-access.ts'
import { type ClusterQueues, NEEDS_NODE } from './cluster-queues.ts'
import type { ErasureHost } from './erasure-host.ts'
import type { ErasureOrder } from './erasure-order.ts'
import type { StepInput } from './erasure-steps.ts'
import { EvidenceErasure } from './evidence-erasure.ts'
import type { ForeignWork } from './foreign-work.ts'
import { type Candidate, collectorOf } from './inspect-job.ts'
import { batchesOf, type FamilyMember, JobFamily } from './job-family.ts'

/** Cleanups and steps that were running may add work with the tags, which a further pass finds. */
const PASSES_MAX = 10
const POLL_MS = { first: 10, last: 500 }
const REWRITE_WAIT_MS = 10_000

export interface AttemptDeps {
  readonly env: Env
  readonly access: QueueAccess
  readonly host: ErasureHost
  readonly jobs: NodeJobs
  readonly foreign: ForeignWork
  readonly queues: ClusterQueues
  readonly signal: AbortSignal
}

/** A repetition of the erasure has completed, so what the attempt has found may be new work. */
class OvertakenError extends Error {}

export class ErasureAttempt {
  readonly #deps: AttemptDeps
  readonly #queues: ClusterQueues
  readonly #order: ErasureOrder
  readonly #evidence: EvidenceErasure
  /** The jobs that a dry run has counted. A descendant may also be on a later page. */
  readonly #counted = new Set<string>()
  /** The queues from which no worker has taken a cleanup during the whole of `cleanupMs`. */
  readonly #unserved = new Set<string>()

  constructor(deps: AttemptDeps, order: ErasureOrder) {
    this.#deps = deps
    this.#queues = deps.queues
    this.#order = order
    this.#evidence = new EvidenceErasure(deps.host, order.request.target)
  }

  /** Afterwards, the `problems` of the queues say what may be left. */
  async run(): Promise<void> {
    try {
      await this.#erase()
    } catch (error) {
      if (!(error instanceof OvertakenError)) throw error
      await this.run()
    }
  }

  /** Call it after each search for jobs, and before each step that searches and deletes at once. */
  async #checkNotOvertaken(): Promise<void> {
    if (await this.#order.yieldToRepetition()) throw new OvertakenError()
  }

  async #erase(): Promise<void> {
    const order = this.#order
    const { isDryRun, target } = order.request
    await this.#queues.refresh()
    await this.#checkOutside()
    if ('tags' in target) await this.#eraseTagged(target.tags)
    else await this.#eraseOne(target)
    if (isDryRun) return
    await this.#checkOutside()
    const attempt = this.#deps.env.clock.monotonic()
    // Even if nothing was found, the files may still have the rows of pruned jobs.
    for (const queue of this.#queues.all)
      if ('tags' in target || order.touches(queue.name)) await this.#rewrite(queue, attempt)
    await this.#queues.noteClones((name) => 'tags' in target || order.touches(name))
    if ('tags' in target) await this.#checkForeign(target.tags)
    // The first attempt has searched the evidence, and the one that completes will do so again.
    const onlyIfNoted = order.hasFailedBefore && this.#queues.problems.size > 0
    // If a queue has failed too, its problem is the more useful one.
    await this.#evidence.run({ onlyIfNoted }).catch((error: unknown) => {
      if (this.#queues.problems.size === 0) throw error
    })
  }

  /**
   * Notes the queues of other clusters that have got work with these tags, and may still have it.
   */
  async #checkForeign(tags: Tags): Promise<void> {
    const { env, foreign, host } = this.#deps
    const { problems } = this.#queues
    const ofOthers = problems.size === 0 ? await host.fabric?.foreignQueues(tags) : undefined
    for (const place of [...(await foreign.queuesWith(tags)), ...(ofOthers ?? [])]) {
      const sent = `work with these tags was sent to it in cluster ${place.cluster}`
      const askedMs = env.clock.wall() * 1000
      try {
        if (host.fabric === undefined) throw new Error('only a node can ask that cluster')
        if (await host.fabric.holds(place, tags))
          problems.set(place.queue, `${sent}; erase it there`)
        else if (Object.keys(tags).length === 1) await foreign.forget(place, tags, askedMs)
      } catch (error) {
        const why = describeThrown(error).message
        problems.set(place.queue, `${sent}, which has not confirmed that it is gone (${why})`)
      }
    }
  }

  /** A large file takes longer than a call to another node may, so the question is repeated. */
  async #rewrite(queue: QueueLocation, attempt: number): Promise<void> {
    const { id, total } = this.#order
    const input = { attempt, key: `${id} ${total}`, waitMs: REWRITE_WAIT_MS }
    for (;;) if ((await this.#queues.ask(queue, 'rewrite', input)) !== false) return
  }

  /**
   * A process that has only the database cannot finish in the other queues that a node has seen.
   */
  async #checkOutside(): Promise<void> {
    const order = this.#order
    if (!this.#deps.host.isShared) return
    if (this.#deps.host.isNode) return order.noteOutside(this.#queues.ofOtherNodes())
    for (const name of order.outside)
      if ('tags' in order.request.target || order.touches(name))
        this.#queues.problems.set(name, NEEDS_NODE)
  }

  /** A debounce or a batch may have yet to start this run. It must not do so after the search. */
  async #eraseOne(job: JobReference): Promise<void> {
    const { request, untilMs } = this.#order
    const collectors = collectorOf(job)
    if (collectors.length > 0 && !request.isDryRun) await this.#fenceExpected([job])
    await this.#eraseFamily([job, ...collectors].map((one) => ({ ...one, untilMs })))
  }

  async #eraseTagged(tags: Tags): Promise<void> {
    for (let pass = 0; pass < PASSES_MAX; pass++) {
      const before = this.#order.total
      await this.#unschedule(tags)
      for await (const roots of this.#pagesOf(tags)) await this.#eraseFamily(roots)
      for (const queue of this.#queues.all) await this.#eraseMessages(queue, tags)
      if (this.#order.request.isDryRun || this.#order.total === before) return
      await this.#queues.refresh()
    }
    throw new Error('new work with these tags keeps arriving; stop its sender')
  }

  async #unschedule(tags: Tags): Promise<void> {
    const {
      request: { isDryRun },
      untilMs,
    } = this.#order
    for (const queue of this.#queues.all) {
      await this.#checkNotOvertaken()
      const schedules = await this.#queues.ask(queue, 'unschedule', { tags, isDryRun, untilMs })
      if (schedules) await this.#order.count({ schedules })
    }
  }

  /** Each page has jobs of all queues, so that a run and its children are cancelled in order. */
  async *#pagesOf(tags: Tags): AsyncGenerator<Candidate[]> {
    const positions = new Map<QueueLocation, StepInput<'find'>['before']>(
      this.#queues.all.map((queue) => [queue, undefined]),
    )
    while (positions.size > 0) {
      const roots: Candidate[] = []
      for (const [queue, before] of positions) {
        const {
          ids = [],
          letters = [],
          next,
        } = (await this.#queues.ask(queue, 'find', { tags, ...(before && { before }) })) ?? {}
        if (!this.#order.request.isDryRun)
          await this.#evidence.note(
            letters.map(({ errors, id }) => ({ queue_name: queue.name, job_id: id, errors })),
          )
        for (const id of ids)
          roots.push({
            queue_name: queue.name,
            job_id: id,
            tags,
            untilMs: this.#order.untilMs,
          })
        if (next) positions.set(queue, next)
        else positions.delete(queue)
      }
      if (roots.length > 0) yield roots
    }
  }

  async #eraseMessages(queue: QueueLocation, tags: Tags): Promise<void> {
    const { isDryRun } = this.#order.request
    do {
      await this.#checkNotOvertaken()
      const erased = await this.#queues.ask(queue, 'deleteMessages', {
        tags,
        isDryRun,
        untilMs: this.#order.untilMs,
      })
      if (erased === undefined || erased.messages + erased.deadLetters === 0) return
      await this.#order.count(erased)
    } while (!isDryRun)
  }

  async #eraseFamily(roots: readonly Candidate[]): Promise<void> {
    const family = new JobFamily(this.#queues, this.#deps.jobs, this.#deps.host)
    await family.explore(roots)
    await this.#checkNotOvertaken()
    if (this.#order.request.isDryRun) return this.#preview(family)
    await this.#order.noteFound(family.members.map(({ beganMs }) => beganMs))
    await this.#fenceForks(family)
    await this.#awaitCleanups(family)
    const unfinished = await this.#stop(family)
    await this.#order.touch(
      family.members.flatMap(({ candidate, descendants }) => [candidate, ...descendants]),
    )
    await this.#evidence.note(
      family.members.map(({ candidate, errors = [] }) => ({ ...candidate, errors })),
    )
    await this.#checkOutside()
    await this.#fenceExpected(family.members.flatMap(({ expected = [] }) => expected))
    // A ticket that stays is dropped when its turn comes, because its run is then unknown.
    await Promise.allSettled(
      family.members.flatMap(({ tickets }) =>
        tickets.map(({ name, ticket }) => this.#deps.host.leaveLimit(name, ticket)),
      ),
    )
    for (const layer of family.leavesFirst())
      for (const { instances, members, queue } of byQueue(layer)) {
        const erased = await this.#queues.ask(queue, 'delete', { instances })
        if (erased === undefined) continue
        const unfinishedCleanups = members.filter(
          ({ key, stage }) => stage === 'hook' || unfinished.has(key),
        ).length
        await this.#order.count({
          [kindOf(queue)]: erased.jobs,
          deadLetters: erased.deadLetters,
          unfinishedCleanups,
        })
      }
  }

  /**
   * No job began at the time 0, so this deletes nothing, and leaves a tombstone where an id is
   * free. The next pass finds the jobs that have been added before that.
   */
  async #fenceExpected(all: readonly JobReference[]): Promise<void> {
    for (const [name, jobs] of Map.groupBy(all, ({ queue_name }) => queue_name))
      for (const queue of await this.#queues.named(name))
        for (const instances of batchesOf(jobs.map(({ job_id: id }) => ({ id, beganMs: 0 }))))
          await this.#queues.ask(queue, 'delete', { instances })
  }

  async #preview({ members }: JobFamily): Promise<void> {
    for (const { candidate, key, queue } of members.filter(({ beganMs }) => beganMs > 0)) {
      if (candidate.job_id.startsWith(JOB_RELAY_PREFIX) || this.#counted.has(key)) continue
      this.#counted.add(key)
      await this.#order.count({ [kindOf(queue)]: 1 })
    }
  }

  /** From now on, no fork can copy one of these runs, or reopen it by taking its place. */
  async #fenceForks(family: JobFamily): Promise<void> {
    for (const { instances, members, queue } of byQueue(family.forkable())) {
      await this.#queues.ask(queue, 'fence', { names: instances.map(forkFence) })
      family.noteFenced(members)
    }
  }

  /** Cancels the family from the top down, until all of it has ended or the time is over. */
  async #awaitCleanups(family: JobFamily): Promise<void> {
    const { env, signal } = this.#deps
    const deadlineMs = env.clock.monotonic() + this.#order.request.cleanupMs
    const asked = new Map<string, number>()
    const awaited = new Set<string>()
    for (let waitMs = POLL_MS.first; ; waitMs = Math.min(POLL_MS.last, 1.5 * waitMs)) {
      const busy = family.members.filter(({ stage }) => stage !== 'ended')
      const leftMs = deadlineMs - env.clock.monotonic()
      if (busy.length === 0) return
      if (leftMs <= 0)
        return this.#noteUnserved(family.members.filter(({ key }) => awaited.has(key)))
      for (const { key } of busy) awaited.add(key)
      const due = family.topmostOpen().filter(({ beganMs, key }) => asked.get(key) !== beganMs)
      if (due.length === 0 && this.#isInVain(busy)) return
      for (const { beganMs, key } of due) asked.set(key, beganMs)
      for (const { instances, queue } of byQueue(due))
        await this.#queues.ask(queue, 'cancel', { instances, force: false })
      if (due.length === 0) await pause(env.timers, Math.min(waitMs, leftMs), signal)
      await family.explore(busy.map(({ candidate }) => candidate))
      await this.#checkNotOvertaken()
    }
  }

  #noteUnserved(awaited: readonly FamilyMember[]): void {
    for (const [name, own] of Map.groupBy(awaited, ({ queue }) => queue.name))
      if (own.every(({ isUntaken, stage }) => isUntaken && stage !== 'ended'))
        this.#unserved.add(name)
  }

  /** A worker that has appeared meanwhile makes its queue worth waiting for again. */
  #isInVain(busy: readonly FamilyMember[]): boolean {
    for (const { isUntaken, queue } of busy) if (!isUntaken) this.#unserved.delete(queue.name)
    return busy.every(({ queue }) => this.#unserved.has(queue.name))
  }

  /**
   * Ends the rest by force. A run stores the id of a child before it submits it, so the steps of an
   * ended run name every child that a slow worker could still submit. A fork is either found
   * after its original's fence, or refused.
   * @returns The keys of the runs whose cleanup was cut short.
   */
  async #stop(family: JobFamily): Promise<Set<string>> {
    const unfinished = new Set<string>()
    const open = () => family.members.filter(({ stage }) => stage === 'open')
    for (let pass = 0; pass < PASSES_MAX; pass++) {
      for (const { instances, members, queue } of byQueue(open())) {
        const cut = await this.#queues.ask(queue, 'cancel', { instances, force: true })
        for (const { candidate, key } of members)
          if (cut?.includes(candidate.job_id)) unfinished.add(key)
      }
      await this.#fenceForks(family)
      await family.explore(
        family.members.map(({ candidate }) => candidate),
        { fences: true },
      )
      await this.#checkNotOvertaken()
      if (open().length + family.forkable().length === 0) return unfinished
    }
    const [last] = [...open(), ...family.forkable()]
    throw new Error(`job ${last?.candidate.job_id} keeps being started again; stop its sender`)
  }
}

function kindOf({ name }: QueueLocation): keyof Erased {
  return workflowOfQueue(name) === undefined ? 'jobs' : 'runs'
}

function byQueue(all: readonly FamilyMember[]) {
  return [...Map.groupBy(all, ({ queue }) => queue)].flatMap(([queue, same]) =>
    batchesOf(same).map((members) => ({
      queue,
      members,
      instances: members.map(({ beganMs, candidate }) => ({ id: candidate.job_id, beganMs })),
    })),
  )
}
