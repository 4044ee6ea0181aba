/** Runs the programs of a case through its faults, and has each run judged. */
import { RUN_TIMED_OUT } from '../../../../src/core/wire/index.ts'
import { type JobStatus, type RunHandle, RunRequestError } from '../../../../src/index.ts'
import {
  isOpenJob,
  type JobHistoryPage,
  REQUEST_SIGNAL_PREFIX,
  type StepRecord,
} from '../../../../src/jobs/wire/index.ts'
import type { Case, Program, Sender } from './cases.ts'
import { FaultyClient } from './faulty-client.ts'
import { Fleet } from './fleet.ts'
import { Judge } from './judge.ts'
import { type Attempt, noteFirst, Observations } from './observations.ts'
import { descendantsIn, isRefusedLoser, mayLose, placeOf } from './places.ts'
import { type Child, EVENT, REQUEST, type Work } from './programs.ts'
import {
  checkAnswers,
  checkOutput,
  checkReply,
  checkSignals,
  type Reply,
  slotViolations,
} from './promises.ts'
import { type Input, inputOfChild } from './source.ts'
import { Violation } from './violation.ts'
import { perform, VISIBILITY_SECONDS, WORKFLOW } from './workers.ts'
import { type OpenWorld, pause, type World } from './worlds.ts'

/** A run hangs if no step ends for this long. A merge may hold its queue for half of that. */
const PATIENCE_MS = 180_000
/** After this long, an operator notices a run that needs other code. */
const NOTICED_MS = 60_000
const POLL_MS = { first: 250, last: 4_000 }

type Judged = Pick<Program, 'part' | 'timeoutMs'> & Partial<Pick<Program, 'isForced'>>

/** Resolves with the violations, each with the id of its run. */
export async function runCase(open: OpenWorld, given: Case): Promise<Violation[]> {
  const kinds = given.faults.map(({ kind }) => kind)
  const world = await open(given.seed, kinds.includes('merge'), {
    canStall: kinds.includes('stall'),
  })
  const trial = new Trial(world, given)
  const onRejection = (error: unknown) => {
    // A rejection that is not handled yet ends nothing in a browser.
    if (world.browserBundle !== undefined) return
    trial.violations.push(new Violation('process ended', `${(error as Error).stack}`))
  }
  const ignore = () => {}
  process.on('unhandledRejection', onRejection).on('rejectionHandled', ignore)
  try {
    await world
      .settle(trial.run())
      .catch((error: unknown) => trial.violations.push(new Violation('never ends', `${error}`)))
    return trial.violations
  } finally {
    trial.end()
    await world.close()
    process.off('unhandledRejection', onRejection).off('rejectionHandled', ignore)
  }
}

/**
 * A lost delivery puts a run on the old path, also during the deploy that removes that path. The
 * new workers must then hand the run back.
 */
function needsOldPath(records: readonly StepRecord[]): boolean {
  const notes = records.map(({ note }) => note)
  const wasLost = notes.includes('trial') || notes.includes('interrupted')
  return wasLost && notes.includes('unpatched') && notes.at(-1) === 'unfit'
}

/** The worker was right to fail a run, which the interpreter therefore cannot follow to its end. */
class Refusal extends Error {}

class Trial {
  readonly violations: Violation[] = []
  readonly #world: World
  readonly #case: Case
  readonly #observations = new Observations()
  /** The clients of the application, one at each node. The second one starts the runs. */
  readonly #clients: readonly [FaultyClient, FaultyClient]
  readonly #fleet: Fleet
  #signals = 0
  /** The replies to the requests of each run, by their input. */
  readonly #replies = new Map<string, Map<string, Promise<Reply>>>()

  constructor(world: World, given: Case) {
    this.#world = world
    this.#case = given
    this.#clients = [new FaultyClient(world, 0), new FaultyClient(world, 1)]
    this.#fleet = new Fleet(world, given, this.#observations)
  }

