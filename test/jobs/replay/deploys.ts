/**
 * Deploys an edit of a generated program twice: first to the check, and then to a real worker. What
 * happens to the open runs there is the truth against which the check is held.
 */
import { createSeededRandom, type Random } from '../../../src/core/base/index.ts'
import type { Node, RunContext, Step } from '../../../src/index.ts'
import { checkDeploy, type DeployCheck, WorkflowCode } from '../../../src/jobs/replay/index.ts'
import { createTestFabric, type TestFabric } from '../../../src/testing.ts'
import { type Part, PartWriter, pick, SIGNALS, type Work } from '../workflows/generated/programs.ts'
import { compile, type Input, printProgram } from '../workflows/generated/source.ts'
import { pause } from '../workflows/generated/worlds.ts'
import { type Edit, edited, generateEdit, REFUSED, type WorkFor } from './edits.ts'

const WORKFLOW = 'program'
const QUEUE = `workflow.${WORKFLOW}`
const OPEN_RUNS = 8
const FINISHED_RUNS = 2
const EDITED_ERROR = new RegExp(`toFixed|${REFUSED}|two steps named|was stored as a`)

export interface Deployed {
  readonly edit: Edit
  readonly check: DeployCheck
  /** What the deploy has really done to the runs that were open. */
  readonly harms: ReadonlySet<'fails at once' | 'fails later' | 'repeats'>
  /** What the new code has done, and the old code in no run: run a step, or throw an error. */
  readonly novelties: ReadonlySet<'step' | 'error'>
  readonly description: string
}

/** Resolves with undefined if the program of this seed has no step to edit. */
export async function deployEdit(seed: number): Promise<Deployed | undefined> {
  const random = createSeededRandom(seed, () => 0)
  const part = lastingProgram(random)
  const edit = generateEdit(random, part)
  if (edit === undefined) return undefined
  const settings = { enableDefaultQueue: true }
  using fabric = await createTestFabric({ nodes: 1, seed, settings })
  const deploy = new Deploy(fabric, random, part)
  const outcome = await deploy.play(edit)
  const description = `seed ${seed}, ${JSON.stringify(edit)}: ${printProgram(part)}`
  return { ...outcome, edit, description }
}

/** Joins two generated programs with a wait, so that most runs are open at the deploy. */
function lastingProgram(random: Random): Part {
  const writer = new PartWriter(random, { features: [] })
  const [first, last] = [0, 1].map(() => writer.any({ path: '0', key: undefined })) as [Part, Part]
  const caught: Part = { kind: 'catch', name: 'c', parts: [first, { kind: 'nothing', name: 'n' }] }
  const middle = pick<Part>(random, [
    { kind: 'sleep', name: 'middle', ms: 2_000 },
    { kind: 'wait', name: 'middle', signals: ['go'] },
    { kind: 'wait', name: 'middle', signals: ['go', 'stop'], timeoutMs: 2_000 },
  ])
  return {
    kind: 'sequence',
    name: 'all',
    parts: [random.next() < 0.3 ? caught : first, middle, last],
  }
}

class Deploy {
  readonly #fabric: TestFabric
  readonly #node: Node
  readonly #random: Random
  readonly #part: Part
  readonly #fairShare: boolean
  /** The work that has succeeded on the old code, by its run and its original name. */
  readonly #effects = new Set<string>()
  readonly #repeated = new Set<string>()
  /** The runs in which the new code has run a step. */
  readonly #advanced = new Set<string>()
  /** The names of the steps and jobs that the old code has begun. */
  readonly #begun = new Set<string>()
  readonly #novelties = new Set<'step' | 'error'>()
  #isDeployed = false
  #stepsInReplay = 0

  constructor(fabric: TestFabric, random: Random, part: Part) {
    this.#fabric = fabric
    this.#node = fabric.node(0)
    this.#random = random
    this.#part = part
    this.#fairShare = pick(random, [false, true, true])
  }

