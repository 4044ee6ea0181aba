/**
 * What this page knows of the fabric. Each node is a signal of its own: a number that changes
 * touches the places that show it and nothing else. live.ts fills it; everything else reads.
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
  SystemPage,
  Whoami,
} from '../../../src/wire/monitoring/management.ts'
import type { NodeColumns } from '../../../src/wire/monitoring/management-answers.ts'

/** Who asks, and which node answers; undefined until it has. */
export const who = signal<Whoami | undefined>()
/** Whether the viewer may act on nodes and queues. */
export function mayOperate(): boolean {
  return who.value?.permissions.includes('operate') === true
}

/** Who changed what, and how the nodes are configured. */
export function mayReadChanges(): boolean {
  return who.value?.permissions.includes('read_changes') !== false
}

export const health = signal<FabricHealth | undefined>()
/** Those that last, the worst first. */
export const problems = signal<readonly Problem[]>([])
export const clusters = signal<readonly ClusterRow[]>([])
export const edges = signal<readonly ClusterEdge[]>([])
/** What further systems of the nodes show; undefined until the node asked has said so. */
export const systems = signal<readonly SystemPage[] | undefined>()
/**
 * Unix seconds by the clock of the node that is asked. It stands still while the page is paused.
 */
export const now = signal(Date.now() / 1000)

const rows = new Map<string, Signal<NodeRow>>()
/**
 * Rises when nodes come, go or change their status: lists and counts depend on it, numbers do not.
 */
const membership = signal(0)

export const nodes: ReadonlySignal<readonly Signal<NodeRow>[]> = computed(() => {
  membership.value
  return [...rows.values()]
})

const names: ReadonlySignal<ReadonlyMap<string, readonly Signal<NodeRow>[]>> = computed(() =>
  Map.groupBy(nodes.value, (row) => row.peek().name),
)

/** By its URL or its name. */
export function nodeOf(idOrName: string): Signal<NodeRow> | undefined {
  membership.value
  return rows.get(idOrName) ?? names.value.get(idOrName)?.[0]
}

export function nameOf(nodeId: string): string {
  membership.value
  return rows.get(nodeId)?.peek().name ?? nodeId
}

/** What its page is found by: its name, unless several nodes have that. */
export function addressOf(nodeId: string): string {
  const name = nameOf(nodeId)
  return names.value.get(name)?.length === 1 ? name : nodeId
}

/** Takes the whole list: nodes that it does not have are gone. */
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

/** Vitals of some nodes. */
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

/** Loops: there may be thousands. */
function rowsOf(columns: NodeColumns): NodeRow[] {
  const members = Object.entries(columns) as [string, readonly unknown[]][]
  return columns.node_id.map((_, i) => {
    const row: Record<string, unknown> = {}
    for (const [name, values] of members) row[name] = values[i]
    return row as unknown as NodeRow
  })
}

const SEVERITIES: readonly ProblemSeverity[] = ['critical', 'warning', 'info']

/** A problem began, changed or ended. */
export function updateProblem(problem: Problem): void {
  const others = problems.peek().filter(({ id }) => id !== problem.id)
  problems.value = problem.until === null ? [...others, problem].sort(inOrder) : others
}

function inOrder(a: Problem, b: Problem): number {
  return (
    SEVERITIES.indexOf(a.severity) - SEVERITIES.indexOf(b.severity) ||
    a.since - b.since ||
    (a.id < b.id ? -1 : 1)
  )
}

/** What is wrong with a thing, and what brings trouble to it. */
export function problemsOf(kind: Subject['kind'], id: string): readonly Problem[] {
  return problems.value.filter(({ consequences, subjects }) =>
    [...subjects, ...consequences.flatMap((one) => one.subjects)].some(
      (one) => one.kind === kind && one.id === id,
    ),
  )
}

/** Faults: what is only for information makes nothing unhealthy. */
export const faults = computed(() => problems.value.filter(({ severity }) => severity !== 'info'))

/**
 * Faults that are no planned work, and that nobody has taken notice of: what still waits for
 * somebody.
 */
export const openFaults = computed(() =>
  faults.value.filter(
    ({ acknowledged, silenced }) => acknowledged === null && silenced === undefined,
  ),
)

/** What a fault is about, or brings about, and how bad that is: by kind and id. */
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

/** Of queues: `CLUSTER/NAME`. */
export const troubledQueues = computed(
  () =>
    new Map(
      [...troubled.value].flatMap(([key, severity]) =>
        key.startsWith('queue ') ? [[key.slice('queue '.length), severity] as const] : [],
      ),
    ),
)

/** Nothing is marked as better than the problems that are about it. */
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

/** How bad a status is; lists show the worst first. */
export const BADNESS: Readonly<Record<ManagedStatus, number>> = {
  unavailable: 5,
  critical: 4,
  degraded: 3,
  detached: 2,
  drained: 1,
  healthy: 0,
}

/** Drained and detached nodes are so on purpose. */
export function isWell(status: ManagedStatus): boolean {
  return BADNESS[status] < BADNESS.degraded
}

export const unwellNodes = computed(() => nodes.value.filter((row) => !isWell(row.peek().status)))
