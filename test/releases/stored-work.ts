/**
 * What the files in `stored` hold, and the workflows of their runs. Whatever can expire is kept for
 * ten years.
 */
import type * as Mpreg from '../../src/index.ts'

export const SETTINGS = {
  name: 'oak',
  clusterId: 'kept',
  host: '127.0.0.1',
  port: 0,
  logLevel: 'CRITICAL',
  monitoringEnabled: false,
  enableDefaultQueue: true,
  enableDefaultCache: true,
} as const

export const TEXT = 'ä€𝄞'
export const CACHE_KEY = 'users:1:v1.0.0'
export const KEPT_SECONDS = 10 * 365 * 86_400

/** The minor version of the first release that could store each kind of work. */
const SINCE = { jobs: 3, runs: 4, addresses: 4, children: 5, events: 7, match: 8 } as const

/** @param name The name of a file, which begins with its release. */
export function holds(name: string, kind: keyof typeof SINCE): boolean {
  const [major = 0, minor = 0] = name.split('.', 2).map(Number)
  return major > 0 || minor >= SINCE[kind]
}

/**
 * @param isMended Whether the step of the workflow `broken` succeeds.
 * @returns The names of the steps that have run in this process.
 */
export async function defineWorkflows(
  application: Mpreg.Client,
  name: string,
  isMended: boolean,
): Promise<string[]> {
  const steps: string[] = []
  const step = (run: Mpreg.RunContext, step: string) =>
    run.step(step, () => {
      steps.push(step)
      return isMended ? 'read' : 'stored'
    })
  const approval = async (run: Mpreg.RunContext) => [
    await step(run, 'before'),
    await run.waitFor('go'),
    await step(run, 'after'),
  ]
  async function broken(run: Mpreg.RunContext) {
    const before = await step(run, 'before')
    const call = () => (isMended ? 'mended' : Promise.reject(new Error('the bank is down')))
    return [before, await run.step('charge', call, { retries: 0 })]
  }
  async function parent(run: Mpreg.RunContext) {
    await step(run, 'before')
    return run.child('child', 'approval', null, { id: 'child' })
  }
  async function order(run: Mpreg.RunContext) {
    await step(run, 'before')
    return run.waitFor('paid')
  }
  const options = { onError() {}, queue: { keepJobsSeconds: KEPT_SECONDS } }
  const workers = [
    application.workflow('approval', approval, options),
    application.workflow('broken', broken, options),
  ]
  if (holds(name, 'children')) workers.push(application.workflow('parent', parent, options))
  if (holds(name, 'events')) {
    const triggers = {
      on: { event: 'placed', key: 'order' },
      receives: 'paid',
      ...(holds(name, 'match') && { cancelOn: { event: 'left', match: 'user' } }),
    }
    workers.push(application.workflow('order', order, { ...options, ...triggers }))
  }
  await Promise.all(workers.map(({ ready }) => ready))
  return steps
}