  async run(): Promise<void> {
    const { limit, programs } = this.#case
    // The queues of node 0 are the older ones, so a merge moves the runs that start at node 1.
    for (const [index, client] of this.#clients.entries()) {
      await this.#serveJobs(client)
      await this.#fleet.start(index)
      await pause(this.#world.env, 200)
    }
    const runs = programs.map((program) =>
      this.#play(program).catch((error: unknown) => {
        if (error instanceof Refusal) return
        const violation = error instanceof Violation ? error : new Violation('refused', `${error}`)
        this.violations.push(violation.of(`run-${program.number}`))
      }),
    )
    await Promise.all([this.#fleet.play(), ...runs])
    this.violations.push(...this.#fleet.violations, ...(this.#fleet.hooks?.violations ?? []))
    if (limit !== undefined) this.violations.push(...slotViolations(this.#observations, limit))
  }

  end(): void {
    for (const client of this.#clients) client.crash()
    this.#fleet.end()
  }

  async #serveJobs(client: FaultyClient): Promise<void> {
    for (const [queue, maxSize, concurrency] of [
      ['roomy', 1_000, 50],
      ['tight', 1, 2],
    ] as const) {
      const options = { maxSize, defaultVisibilityTimeoutSeconds: VISIBILITY_SECONDS }
      await client.declareQueue(queue, { ...options, maxRetries: 20, retryBackoffSeconds: 0.1 })
      client.consume<{ run: string; generation: number; name: string; work: Work }>(
        queue,
        (message) => {
          const { generation, name, run, work } = message.payload
          const { jobs } = this.#observations.of(run).generation(generation)
          jobs.set(name, (jobs.get(name) ?? new Set()).add(message.messageId))
          return perform(
            client,
            { ...work, isAbortable: false },
            { ...message, attempt: 1, signal: message.signal },
          )
        },
        { concurrency, backoff: () => false, onError() {} },
      )
    }
  }

  async #play(program: Program): Promise<void> {
    const { env } = this.#world
    const { key, number, part, requests = [], startMs, timeoutMs } = program
    if (startMs > 0) await pause(env, startMs)
    const input = JSON.stringify({ part, key, path: `${number}` } satisfies Input)
    const run = await this.#start(input, `run-${number}`, timeoutMs)
    const seen = this.#observations.of(run.id)
    seen.startedMs = env.clock.monotonic()
    if (program.isCancelledLast) seen.onCompletion = () => this.#cancel(run, program)
    const events = program.events.map(async ({ atMs, signal }) => {
      await pause(env, atMs)
      await (signal === undefined ? this.#cancel(run, program) : this.#signal(run, signal))
    })
    seen.isCancelAsked ||= timeoutMs !== undefined
    for (const { atMs, isBad } of requests)
      events.push(pause(env, atMs).then(() => this.#request(run, isBad)))
    const adopted = descendantsIn(part).map((child) => this.#startAdopted(child))
    let [status] = await Promise.all([this.#followWithSender(run, program), ...events, ...adopted])
    if (program.isRetried && status.state !== 'completed') {
      if (program.sender !== undefined) await this.#signal(run, EVENT)
      seen.retriedMs = env.clock.monotonic()
      await this.#persist(() => run.retry())
      status = await this.#followWithSender(run, program)
    }
    if (this.#case.features.includes('draining')) checkAnswers(part, status, seen)
    for (const [asked, reply] of this.#replies.get(run.id) ?? [])
      checkReply(asked, [await reply, await this.#replyTo(run, asked)], seen)
    if (status.state === 'completed') await checkOutput(run, seen)
  }

  #start(input: string, id: string, timeoutMs?: number): Promise<RunHandle> {
    const { key: fairKey, path } = JSON.parse(input) as Input
    noteFirst(this.#observations.askedMs, path, this.#world.env.clock.monotonic())
    const { workflows } = this.#clients[1]
    return this.#persist(() => workflows.start(WORKFLOW, input, { id, fairKey, timeoutMs }))
  }

  /** Starts the run that a parent asks for by its id, unless the parent has been faster. */
  async #startAdopted(child: Child): Promise<void> {
    if (child.id === undefined) return
    await pause(this.#world.env, child.startMs ?? 0)
    const run = await this.#start(inputOfChild(child), child.id)
    await this.#followChild(run, { part: child.parts[0] })
  }

  async #followWithSender(run: RunHandle, program: Program): Promise<JobStatus> {
    const { sender } = program
    if (sender === undefined) return this.#follow(run, program)
    const sending = [this.#sendUntilRefused(run, sender)]
    this.#observations.of(run.id).onTimeout = () => {
      if (sending.length <= sender.lastMoments) sending.push(this.#signal(run, EVENT))
    }
    const status = await this.#follow(run, program)
    await Promise.all(sending)
    return status
  }

  async #sendUntilRefused(run: RunHandle, { gapsMs }: Sender): Promise<unknown> {
    for (const gapMs of gapsMs) {
      await pause(this.#world.env, gapMs)
      if (!(await this.#signal(run, EVENT))) break
    }
    return undefined
  }

  async #signal(run: RunHandle, name: string): Promise<boolean> {
    const id = `${name === EVENT ? EVENT : 'signal'}-${++this.#signals}`
    const isTaken = await this.#persist(() => run.signal(name, id, { id }))
    const { refused, signalledMs } = this.#observations.of(run.id)
    if (isTaken) signalledMs.set(id, this.#world.env.clock.monotonic())
    else refused.add(id)
    return isTaken
  }

  #request(run: RunHandle, isBad: boolean): void {
    const input = `${isBad ? 'bad' : 'good'}-${++this.#signals}`
    const replies = this.#replies.get(run.id) ?? new Map()
    const reply = this.#replyTo(run, input)
    reply.catch(() => {})
    this.#replies.set(run.id, replies.set(input, reply))
  }

  #replyTo(run: RunHandle, input: string): Promise<Reply> {
    return this.#persist(() =>
      run.request(REQUEST, input, { id: input, timeoutMs: 10 * PATIENCE_MS }).then(
        (result) => ({ result }),
        (error: unknown) => {
          if (error instanceof RunRequestError) return { code: error.code, reason: error.reason }
          throw error
        },
      ),
    )
  }

  /** A run with a deadline gets no help before that, so it hangs if the deadline is not kept. */
  async #help(run: RunHandle, judge: Judge, { timeoutMs }: Judged): Promise<void> {
    const needed = timeoutMs !== undefined && judge.isCancellable ? undefined : judge.neededSignal()
    if (needed?.startsWith(REQUEST_SIGNAL_PREFIX)) this.#request(run, false)
    else if (needed !== undefined) await this.#signal(run, needed)
  }

  /** @throws {Violation} If a run has timed out too early. */
  #checkDeadline({ id }: RunHandle, { error }: JobStatus, { timeoutMs = 0 }: Judged): void {
    const askedMs = this.#observations.askedMs.get(id.replace('run-', ''))
    const tookMs = this.#world.env.clock.monotonic() - Number(askedMs)
    if (error === RUN_TIMED_OUT && tookMs < timeoutMs)
      throw new Violation('timed out early', `after ${tookMs} of ${timeoutMs} ms`)
  }

  async #cancel(run: RunHandle, { isForced }: Judged): Promise<void> {
    const seen = this.#observations.of(run.id)
    seen.isCancelAsked = true
    if (await this.#persist(() => run.cancel(undefined, { force: isForced })))
      seen.cancelledMs = this.#world.env.clock.monotonic()
  }

  /** Its parent may cancel a child at any time. */
  #followChild(child: RunHandle, program: Judged): Promise<JobStatus> {
    this.#observations.of(child.id).isCancelAsked = true
    return this.#follow(child, program).catch((error: unknown) => {
      throw error instanceof Violation ? error.of(`child ${child.id}`) : error
    })
  }

  /**
   * Sends a signal only when the interpreter needs one, so that it cannot hide a run that hangs.
   */
  async #follow(run: RunHandle, program: Judged): Promise<JobStatus> {
    const seen = this.#observations.of(run.id)
    const mayHaveLost = (attempt: Attempt) => this.#fleet.mayHaveLost(seen, attempt)
    for (let [known, latest, quietMs] = ['', 0, 0]; ;) {
      const status = await this.#persist(() => this.#statusOf(run))
      const accepted = [...seen.signalledMs.keys()]
      const history = await this.#persist(() => this.#historyOf(run, status))
      const { generation, records } = history
      if (generation < latest)
        throw new Violation('generation came back', `${generation} follows ${latest}`)
      latest = generation
      if (this.#world.failDisk && generation === 0) checkSignals(accepted, history.signals)
      // The parent of such a run sees an outcome that its program does not predict.
      const errors = [status.error, ...records.map(({ error }) => error?.message)]
      if (errors.some((error) => error && isRefusedLoser(program.part, error))) throw new Refusal()
      // The wait returns its signal before the run is seen to have failed.
      const returning = records.filter((one) => one.returned_signal !== undefined)
      if (returning.some(({ name }) => mayLose(program.part, name))) throw new Refusal()
      const { isRemoved } = this.#fleet
      const judge = new Judge({ ...program, ...history, status, seen, isRemoved, mayHaveLost })
      judge.checkAttempts()
      await judge.follow()
      if (!isOpenJob(status.state)) {
        judge.checkEnding()
        this.#checkDeadline(run, status, program)
        await this.#checkJobs(records, program, status)
        return status
      }
      if (status.state === 'suspended') await this.#help(run, judge, program)
      const ended = records.filter(({ state }) => state !== 'waiting').length
      // A run that needs a slot, or room in a queue, may wait for as long as any other one moves.
      const isInLine = this.#case.limit !== undefined || records.some(({ refusals }) => refusals)
      const progress = `${generation} ${isInLine ? this.#observations.outcomes : ended}`
      if (progress !== known) [known, quietMs] = [progress, 0]
      if (quietMs > NOTICED_MS && needsOldPath(records)) this.#fleet.restoreOldPaths()
      if (quietMs > PATIENCE_MS) {
        await this.#blameChildren(records, program)
        const { error, name, state } = records.at(-1) ?? {}
        const last = JSON.stringify({ name, state, error: error?.message })
        const detail = `it is ${status.state} after ${last}, with open steps ${judge.openSteps}`
        throw new Violation('hangs', detail)
      }
      const waitMs = Math.min(POLL_MS.last, POLL_MS.first + quietMs / 2)
      quietMs += waitMs
      await pause(this.#world.env, waitMs)
    }
  }

  /** A run that hangs may only be waiting for a child that does. */
  async #blameChildren(records: readonly StepRecord[], { part }: Judged): Promise<void> {
    const latest = new Map(records.map((record) => [record.name, record]))
    for (const { is_submitted: isSubmitted, job, name, state } of latest.values()) {
      const child = placeOf(part, name)?.part
      if (child?.kind !== 'child' || state !== 'waiting' || !isSubmitted || !job) continue
      const run = this.#clients[1].workflows.get(WORKFLOW, job.job_id)
      await this.#followChild(run, { part: child.parts[0] })
    }
  }

  /** A job whose step was cancelled has ended. Each child is judged like any other run. */
  async #checkJobs(
    records: readonly StepRecord[],
    { isForced, part }: Judged,
    { state }: JobStatus,
  ): Promise<void> {
    const [, client] = this.#clients
    const latest = new Map(records.map((record) => [record.name, record]))
    for (const { is_cancelled: isCancelled, job, name } of latest.values()) {
      const step = placeOf(part, name)?.part
      const child = step?.kind === 'child' ? step : undefined
      // A run with an id may have been started after its step was cancelled, and is judged there.
      if (job === undefined || child?.id !== undefined) continue
      const status = await this.#persist(() => client.job(job.queue_name, job.job_id).status())
      // The jobs of a run that was ended by force are cancelled only afterwards.
      const isEnded = isCancelled === true || !isForced || state !== 'cancelled'
      const isMerging = this.#world.isApart && status.state === 'waiting'
      if (isEnded && !child?.detached && isOpenJob(status.state) && !isMerging)
        throw new Violation('job left running', `${name} is ${status.state}`)
      // A child that has outlived its parent must still get a slot.
      const isSkipped = isOpenJob(status.state) && this.#case.limit === undefined
      // During a merge, a child that was cancelled before its submission seems to be waiting.
      const mayBeUnknown = status.state === 'unknown' || (isMerging && isCancelled === true)
      if (child === undefined || isSkipped || mayBeUnknown) continue
      const run = client.workflows.get(WORKFLOW, job.job_id)
      await this.#followChild(run, { part: child.parts[0] })
    }
  }

  /** A node that has just started and has no link yet may not know the run's queue. */
  async #statusOf(run: RunHandle): Promise<JobStatus> {
    const status = await run.status()
    if (status.error?.startsWith(`Queue ${run.queue} does not exist`)) throw new Error(status.error)
    return status
  }

  /** During a merge, the answer may come from a queue that does not have the run. */
  async #historyOf({ id, queue }: RunHandle, { state }: JobStatus) {
    const kwargs = { queue_name: queue, job_id: id }
    const [, client] = this.#clients
    const page = (await client.callWith({ kwargs }, 'queue_job_history')) as JobHistoryPage
    const { generations } = this.#observations.of(id)
    const isMissing = page.steps.length === 0 && generations.get(0)?.storedMs.size
    if (isMissing && (!isOpenJob(state) || generations.size > 1))
      throw new Error(`${id} has no history`)
    const records = page.steps.flatMap((text) => JSON.parse(text) as StepRecord[])
    const { generation } = records[0] ?? {}
    return {
      generation: generation ?? 0,
      records,
      signals: page.signals.map((text) => JSON.parse(text)),
    }
  }

  /** Repeats a request, as an application would while the queue is unavailable. */
  async #persist<T>(request: () => Promise<T>): Promise<T> {
    const { clock } = this.#world.env
    for (const lastMs = clock.monotonic() + PATIENCE_MS; ;) {
      try {
        return await request()
      } catch (error) {
        const isLasting = (error as { code?: string }).code === 'job_not_found'
        if (isLasting || clock.monotonic() > lastMs) throw error
        await pause(this.#world.env, POLL_MS.first)
      }
    }
  }
}
