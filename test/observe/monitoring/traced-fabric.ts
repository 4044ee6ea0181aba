/** A simulated fabric whose functions call each other as a plan says. */
import * as fc from 'fast-check'
import { onTestFinished, vi } from 'vitest'
import { type Client, connectWith, type MpregError } from '../../../src/client.ts'
import type { TraceFilter } from '../../../src/core/wire/index.ts'
import { type LogFields, logFields, type SettingsInput } from '../../../src/index.ts'
import { NodeMonitoring } from '../../../src/node/management/monitoring/node-monitoring.ts'
import type { LogsCaller, TraceViews, WholeTrace } from '../../../src/observe/http-api/index.ts'
import { createFabric } from '../../../src/tools/sim/index.ts'

/** The function `fN` runs on node N. It calls its children in turn, and ignores their failures. */
export interface Plan {
  readonly node: number
  readonly waitMs: number
  readonly fails: boolean
  readonly children: readonly Plan[]
}

export const TOKEN = 'operators-only'.repeat(3)
export const READ_TOKEN = 'readers'.repeat(5)
const REMOTE = { name: 'ada', address: '10.0.0.9', isLocal: false, hasLocalToken: false }
export const OPERATOR: LogsCaller = { ...REMOTE, role: 'admin', token: TOKEN }
export const READER: LogsCaller = { ...REMOTE, role: 'reader', token: READ_TOKEN }
const ALL = { names: [], nodes: [], clusters: [], releases: [], outcomes: [], attributes: [] }

/** The outermost call of each plan fails. */
export function plans(nodes: number): fc.Arbitrary<Plan> {
  const below = (depth: number): fc.Arbitrary<Plan> =>
    fc.record({
      node: fc.nat(nodes - 1),
      waitMs: fc.constantFrom(0, 1, 30),
      fails: fc.boolean(),
      children: depth === 0 ? fc.constant([]) : fc.array(below(depth - 1), { maxLength: 2 }),
    })
  return below(2).map((plan) => ({ ...plan, fails: true }))
}

export async function startTracedFabric(options: {
  readonly nodes: number
  /** With two clusters, the nodes with odd numbers form the second one. */
  readonly clusters?: 1 | 2
  readonly settings?: (index: number) => SettingsInput
  readonly client?: { readonly callGraph: boolean }
}) {
  const { clusters = 1, nodes } = options
  const started = vi.spyOn(NodeMonitoring.prototype, 'start')
  const fabric = await createFabric<Client>(
    { connect: (dial, given) => connectWith(dial, { ...given, ...options.client }) },
    {
      nodes,
      seed: 1,
      monitored: true,
      log: () => {},
      settings: (index) => ({
        name: `n${index}`,
        release: 'r2',
        clusterId: `c${index % clusters}`,
        ...(clusters > 1 && { federationConfig: { federationMode: 'permissive_bridging' } }),
        monitoringToken: TOKEN,
        monitoringReadToken: READ_TOKEN,
        logDebugScopes: ['server', 'fabric.router'],
        ...options.settings?.(index),
      }),
    },
  )
  onTestFinished(() => {
    started.mockRestore()
    fabric.close()
  })
  const logged: (LogFields & { readonly tag: string })[] = []
  for (let index = 0; index < nodes; index++)
    fabric.register(index, `f${index}`, async (plan: Plan, tag: string) => {
      const { timers } = fabric.env(index)
      if (plan.waitMs > 0) await new Promise<void>((done) => timers.after(plan.waitMs, done))
      logged.push({ ...logFields(), tag })
      for (const child of plan.children)
        await fabric
          .node(index)
          .call(`f${child.node}`, child, tag)
          .catch(() => {})
      if (plan.fails) throw new TypeError(`${tag} failed`)
    })
  logFields()
  await fabric.advance(30_000)
  const clients: Client[] = []
  for (let index = 0; index < nodes; index++) clients.push(await fabric.client(index))

  function management(index: number): NodeMonitoring['managementViews'] {
    const monitors = started.mock.contexts as NodeMonitoring[]
    const found = monitors.findLast((one) => one.views().identity().name === `n${index}`)
    return (found as NodeMonitoring).managementViews
  }
  const views = (index: number) => management(index).traces as TraceViews
  return {
    fabric,
    logged,
    management,
    views,
    client: (index: number) => clients[index] as Client,
    /** Resolves with the error of the call, if it has one. */
    call: (entry: number, plan: Plan, tag: string) =>
      (clients[entry] as Client).call(`f${plan.node}`, plan, tag).then(
        () => undefined,
        (error: MpregError) => error,
      ),
    trace: async (index: number, id: string, caller = OPERATOR) =>
      (await fabric.settle(views(index).whole(id, caller))) as WholeTrace,
    list: (index: number, filter: Partial<TraceFilter>, caller = OPERATOR, limit = 100) =>
      fabric.settle(views(index).list({ ...ALL, ...filter }, limit, caller)),
    tap: (index: number, filter: Partial<TraceFilter>, after = {}) =>
      fabric.settle(views(index).tap({ ...ALL, ...filter }, after, OPERATOR)),
  }
}
