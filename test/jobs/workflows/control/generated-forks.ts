/**
 * Forks generated programs at random steps, while they are open and after their end. The
 * interpreter must be able to follow the history of each fork from its beginning, and end as it
 * does.
 */
import { expect } from 'vitest'
import { createSeededRandom, type Random } from '../../../../src/core/base/index.ts'
import type { RunHandle } from '../../../../src/index.ts'
import {
  isOpenJob,
  type JobHistoryPage,
  type SignalRecord,
  type StepRecord,
} from '../../../../src/jobs/wire/index.ts'
import { generateCase, type Program } from '../generated/cases.ts'
import type { FaultyClient } from '../generated/faulty-client.ts'
import { Judge } from '../generated/judge.ts'
import { Observations } from '../generated/observations.ts'
import type { Work } from '../generated/programs.ts'
import { printProgram } from '../generated/source.ts'
import { perform, startWorker, WORKFLOW } from '../generated/workers.ts'
import { type OpenWorld, pause, type World } from '../generated/worlds.ts'

const POLL_MS = 150
const POLLS_MAX = 600

/** Resolves with the number of forks that have copied a step. */
export async function checkForks(open: OpenWorld, seed: number): Promise<number> {
  const world = await open(seed, false)
  const features = (['inner-steps', 'versions', 'stragglers', 'checkpoints'] as const).filter(
    (_, at) => (seed >> at) % 2 === 1,
  )
  const { programs } = generateCase(seed, 20, { features })
  const trial = new ForkTrial(world, seed)
  try {
    return await world.settle(trial.play(programs))
  } finally {
    trial.client.crash()
    await world.close()
  }
}

class ForkTrial {
  readonly client: FaultyClient
  readonly #world: World
  readonly #seed: number
  readonly #observations = new Observations()
  readonly #ready: Promise<unknown>
  #signals = 0

  constructor(world: World, seed: number) {
    const options = { index: 0, release: 2, limit: undefined }
    const worker = startWorker(world, this.#observations, options)
    this.#world = world
    this.#seed = seed
    this.client = worker.client
    this.#ready = worker.ready
  }

  async play(programs: readonly Program[]): Promise<number> {
    const { client } = this
    await this.#ready
    for (const queue of ['roomy', 'tight']) {
      await client.declareQueue(queue)
      client.consume<{ work: Work }>(
        queue,
        ({ payload, signal }) =>
          perform(client, { ...payload.work, isAbortable: false }, { attempt: 1, signal }),
        { concurrency: 100, backoff: () => false, onError() {} },
      )
    }
    const copies = programs.map((program) =>
      this.#playOne(program).catch((cause: Error) => {
        const where = `seed ${this.#seed}, program ${program.number}`
        throw new Error(`${where}: ${cause.message}\n${printProgram(program.part)}`, { cause })
      }),
    )
    return (await Promise.all(copies)).filter((count) => count > 0).length
  }

  /** Resolves with the number of copied steps. */
  async #playOne({ number, part }: Program): Promise<number> {
    const random: Random = createSeededRandom(100 * this.#seed + number, () => 0)
    const { workflows } = this.client
    const path = `${number}`
    const run = await workflows.start(WORKFLOW, JSON.stringify({ part, path }), {
      id: `run-${number}`,
    })
    const original = this.#finish(run)
    const fate = random.pick(['ends', 'ends', 'is open', 'is cancelled'])
    await (fate === 'ends' ? original : pause(this.#world.env, random.int(1_000)))
    if (fate === 'is cancelled') {
      this.#observations.of(run.id).isCancelAsked = true
      await run.cancel()
      await original
    }
    const before = await this.#history(run)
    const from = random.pick(before.records.filter(({ note }) => note === undefined))?.name
    const id = `fork-${number}`
    // The fork does not wait through the sleeps that it has copied.
    const seen = this.#observations.of(id).generation(before.generation)
    for (const record of before.records) seen.begunMs.set(record.name, Number.NaN)
    const options = { id, copySignals: random.next() < 0.5 }
    const fork =
      from && (await workflows.fork(WORKFLOW, run.id, { from, ...options }).catch(ifRefused))
    await original
    if (!fork) return 0
    const { records } = await this.#history(fork)
    await this.#finish(fork)
    const { copiedSteps, repeats } = fork.plan ?? expect.unreachable()
    const steps = records.filter(({ note }) => note === undefined)
    const isSameGeneration = (records[0]?.generation ?? 0) === before.generation
    const copied = isSameGeneration ? steps.slice(0, copiedSteps).map((step) => step.name) : []
    const ran = seen.attempts.map(({ step }) => step)
    expect(copied).not.toContain(from)
    expect(ran.filter((step) => copied.includes(step))).toEqual([])
    if (fate === 'is open') return copiedSteps
    const listed = repeats.map(({ step }) => step)
    const stored = new Set(before.records.map((record) => record.name))
    expect(ran.filter((step) => stored.has(step) && !listed.includes(step))).toEqual([])
    expect((await this.#history(run)).records).toEqual(before.records)
    return copiedSteps
  }

  /** Sends a run and its children the signals that they need, and judges the run. */
  async #finish(run: RunHandle): Promise<void> {
    for (let polls = 0; polls < POLLS_MAX; polls++) {
      if (await this.#advance(run)) return
      await pause(this.#world.env, POLL_MS)
    }
    throw new Error(`${run.id} hangs: ${JSON.stringify((await this.#history(run)).records)}`)
  }

  /** Resolves with whether the run has ended. */
  async #advance(run: RunHandle): Promise<boolean> {
    const seen = this.#observations.of(run.id)
    const status = await run.status()
    const history = await this.#history(run)
    if (seen.beginning === undefined) return !isOpenJob(status.state)
    const { input, workflow } = seen.beginning
    const more = { part: input.part, isRemoved: false, mayHaveLost: () => false }
    const judge = new Judge({ ...history, ...more, status, seen })
    await judge.follow()
    if (!isOpenJob(status.state)) {
      if (!run.id.startsWith('run-') && !run.id.startsWith('fork-')) return true
      judge.checkEnding()
      return true
    }
    const needed = status.state === 'suspended' ? judge.neededSignal() : undefined
    if (needed !== undefined) await run.signal(needed, `signal ${++this.#signals}`)
    for (const { job, state } of new Map(history.records.map((one) => [one.name, one])).values())
      if (state === 'waiting' && job?.queue_name === run.queue)
        await this.#advance(this.client.workflows.get(workflow, job.job_id))
    return false
  }

  async #history({ id, queue }: RunHandle) {
    const kwargs = { queue_name: queue, job_id: id }
    const page = (await this.client.callWith({ kwargs }, 'queue_job_export')) as JobHistoryPage
    const records = page.steps.flatMap((text) => JSON.parse(text) as StepRecord[])
    const signals = page.signals.map((text) => JSON.parse(text) as SignalRecord)
    return { records, signals, generation: records[0]?.generation ?? 0 }
  }
}

/** An open run may have started over since its step was chosen. */
function ifRefused(error: Error): undefined {
  if (!/belongs to its cleanup|started over/.test(error.message)) throw error
}
