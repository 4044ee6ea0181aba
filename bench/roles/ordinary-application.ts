/**
 * One application of the benchmark `ordinary`. It loads only its own system, and changes no setting
 * except those of logs and telemetry. It runs as JavaScript in the project of the packed package,
 * so each file that it imports must be listed in ordinary-contenders.ts.
 */
import type { SettingsInput } from '../../src/index.ts'
import { roleInput, serveRole } from '../role.ts'
import { STEP_RESULT } from '../workflow-load.ts'

export interface OrdinaryInput {
  readonly system: keyof typeof SYSTEMS
  readonly databaseUrl: string
  /** The number of workflows, queues or tasks that the application defines. */
  readonly workflows: number
  /** The number of those that get work, in turn. */
  readonly busyWorkflows: number
  readonly nodeSettings: SettingsInput
}

/** Does one unit of a system's work: a run with this many steps, a job, or an idle call. */
type Operation = (name: string, steps: number) => Promise<unknown>

interface Stepper {
  step(name: string, body: () => Promise<string>): Promise<unknown>
}

const { busyWorkflows, databaseUrl, nodeSettings, system, workflows } = roleInput<OrdinaryInput>()
const NAMES = Array.from({ length: workflows }, (_, index) => `workflow-${index}`)
/** The compiler must not resolve this name, because only the packed project has the package. */
const PACKAGE = 'mpreg'

const logError = (error: unknown): void => console.error(`${system}:`, error)

async function takeSteps(run: Stepper, steps: unknown): Promise<void> {
  for (let step = 0; step < Number(steps); step++)
    await run.step(`step-${step}`, async () => STEP_RESULT)
}

/** The queue libraries cannot wait for a result, so a job's time ends when its handler starts. */
class Arrivals {
  readonly #waiting = new Map<number, () => void>()
  #sent = 0

  async sendAndWait(send: (payload: { readonly id: number }) => Promise<unknown>): Promise<void> {
    const id = this.#sent++
    const arrived = new Promise<void>((resolve) => this.#waiting.set(id, resolve))
    await Promise.all([arrived, send({ id })])
    this.#waiting.delete(id)
  }

  note(payload: unknown): void {
    this.#waiting.get((payload as { readonly id: number }).id)?.()
  }
}

async function loadGraphile(task: (payload: unknown) => void) {
  const graphile = await import('graphile-worker')
  const options = {
    connectionString: databaseUrl,
    logger: new graphile.Logger(() => (level, text) => level === 'error' && logError(text)),
    taskList: Object.fromEntries(NAMES.map((name) => [name, task])),
  }
  return { graphile, options }
}

const SYSTEMS = {
  async mpreg(): Promise<Operation> {
    const { createNode }: typeof import('../../src/index.ts') = await import(PACKAGE)
    const node = await createNode({ ...nodeSettings, databaseUrl, logLevel: 'ERROR' })
    const defined = NAMES.map((name) => node.workflow(name, takeSteps))
    await node.start()
    await Promise.all(defined.map(({ ready }) => ready))
    return async (name, steps) => (await node.workflows.start(name, steps)).result()
  },

  async dbos(): Promise<Operation> {
    const { DBOS } = await import('@dbos-inc/dbos-sdk')
    const { launchDbos } = await import('../dbos.ts')
    const stepper: Stepper = { step: (name, body) => DBOS.runStep(body, { name }) }
    const define = (name: string) =>
      DBOS.registerWorkflow((steps: number) => takeSteps(stepper, steps), { name })
    const defined = new Map(NAMES.map((name) => [name, define(name)]))
    await launchDbos(databaseUrl)
    return async (name, steps) => defined.get(name)?.(steps)
  },

  async pg_boss(): Promise<Operation> {
    const { PgBoss } = await import('pg-boss')
    const boss = new PgBoss({ connectionString: databaseUrl, openTelemetry: { enabled: false } })
    const arrivals = new Arrivals()
    boss.on('error', logError)
    await boss.start()
    for (const name of NAMES) {
      await boss.createQueue(name)
      await boss.work(name, async (jobs) => {
        for (const { data } of jobs) arrivals.note(data)
      })
    }
    return (name) => arrivals.sendAndWait((payload) => boss.send(name, payload))
  },

  async graphile_worker(): Promise<Operation> {
    const arrivals = new Arrivals()
    const { graphile, options } = await loadGraphile((payload) => arrivals.note(payload))
    const runner = await graphile.run(options)
    return (name) => arrivals.sendAndWait((payload) => runner.addJob(name, payload))
  },

  async mpreg_work(): Promise<Operation> {
    const { connect }: typeof import('../../src/postgres.ts') = await import(`${PACKAGE}/postgres`)
    const worker = await connect({ databaseUrl })
    for (const name of NAMES) worker.workflow(name, takeSteps)
    return () => worker.work({ forMs: 50_000 })
  },

  async graphile_run_once(): Promise<Operation> {
    const { graphile, options } = await loadGraphile(() => {})
    return () => graphile.runOnce(options)
  },
}

const operate = await SYSTEMS[system]()
let operated = 0

/** Returns the milliseconds that one operation takes. */
async function once(steps: number): Promise<number> {
  const beganMs = performance.now()
  await operate(NAMES[operated++ % busyWorkflows] as string, steps)
  return performance.now() - beganMs
}

/** Starts a run of one step at each of these times, even if earlier runs have not ended. */
function paced(startsMs: readonly number[]): Promise<number[]> {
  return Promise.all(
    startsMs.map((ms) => new Promise((resolve) => setTimeout(resolve, ms)).then(() => once(1))),
  )
}

const operations = { once, paced }
export type OrdinaryApplication = typeof operations
serveRole(operations)
