/**
 * Generates jobs and runs that write output, and follows them through failures, cancellations,
 * retries, crashes, frozen workers, deploys and restarts of nodes.
 *
 * Each attempt tags its chunks, and returns its tag. So the result of a job says which attempts
 * have counted, independently of the output.
 */
import { expect } from 'vitest'
import { createSeededRandom } from '../../../src/core/base/index.ts'
import type { Job, OutputWriter, RunContext } from '../../../src/index.ts'
import { FaultyClient } from '../workflows/generated/faulty-client.ts'
import { type OpenWorld, pause, type World } from '../workflows/generated/worlds.ts'

interface Writing {
  readonly name: string
  readonly chunks: number
  /** The writer pauses after this many chunks. */
  readonly burst: number
  readonly failures: number
  readonly awaits: boolean
}

/** The steps of a stage run in parallel. A plain job has one stage with one step. */
interface Program {
  readonly stages: readonly { readonly steps: readonly Writing[]; readonly next: string }[]
  readonly tags: readonly string[]
}

type Chunk = readonly [tag: string, index: number]
type Seen = { readonly offset: number; readonly value: Chunk }[]

const QUEUES = ['plain', 'workflow.stop', 'workflow.unwind']
const QUEUE = { defaultVisibilityTimeoutSeconds: 3, maxRetries: 50 }
const JOBS = 12
const FAULTS = 14

interface Totals {
  readers: number
  rewinds: number
  chunks: number
  /** The cancelled jobs that have kept a part of an attempt. */
  partial: number
}

export async function checkStreams(open: OpenWorld, first: number, last = first): Promise<Totals> {
  const totals = { readers: 0, rewinds: 0, chunks: 0, partial: 0 }
  for (let seed = first; seed <= last; seed++) {
    const world = await open(seed, false)
    const trial = new Trial(world, seed, totals)
    try {
      await world.settle(trial.run())
    } finally {
      trial.end()
      await world.close()
    }
  }
  return totals
}

class Trial {
  readonly #world: World
  readonly #seed: number
  readonly #totals: Totals
  readonly #random
  readonly #clients: FaultyClient[] = []
  readonly #workers: { client: FaultyClient; stop(): Promise<unknown> }[] = []
  readonly #attempts = new Map<string, { step: string; total: number }>()
  readonly #tries = new Map<string, number>()

  constructor(world: World, seed: number, totals: Totals) {
    this.#world = world
    this.#seed = seed
    this.#totals = totals
    this.#random = createSeededRandom(seed, () => 0)
  }

