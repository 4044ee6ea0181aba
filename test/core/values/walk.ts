/** Finds the methods of the real objects, and runs the case of each one. */
import { inspect, isDeepStrictEqual } from 'node:util'
import { expect, it } from 'vitest'
import type { Call, Node, QueuedMessage, RunContext } from '../../../src/index.ts'
import { type Api, CASES } from './cases.ts'
import { inside, sample, spoil } from './receivers.ts'

/**
 * The methods that neither take nor return a value of the application. This includes those that
 * only the package calls, and aliases of a method that has a case.
 */
const WITHOUT_VALUES: Readonly<Record<string, string>> = {
  '': `addSubscription adopt announceMonitoring answerInstead ask askCache attach beforeCall
    callFollowed callFunction callQueue close createHandler debugAlerts debugManagement debugMeters
    debugProblems debugSnapshot debugView debugWork declareQueue diagnosis disconnect endPolls erase
    explainEndpoints explainPeer explainRoute explainTopic finishWork flushSends handOver job
    listPeers measure open queueNames refresh register relay reloadRouting removeMiddleware repeat
    reportLosses sayGoodbye scope setUp skipCallWait skipDatabaseWait snapshot start stats stop
    stopConsumers stopConsumersAfterCalls stopOnSignals subscriptions system onceStarted takeContract
    takeLease traced unregister use
    usePublish work workWithin`,
  cache: 'counter delete extend invalidate keys notify',
  call: 'now offAbort onAbort progress remainingMs reportTo',
  coordination: 'delete lead lock',
  events: 'store waitFor',
  handle: 'cancel retry',
  jobs: 'details list',
  ledger: 'add append govern replace',
  message: 'abort ask encoded end giveUp keepOutput prefetchResults seal warn watch',
  output: '',
  proposals: 'judge settle vote',
  queues: `asked close decideVotes depth discover faultsOf get info isKnown list observe pause purge
    redrive remove restore resume routeTopic snapshot subscribeAnywhere totals trustCluster
    unrouteTopic unschedule update waited`,
  run: 'now patched race shield sleep uuid',
  step: '',
  workflows: `backfillSchedule declared declaring get list pauseSchedule previewFork resumeSchedule
    triggerSchedule unschedule`,
}

/** The objects that a function, a handler or a workflow is given, and the handle of a run. */
const CONTEXTS = ['call', 'handle', 'message', 'output', 'run', 'step']

function methodsOf(object: object | undefined, path: string): string[] {
  const names = new Set<string>()
  for (let one = object; one && one !== Object.prototype; one = Object.getPrototypeOf(one))
    for (const name of Object.getOwnPropertyNames(one))
      if (
        name !== 'constructor' &&
        typeof Object.getOwnPropertyDescriptor(one, name)?.value === 'function'
      )
        names.add(name)
  return [...names].map((name) => (path === '' ? name : `${path}.${name}`))
}

function ownMethods(api: object): string[] {
  return Object.keys(WITHOUT_VALUES)
    .filter((path) => !CONTEXTS.includes(path))
    .flatMap((path) => {
      const parts = path.split('.').filter(Boolean)
      return methodsOf(
        parts.reduce((one, part) => one && Reflect.get(one, part), api),
        path,
      )
    })
}

async function contextMethods(node: Node): Promise<string[]> {
  const found: string[] = []
  const note = (path: string, object: object): void => void found.push(...methodsOf(object, path))
  inside.work = (call: Call) => note('call', call)
  await node.call('inside')
  inside.work = (message: QueuedMessage) => note('message', message)
  await (await node.submit('inside', null)).result()
  inside.work = async (run: RunContext) => {
    note('run', run)
    await run.step('plain', ({ output }) => note('output', output))
    await run.step('resumable', (step) => note('step', step), { checkpoint: 0 })
  }
  const run = await node.workflows.start('inside', null)
  await run.result()
  return [...found, ...methodsOf(run, 'handle')]
}

export interface Subject {
  /** The node, client or fabric whose methods are tested. */
  readonly api: object
  readonly node: Node
  /** Moves a virtual clock until the work has ended. */
  readonly settle?: <T>(work: Promise<T>) => Promise<T>
}

let names = 0

/** @param lacks Matches the cases that need something which the subject refuses to do. */
export function walkMethods(subject: () => Subject, lacks: RegExp = /^$/): void {
  const settled = <T>(work: () => Promise<T>): Promise<T> => subject().settle?.(work()) ?? work()

  it('has a case for every method that takes or returns a value', async () => {
    const { api, node } = subject()
    const known = [
      ...Object.keys(CASES),
      ...Object.entries(WITHOUT_VALUES).flatMap(([path, list]) =>
        list.split(/\s+/).map((name) => (path === '' ? name : `${path}.${name}`)),
      ),
    ]
    const methods = [...ownMethods(api), ...(await settled(() => contextMethods(node)))]
    expect(methods).toContain('run.child')
    expect(methods.filter((method) => !known.includes(method))).toEqual([])
  })

  it('copies the values of each of them', async () => {
    const { api, node } = subject()
    const own = ownMethods(api)
    const cases = Object.entries(CASES).filter(([title]) => {
      const [method = ''] = title.split(',')
      const isOfContext = method.includes('.') && CONTEXTS.includes(method.split('.')[0] ?? '')
      return !lacks.test(title) && own.includes(isOfContext ? 'submit' : method)
    })
    expect(cases.length).toBeGreaterThan(1)
    const right = { arrived: sample(), other: sample(), later: sample() }
    const wrong: string[] = []
    for (const [title, handOver] of cases) {
      const seen = await settled(async () => {
        const read = await handOver({ api: api as Api, node, name: `case${++names}` })
        const [one, other] = await Promise.all([read(), read()])
        const arrived = structuredClone(one)
        spoil(one)
        return { arrived, other, later: await read() }
      }).catch(String)
      if (!isDeepStrictEqual(seen, right)) wrong.push(`${title}: ${inspect(seen, { depth: 4 })}`)
    }
    expect(wrong).toEqual([])
  })
}
