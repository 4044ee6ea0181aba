/** The process of one node or program of a scenario. It ends when the runner does. */
import { flushCompileCache } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect, connectCluster } from '../../../../../src/client-node.ts'
import { type Assignment, type ChildMessage, FAULT_BEGINS } from './messages.ts'
import type { NodePlan, ProgramPlan, Role, Scenario } from './scenario.ts'

/** This pause keeps a loop whose work fails at once from spinning. */
const LOOP_PAUSE_MS = 100

process.once('disconnect', () => process.exit())
// The runner may have ended while this process was loading.
if (!process.connected) process.exit()

const assignment = JSON.parse(process.argv[2] ?? '') as Assignment
const fault = Promise.withResolvers<void>()
/** A graceful stop runs these in reverse order, so that work ends before its client closes. */
const stops: (() => unknown)[] = []
let { isFaulty } = assignment
let isStopping = false

if (isFaulty) fault.resolve()
process.on('message', (message) => {
  if (message !== FAULT_BEGINS) return
  isFaulty = true
  fault.resolve()
})
process.once('SIGTERM', async () => {
  isStopping = true
  for (const stop of stops.toReversed()) await stop()
  process.exit()
})

function tell(message: ChildMessage): void {
  if (process.connected) process.send?.(message)
}

async function measure(series: string, work: () => Promise<unknown>): Promise<void> {
  const startMs = performance.now()
  try {
    await work()
    tell({ series, value: performance.now() - startMs })
  } catch (error) {
    if (!isStopping) tell({ series, value: performance.now() - startMs, error: String(error) })
  }
}

async function measureInTurn(series: string, work: () => Promise<unknown>): Promise<void> {
  while (!isStopping) {
    await measure(series, work)
    await sleep(LOOP_PAUSE_MS)
  }
}

const role: Role = {
  name: assignment.name,
  release: process.env.MPREG_RELEASE ?? '',
  folder: assignment.folder,
  httpPort: assignment.httpPort,
  databaseUrl: assignment.databaseUrl,
  urlOf(node) {
    const url = assignment.urls[node]
    if (url === undefined) throw new Error(`the scenario has no node ${node}`)
    return url
  },
  isFaulty: () => isFaulty,
  onFault: (begin) => void fault.promise.then(begin),
  onStop: (stop) => void stops.push(stop),
  record: (series, value = 1) => tell({ series, value }),
  repeat(series, perSecond, work) {
    let no = 0
    setInterval(() => {
      if (!isStopping) void measure(series, () => work(no++))
    }, 1000 / perSecond)
  },
  loop: (series, work) => void measureInTurn(series, work),
}

async function runNode(plan: NodePlan): Promise<void> {
  // Programs start faster without the code of a node.
  const { createNode } = await import('../../../../../src/node/app/index.ts')
  const settings = { ...assignment.settings, ...(await plan.settingsOf?.(role)) }
  const node = await createNode(settings, plan.deps)
  plan.setUp?.(node, role)
  await node.start()
  role.onStop(() => node.stop())
  for (const [queue, options] of Object.entries(plan.queues ?? {}))
    await node.declareQueue(queue, { retryBackoffSeconds: 0, ...options })
  await plan.started?.(node, role)
}

async function runProgram(plan: ProgramPlan): Promise<void> {
  await plan.run({
    ...role,
    async connect(node, options) {
      const client = await connect({ url: role.urlOf(node), ...options })
      role.onStop(() => client.close())
      return client
    },
    async connectCluster() {
      const client = await connectCluster({ seeds: Object.values(assignment.urls) })
      role.onStop(() => client.close())
      return client
    },
  })
}

const exported = Object.values((await import(assignment.file)) as Record<string, Scenario>)
const scenario = exported.find(({ name }) => name === assignment.scenario)
const nodePlan = scenario?.nodes[assignment.name]
const programPlan = scenario?.programs[assignment.name]
if (nodePlan !== undefined) await runNode(nodePlan)
else if (programPlan !== undefined) await runProgram(programPlan)
else throw new Error(`${assignment.file} exports no ${assignment.scenario} with ${assignment.name}`)
// A process that is killed would otherwise leave nothing in the compile cache.
flushCompileCache()
tell('ready')