  async play(edit: Edit): Promise<Pick<Deployed, 'check' | 'harms' | 'novelties'>> {
    const fabric = this.#fabric
    await fabric.settle(this.#serveJobs())
    const old = this.#define(this.#node, undefined, true)
    for (let run = 0; run < FINISHED_RUNS; run++) await this.#start()
    await this.#finishAll()
    for (let run = 0; run < OPEN_RUNS; run++) {
      await this.#start()
      await fabric.advance(this.#random.int(pick(this.#random, [50, 300, 900])))
      if (this.#random.next() < 0.3) await this.#signalOpen()
    }
    await fabric.settle(old.stop())
    const open = await this.#openIds()
    const failed = await fabric.settle(this.#node.jobs.list(QUEUE, { state: 'failed', limit: 500 }))

    const code = new WorkflowCode()
    this.#define(code.createNode({}) as Node, edit, false)
    const check = await checkDeploy(this.#node, code, { workflows: [WORKFLOW], finished: 50 })
    if (this.#stepsInReplay > 0) throw new Error('the check has run a step')

    this.#isDeployed = true
    this.#define(this.#node, edit, true)
    await this.#finishAll()
    const harms = new Set<Deployed['harms'] extends ReadonlySet<infer Harm> ? Harm : never>()
    for (const id of open) {
      const { error } = await fabric.settle(this.#node.job(QUEUE, id).status())
      // A parent that fails with the error of its child has not failed by itself.
      const own = error && !/step '.*' failed/s.test(error) ? error : undefined
      if (own && EDITED_ERROR.test(own))
        harms.add(this.#advanced.has(id) ? 'fails later' : 'fails at once')
      if (own && !failed.jobs.some((job) => job.error === own)) this.#novelties.add('error')
      if (this.#repeated.has(id)) harms.add('repeats')
    }
    return { check, harms, novelties: this.#novelties }
  }

  #define(node: Node, edit: Edit | undefined, isWorker: boolean) {
    const define = (run: RunContext, text: string) => {
      const { part } = JSON.parse(text) as Input
      const workFor: WorkFor = (name, source, given) => {
        const work = (step: Step) =>
          isWorker ? this.#work(run.id, name, edit, given as Work, step) : this.#stepsInReplay++
        // Real steps differ in their source, of which a worker stores a fingerprint.
        return new Function('work', `return (step) => work(step, ${JSON.stringify(source)})`)(work)
      }
      const started = (promise: unknown) => promise
      const library = { self: WORKFLOW, release: 1, generation: 0, next: '', started }
      return compile(part)(edited(run, edit, workFor), { ...library, work: (work) => work })
    }
    const queue = { fairShare: this.#fairShare }
    return node.workflow(WORKFLOW, define, { concurrency: 100, queue, onError() {} })
  }

  async #work(
    id: string,
    name: string,
    edit: Edit | undefined,
    work: Work | undefined,
    step: Step,
  ) {
    const key = `${id} ${name}`
    this.#noteBegun(name)
    if (edit !== undefined) this.#advanced.add(id)
    if (edit !== undefined && this.#effects.has(key)) this.#repeated.add(id)
    await pause(this.#fabric.env(0), work?.ms ?? 0)
    if (step.attempt <= (work?.failures ?? 0)) throw new Error('broken')
    if (edit !== undefined) return { total: 1 }
    if (!step.signal.aborted) this.#effects.add(key)
    return { amount: 1 }
  }

  #noteBegun(name: string): void {
    if (!this.#isDeployed) this.#begun.add(name)
    else if (!this.#begun.has(name)) this.#novelties.add('step')
  }

  async #serveJobs(): Promise<void> {
    for (const queue of ['roomy', 'tight']) {
      await this.#node.declareQueue(queue)
      const handle = async ({ payload }: { payload: { name: string; work: Work } }) => {
        const { name, work } = payload
        this.#noteBegun(name)
        await pause(this.#fabric.env(0), work.ms)
        if (work.failures > 0) throw new Error('broken')
      }
      this.#node.consume(queue, handle, { concurrency: 100, backoff: () => false, onError() {} })
    }
  }

  #start(): Promise<unknown> {
    const input = JSON.stringify({ part: this.#part } satisfies Input)
    return this.#fabric.settle(this.#node.workflows.start(WORKFLOW, input))
  }

  async #openIds(): Promise<string[]> {
    const listing = this.#node.jobs.list(QUEUE, { open: true, limit: 500 })
    return (await this.#fabric.settle(listing)).jobs.map(({ job_id }) => job_id)
  }

  async #signalOpen(): Promise<number> {
    const ids = await this.#openIds()
    const sent = ids.map((id) =>
      this.#node.workflows.get(WORKFLOW, id).signal(pick(this.#random, SIGNALS), 'sent'),
    )
    await this.#fabric.settle(Promise.all(sent))
    return ids.length
  }

  async #finishAll(): Promise<void> {
    for (let rounds = 0; rounds < 200; rounds++) {
      await this.#fabric.advance(700)
      if ((await this.#signalOpen()) === 0) return
    }
    throw new Error(`some runs do not end: ${printProgram(this.#part)}`)
  }
}
