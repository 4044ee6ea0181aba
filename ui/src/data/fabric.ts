/**
 * The dashboard's copy of the fabric's state. Each node has its own signal, so a changed number
 * re-renders only the components that show it. updates.ts and live.ts write this state, and all
 * other code only reads it.
 */

import { batch, computed, type ReadonlySignal, type Signal, signal } from '@preact/signals'
import type {
  ClusterEdge,
  ClusterRow,
  FabricHealth,
  ManagedStatus,
  NodeRow,
  Problem,
  ProblemSeverity,
  Subject,
  Whoami,
} from '../../../src/core/wire/monitoring/management.ts'
import type { NodeColumns } from '../../../src/core/wire/monitoring/management-answers.ts'
import type { SystemPage } from '../../../src/core/wire/monitoring/management-systems.ts'
import { rankOf } from '../../../src/core/wire/monitoring/problem-rank.ts'
import { hasServices } from '../../../src/core/wire/monitoring/work-kinds.ts'

/**
 * The current user and the node that serves the dashboard. It is undefined until that node has
 * answered.
 */
export const who = signal<Whoami | undefined>()
/** Returns whether the user may perform actions on nodes and queues. */
export function mayOperate(): boolean {
  return who.value?.permissions.includes('operate') === true
}

/** Returns whether the user may see who changed what, and how the nodes are configured. */
export function mayReadChanges(): boolean {
  return who.value?.permissions.includes('read_changes') !== false
}

export const health = signal<FabricHealth | undefined>()
/** The ongoing problems, the most severe first. */
export const problems = signal<readonly Problem[]>([])
export const clusters = signal<readonly ClusterRow[]>([])
export const edges = signal<readonly ClusterEdge[]>([])
/**
 * The pages declared by the nodes' additional systems. It is undefined until the serving node has
 * sent the list.
 */
export const systems = signal<readonly SystemPage[] | undefined>()
/**
 * The current time in Unix seconds, according to the serving node's clock. It does not advance
 * while the dashboard is paused.
 */
export const now = signal(Date.now() / 1000)

const rows = new Map<string, Signal<NodeRow>>()
/**
 * Incremented when a node joins, leaves or changes its status. Lists and counts depend on this
 * signal, but a node's metrics do not.
 */
const membership = signal(0)

export const nodes: ReadonlySignal<readonly Signal<NodeRow>[]> = computed(() => {
  membership.value
  return [...rows.values()]
})

/** Whether the fabric has several services, so that a route needs the name of its own. */
export const namesServices = computed(() => hasServices(nodes.value.map((row) => row.peek())))

const names: ReadonlySignal<ReadonlyMap<string, readonly Signal<NodeRow>[]>> = computed(() =>
  Map.groupBy(nodes.value, (row) => row.peek().name),
)

/** Finds a node by its URL or its name. */
export function nodeOf(idOrName: string): Signal<NodeRow> | undefined {
  membership.value
  return rows.get(idOrName) ?? names.value.get(idOrName)?.[0]
}

export function nameOf(nodeId: string): string {
  membership.value
  return rows.get(nodeId)?.peek().name ?? nodeId
}

/**
 * Returns the identifier used in the URL of a node's page: its name, or its id if several nodes
 * share that name.
 */
export function addressOf(nodeId: string): string {
  const name = nameOf(nodeId)
  return names.value.get(name)?.length === 1 ? name : nodeId
}

/** Replaces the whole node list. Nodes that are not in the new list are removed. */
export function replaceNodes(columns: NodeColumns): void {
  const listed = new Set(columns.node_id)
  batch(() => {
    for (const id of rows.keys()) if (!listed.has(id)) rows.delete(id)
    updateNodes(rowsOf(columns))
    membership.value++
  })
}

export function updateNodes(changed: readonly NodeRow[]): void {
  batch(() => {
    for (const row of changed) {
      const known = rows.get(row.node_id)
      if (known === undefined) {
        rows.set(row.node_id, signal(row))
        membership.value++
        continue
      }
      const { name, status } = known.peek()
      known.value = row
      if (status !== row.status || name !== row.name) membership.value++
    }
  })
}

export function removeNodes(ids: readonly string[]): void {
  batch(() => {
    for (const id of ids) if (rows.delete(id)) membership.value++
  })
}

