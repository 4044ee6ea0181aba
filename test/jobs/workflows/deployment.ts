/** Deploys versions of one workflow in a simulated fabric. */
import type {
  RunContext,
  SettingsInput,
  WorkflowOptions,
  WorkflowWorker,
} from '../../../src/index.ts'
import { setUp } from './sim-world.ts'

export type Effect = (name: string) => Promise<unknown>
export type Version = (run: RunContext, effect: Effect, input: unknown) => unknown

/** Node 0 has the queue, and the workers run on node 1. A step in `hanging` hangs once. */
export async function deployment(options: WorkflowOptions = {}, settings: SettingsInput = {}) {
  const world = await setUp((index) => ({ enableDefaultQueue: index === 0, ...settings }), 2, true)
  const { fabric } = world
  await fabric.settle(world.node.declareQueue('workflow.order'))
  const effects: string[] = []
  const hanging = new Set<string>()
  let workers: WorkflowWorker[] = []
  async function add(version: Version) {
    const define = (run: RunContext, input: unknown) => {
      const work = (name: string) =>
        effects.push(name) && hanging.delete(name) && new Promise(() => {})
      return version(run, (name) => run.step(name, () => work(name)), input)
    }
    const queue = { defaultVisibilityTimeoutSeconds: 5 }
    const worker = fabric.node(1).workflow('order', define, { queue, onError() {}, ...options })
    workers.push(worker)
    await fabric.settle(worker.ready)
  }
  async function deploy(version: Version) {
    await fabric.settle(Promise.all(workers.splice(0).map((worker) => worker.stop())))
    await add(version)
  }
  async function crashTo(version: Version) {
    workers = []
    await fabric.restart(1)
    await fabric.until(() => fabric.converged(), 60_000)
    await add(version)
  }
  async function begin(version: Version, ...hung: string[]) {
    for (const name of hung) hanging.add(name)
    await deploy(version)
    const run = await world.start('order')
    await fabric.advance(1_000)
    const go = async (ms = 1_000) => {
      await fabric.settle(run.signal('go', null))
      await fabric.advance(ms)
    }
    const state = async () => (await fabric.settle(run.status())).state
    return { go, run, state, result: (ms = 120_000) => fabric.settle(run.result(), ms) }
  }
  const logged = (text: string) => world.warnings(1).filter((line) => line.includes(text))
  return { ...world, add, begin, crashTo, deploy, effects, hanging, logged }
}
