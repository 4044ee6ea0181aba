/** Serves a model fabric through the real management API. */

import { createRealEnv, silentLog } from '../../../src/core/base/index.ts'
import { WorkTable } from '../../../src/core/telemetry/index.ts'
import type { Problem } from '../../../src/core/wire/index.ts'
import { investigationViews } from '../../../src/node/management/answers/fabric-investigations.ts'
import { FabricWork } from '../../../src/node/management/answers/fabric-work.ts'
import { createEventRing, type EventRing } from '../../../src/node/management/common/event-ring.ts'
import { OwnWork } from '../../../src/node/management/work/own-work.ts'
import { WaitGraph } from '../../../src/observe/diagnosis/index.ts'
import type { ManagementServing, ManagementViews } from '../../../src/observe/http-api/index.ts'
import { RequestRefusal } from '../../../src/observe/http-api/index.ts'
import { recordsOf } from '../dashboard/model-audit.ts'
import { type ModelFabric, modelFabric } from '../dashboard/model-fabric.ts'

export interface ModelViews {
  readonly fabric: ModelFabric
  readonly events: EventRing
  readonly views: ManagementViews
}

/** @param size The number of nodes in the fabric. */
export function modelViews(size: number, changes: Partial<ManagementViews> = {}): ModelViews {
  const fabric = modelFabric({ nodes: size, now: Date.now() / 1000 })
  const events = createEventRing(createRealEnv({ log: silentLog }))
  const problems = new Map<string, Problem>(fabric.problems.map((problem) => [problem.id, problem]))
  // Real nodes round timestamps to whole seconds.
  const rounded = (time: number | null): number | null => time && Math.round(time)
  const nodes = fabric.nodes
    .map((row) => ({
      ...row,
      last_seen: Math.round(row.last_seen),
      observed_at: rounded(row.observed_at),
      started_at: rounded(row.started_at),
      memory_bytes: row.memory_bytes && Number(row.memory_bytes.toPrecision(3)),
    }))
    .sort((a, b) => (a.node_id < b.node_id ? -1 : 1))
  const clusters = fabric.clusters.toSorted((a, b) => (a.cluster_id < b.cluster_id ? -1 : 1))
  const none = async () => undefined
  const noQueue = () => Promise.reject(new RequestRefusal(404, 'the model has no jobs'))
  const views: ManagementViews = {
    investigations: investigationViews({
      ...{ now: () => fabric.startedAt, work: noWork(), queues: () => [], hasLeft: () => false },
      jobs: {
        list: noQueue,
        counts: noQueue,
        search: noQueue,
        events: noQueue,
        detail: noQueue,
        output: noQueue,
      },
      nodes: () => [],
      waits: { look: async () => ({ graph: new WaitGraph(0), asked: 1, answered: 1 }) },
      profiles: { take: noQueue, find: none },
      problems: {
        refresh: () => {},
        present: () => [...problems.values()],
        find: (id) => problems.get(id),
      },
    }),
    jobs: {
      list: noQueue,
      counts: noQueue,
      search: noQueue,
      events: noQueue,
      detail: noQueue,
      output: noQueue,
    },
    problems: {
      refresh: () => {},
      health: () => fabric.health,
      present: () => [...problems.values()],
      past: () => fabric.past,
      find: (id) => problems.get(id) ?? fabric.past.find((problem) => problem.id === id),
      acknowledge(id, { actor: by, note }) {
        const problem = problems.get(id)
        const acknowledged = { at: fabric.startedAt, by, ...(note !== undefined && { note }) }
        if (problem !== undefined) problems.set(id, { ...problem, acknowledged })
        return problems.get(id)
      },
      withdraw(id) {
        const problem = problems.get(id)
        if (problem !== undefined) problems.set(id, { ...problem, acknowledged: null })
        return problems.get(id)
      },
    },
    profiles: { take: () => Promise.reject(new Error('no process')), find: async () => undefined },
    work: noWork(),
    silences: () => [],
    nodes: () => nodes,
    node: none,
    debug: none,
    log: none,
    settings: { of: none, differences: async () => ({ differences: [], unknown: [] }) },
    clusters: () => clusters,
    edges: () => fabric.edges,
    linkState: () => undefined,
    audit: async () => ({ rows: recordsOf(fabric.changes), asked: 1, answered: 1 }),
    tokens: async () => ({ rows: [], asked: 1, answered: 1 }),
    clients: async () => ({ rows: [], connected: 0, asked: 1, answered: 1 }),
    route: none,
    functions: async () => ({ rows: fabric.functions, asked: 1, answered: 1 }),
    topics: async () => ({ rows: [], asked: 1, answered: 1 }),
    queues: async () => ({ rows: fabric.queues, asked: 1, answered: 1 }),
    queue: none,
    messages: none,
    deadLetters: none,
    systems: () => fabric.systems,
    listed: async () => ({ rows: fabric.caches, asked: 1, answered: 1 }),
    kinds: [{ kind: 'cache', subject: 'key' }],
    explained: none,
    resolve: none,
    calls: async () => ({ calls: fabric.calls, known_since: fabric.startedAt }),
    call: none,
    changes: () => ({ changes: fabric.changes, known_since: fabric.startedAt }),
    timeline: none,
    events,
    pages: () => [],
    commands: [],
    actions: [],
    ...changes,
  }
  return { fabric, events, views }
}

export function serving(
  views: ManagementViews,
  more: Partial<ManagementServing> = {},
): { readonly management: ManagementServing } {
  return {
    management: {
      views,
      pageFolder: async () => undefined,
      changesEnabled: false,
      allowInsecure: false,
      ...more,
    },
  }
}

/** The measurements of a single node that has done nothing. */
function noWork(): FabricWork {
  const env = createRealEnv({ log: silentLog })
  return new FabricWork({
    clock: env.clock,
    details: { clusterId: 'model', name: 'model' },
    history: new OwnWork(env, new WorkTable(env, () => 'model'), 'model'),
    asking: { ask: async () => undefined, askAll: async () => [], askableNodes: () => new Set() },
    problems: { present: () => [], past: () => [] },
    others: () => [],
  })
}