/** Updates the metrics of the listed nodes. */
export function updateNumbers(columns: Pick<NodeColumns, 'node_id'> & Partial<NodeColumns>): void {
  const members = Object.entries(columns).filter(([name]) => name !== 'node_id') as [
    keyof NodeRow,
    readonly unknown[],
  ][]
  batch(() => {
    columns.node_id.forEach((id, i) => {
      const known = rows.get(id)
      if (known === undefined) return
      known.value = {
        ...known.peek(),
        ...Object.fromEntries(members.map(([name, values]) => [name, values[i]])),
      }
    })
  })
}

/**
 * Converts columns to rows. It uses a plain loop for speed, because there may be thousands of
 * nodes.
 */
function rowsOf(columns: NodeColumns): NodeRow[] {
  const members = Object.entries(columns) as [string, readonly unknown[]][]
  return columns.node_id.map((_, i) => {
    const row: Record<string, unknown> = {}
    for (const [name, values] of members) row[name] = values[i]
    return row as unknown as NodeRow
  })
}

/** Applies the news that a problem has started, changed or ended. */
export function updateProblem(problem: Problem): void {
  const others = problems.peek().filter((one) => identityOf(one) !== identityOf(problem))
  problems.value = problem.until === null ? [...others, problem].sort(inOrder) : others
}

/**
 * The id of a problem ends with its start time, on which the nodes behind a load balancer may
 * disagree. The rest is the same on all of them.
 */
export function identityOf({ code, id }: Problem): string {
  return id.startsWith(`${code}-`) ? id.split('-', 2).join('-') : id
}

function inOrder(a: Problem, b: Problem): number {
  return rankOf(a) - rankOf(b) || a.since - b.since || (a.id < b.id ? -1 : 1)
}

/** Returns the problems that are about a resource, or that affect it as a consequence. */
export function problemsOf(kind: Subject['kind'], id: string): readonly Problem[] {
  return problems.value.filter(({ consequences, subjects }) =>
    [...subjects, ...consequences.flatMap((one) => one.subjects)].some(
      (one) => one.kind === kind && one.id === id,
    ),
  )
}

/** Returns the problems that are about, or that affect, work of a kind or with this name. */
export function problemsOfWork(kind: string, name?: string, service?: string): readonly Problem[] {
  return problems.value.filter((problem) =>
    [problem, ...problem.consequences].some(
      ({ work }) =>
        work?.kind === kind &&
        work.name === (name ?? work.name) &&
        work.service === (service ?? work.service),
    ),
  )
}

/**
 * The problems that are warnings or critical. Informational problems do not make anything
 * unhealthy.
 */
export const faults = computed(() => problems.value.filter(({ severity }) => severity !== 'info'))

/**
 * The faults that still need attention, because they are neither acknowledged nor silenced as
 * planned work.
 */
export const openFaults = computed(() =>
  faults.value.filter(
    ({ acknowledged, silenced }) => acknowledged === null && silenced === undefined,
  ),
)

/**
 * The worst severity for each resource that a fault is about or affects, keyed by the resource's
 * kind and id.
 */
const troubled = computed(() => {
  const found = new Map<string, ProblemSeverity>()
  for (const { consequences, severity, subjects } of faults.value) {
    for (const { id, kind } of [...subjects, ...consequences.flatMap((one) => one.subjects)]) {
      const key = `${kind} ${id}`
      if (found.get(key) !== 'critical') found.set(key, severity)
    }
  }
  return found
})

/** The worst severity for each affected queue, keyed by `CLUSTER/NAME`. */
export const troubledQueues = computed(
  () =>
    new Map(
      [...troubled.value].flatMap(([key, severity]) =>
        key.startsWith('queue ') ? [[key.slice('queue '.length), severity] as const] : [],
      ),
    ),
)

/**
 * Returns the status of a resource, downgraded if necessary so that it never looks better than the
 * problems that affect it.
 */
export function statusWith(
  kind: Subject['kind'],
  id: string,
  status: ManagedStatus,
): ManagedStatus {
  const severity = troubled.value.get(`${kind} ${id}`)
  if (severity === undefined) return status
  const least = severity === 'critical' ? 'critical' : 'degraded'
  return BADNESS[status] < BADNESS[least] ? least : status
}

/** Ranks the statuses by severity. Lists show the worst status first. */
export const BADNESS: Readonly<Record<ManagedStatus, number>> = {
  unavailable: 5,
  critical: 4,
  degraded: 3,
  detached: 2,
  drained: 1,
  healthy: 0,
}

/**
 * Returns whether a status needs no attention. This includes drained and detached nodes, because
 * those states are intentional.
 */
export function isWell(status: ManagedStatus): boolean {
  return BADNESS[status] < BADNESS.degraded
}

export const unwellNodes = computed(() => nodes.value.filter((row) => !isWell(row.peek().status)))