  async run(): Promise<void> {
    await this.#startWorker()
    await this.#startWorker()
    // Only a node whose queues are on remembers the queues of the other one across a restart.
    for (const index of [0, 1]) await this.#world.node(index)?.declareQueue('unused')
    const jobs: Job[] = []
    for (let n = 0; n < JOBS; n++) {
      const queue = this.#pick(QUEUES)
      const submit = () =>
        this.#client().submit(queue, this.#program(queue), { messageId: `j${n}` })
      jobs.push(await this.#patiently(submit))
    }
    await Promise.all([this.#disturb(), ...jobs.map((job) => this.#follow(job))])
  }

  end(): void {
    for (const client of this.#clients) client.crash()
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[this.#random.int(choices.length)] as T
  }

  #pause(msMax: number): Promise<void> {
    return pause(this.#world.env, this.#random.int(msMax))
  }

  #client(): FaultyClient {
    const client = new FaultyClient(this.#world, this.#random.int(2))
    this.#clients.push(client)
    return client
  }

  async #patiently<T>(request: () => Promise<T>): Promise<T> {
    for (let left = 100; ; await this.#pause(500))
      try {
        return await request()
      } catch (error) {
        if (left-- === 0) throw error
      }
  }

  #program(queue: string): Program {
    const some = () => ({ length: queue === 'plain' ? 1 : this.#pick([1, 1, 2, 3]) })
    const stages = Array.from(some(), (_, stage) => ({
      next: this.#pick(['go on', 'go on', 'sleep', 'continue as new']),
      steps: Array.from(some(), (_, step) => {
        const chunks = this.#pick([1, 5, 40, 40, 3_000])
        const failures = this.#pick([0, 0, 0, 1, 2])
        const burst = Math.ceil(chunks / this.#pick([2, 40]))
        return {
          name: `${stage}-${step}`,
          chunks,
          burst,
          failures,
          awaits: this.#pick([true, false]),
        }
      }),
    }))
    return { stages, tags: [] }
  }

  async #write(
    client: FaultyClient,
    id: string,
    { awaits, burst, chunks, failures, name }: Writing,
    given: { readonly output: OutputWriter; readonly signal: AbortSignal },
  ): Promise<string> {
    const step = `${id} ${name}`
    const tries = (this.#tries.get(step) ?? 0) + 1
    const tag = `${step} #${tries}`
    // An attempt that writes nothing must still replace the one before it.
    const attempt = { step, total: tries > 1 ? this.#pick([0, chunks, chunks]) : chunks }
    const heedsSignal = this.#pick([true, true, false])
    this.#tries.set(step, tries)
    this.#attempts.set(tag, attempt)
    if (this.#random.next() < 0.2) await pause(client.env, 1_500)
    for (let index = 0; index < attempt.total; index++) {
      const written = given.output.write([tag, index])
      if (awaits) await written
      if (index % burst === 0) await pause(client.env, this.#random.int(60))
      if (heedsSignal) given.signal.throwIfAborted()
    }
    if (tries > failures) return tag
    throw new Error('broken')
  }

  async #startWorker(): Promise<void> {
    const client = this.#client()
    const define = async (run: RunContext, { stages, tags }: Program) => {
      const all = [...tags]
      for (const [at, { next, steps }] of stages.entries()) {
        const start = (one: Writing) =>
          run.step(one.name, (step) => this.#write(client, run.id, one, step))
        all.push(...(await Promise.all(steps.map(start))))
        if (next === 'sleep') await run.sleep(`sleep-${at}`, 200)
        if (next === 'continue as new')
          return run.continueAsNew({ stages: stages.slice(at + 1), tags: all })
      }
      return all
    }
    const common = { concurrency: JOBS, onError() {} }
    const options = { ...common, steps: { retries: 1, retryDelayMs: 150 } }
    await this.#patiently(() => client.declareQueue('plain', QUEUE))
    const workflows = (['stop', 'unwind'] as const).map((name) =>
      client.workflow(name, define, {
        ...options,
        queue: { ...QUEUE, unwindCancelledJobs: name === 'unwind' },
      }),
    )
    const consumer = client.consume<Program>(
      'plain',
      async (job) => [
        await this.#write(client, job.messageId, job.payload.stages[0]?.steps[0] as Writing, job),
      ],
      { ...common, retryDelaySeconds: 0.1 },
    )
    const stop = () => Promise.all([consumer, ...workflows].map((one) => one.stop()))
    this.#workers.push({ client, stop })
    await Promise.allSettled(workflows.map(({ ready }) => ready))
  }

  async #disturb(): Promise<void> {
    for (let left = FAULTS; left > 0; left--) {
      await this.#pause(1_000)
      const worker = this.#pick(this.#workers)
      const nowMs = this.#world.env.clock.monotonic()
      const fault = this.#pick(['kill', 'kill', 'deploy', 'freeze', 'refuse', 'restart', 'none'])
      if (fault === 'freeze') worker.client.frozenUntilMs = nowMs + this.#random.int(5_000)
      if (fault === 'refuse') worker.client.refusesUntilMs = nowMs + 2_000
      if (fault === 'restart') await this.#world.restart(this.#random.int(2))
      if (fault !== 'kill' && fault !== 'deploy') continue
      this.#workers.splice(this.#workers.indexOf(worker), 1)
      if (fault === 'kill') worker.client.crash()
      else void worker.stop()
      await this.#startWorker()
    }
  }

  /** The readers keep what they have when the job is retried. */
  async #follow(job: Job): Promise<void> {
    const readers = Array.from({ length: this.#random.int(4) }, (): Seen => [])
    const cancel = () => this.#pause(3_000).then(() => this.#patiently(() => job.cancel()))
    for (let round = 0; round < 3; round++) {
      await Promise.all([
        this.#random.next() < 0.3 && cancel(),
        job.result().catch(() => {}),
        ...readers.map((seen) => this.#pause(1_500).then(() => this.#read(job, seen))),
      ])
      // Sometimes no node has looked at the output before the retry.
      const { state } = await this.#patiently(() => job.status())
      if (readers.length > 0 || state === 'completed') await this.#judge(job, readers)
      if (!(await job.retry().catch(() => false))) return
    }
  }

  /** Reads to the end. It often leaves, forgets some chunks, and resumes at another node. */
  async #read({ id, queue }: Job, seen: Seen, leaves = 3): Promise<void> {
    let left = leaves > 0 ? this.#random.int(80) : Number.POSITIVE_INFINITY
    const after = seen.at(-1)?.offset
    const follow = async () => {
      for await (const event of this.#client().job(queue, id).output({ after })) {
        if (event.type === 'end') return true
        if (event.type === 'chunk') seen.push(event as Seen[number])
        else seen.length = seen.findLastIndex(({ offset }) => offset <= event.offset) + 1
        if (event.type === 'rewind') this.#totals.rewinds++
        if (left-- === 0) break
      }
      return false
    }
    // While the queue's only node is down, a first request cannot tell that there are queues at
    // all.
    const isFirst = ({ code }: { code?: string }) =>
      code === 'command_not_found' && seen.length === 0
    if (await follow().catch((error) => (isFirst(error) ? false : Promise.reject(error)))) return
    seen.length = this.#pick([seen.length, this.#random.int(seen.length + 1)])
    await this.#pause(this.#pick([10, 3_000]))
    await this.#read({ id, queue } as Job, seen, leaves - 1)
  }

  async #judge(job: Job, readers: readonly Seen[]): Promise<void> {
    const what = `seed ${this.#seed}, ${job.queue} ${job.id}`
    const { result, state } = await this.#patiently(() => job.status())
    const late: Seen = []
    await this.#read(job, late, 0)
    for (const seen of readers) expect(summary(seen), `${what}: ${state}`).toBe(summary(late))
    const byTag = Map.groupBy(late, ({ value }) => value[0])
    const attempts = [...byTag.keys()].map((tag) => this.#attempts.get(tag))
    expect(new Set(attempts.map((one) => one?.step)).size, what).toBe(attempts.length)
    const stages = late.map(({ value }) => value[0].split(/[ -]/)[1])
    expect(stages.join(), what).toBe(stages.toSorted().join())
    for (const [tag, chunks] of byTag) {
      expect(
        chunks.every(({ value }, at) => value[1] === at),
        `${what}: ${tag}`,
      ).toBe(true)
      if (chunks.length === this.#attempts.get(tag)?.total) continue
      // A run also cancels the steps beside one that has failed.
      const mayBePartial = ['cancelled', job.queue !== 'plain' && 'failed']
      expect(mayBePartial, `${what}: ${tag} is cut`).toContain(state)
      this.#totals.partial++
    }
    const details = await this.#patiently(() => this.#client().jobs.details(job.queue, job.id))
    const counted = ((result ?? details?.steps.map((step) => step.result) ?? []) as string[])
      .filter((tag) => this.#attempts.get(tag)?.total)
      .sort()
    if (state === 'completed') expect([...byTag.keys()].sort(), what).toEqual(counted)
    for (const tag of counted)
      expect(byTag.get(tag)?.length, what).toBe(this.#attempts.get(tag)?.total)
    this.#totals.readers += readers.length + 1
    this.#totals.chunks += late.length
  }
}

/** Describes each series of consecutive chunks by its ends, so that a difference can be read. */
function summary(seen: Seen): string {
  const follows = (a: Seen[number] | undefined, b: Seen[number] | undefined) =>
    a &&
    b &&
    a.value[0] === b.value[0] &&
    b.value[1] === a.value[1] + 1 &&
    b.offset === a.offset + 1
  return seen
    .filter((one, at) => !follows(seen[at - 1], one) || !follows(one, seen[at + 1]))
    .map(({ offset, value }) => `${offset} ${value}`)
    .concat(`${seen.length} chunks`)
    .join('\n')
}
