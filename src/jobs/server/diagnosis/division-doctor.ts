/** The doctor's rules for names that several queues share unintentionally. */
import {
  commands,
  duration,
  type Examination,
  type FactsOf,
  factsOf,
  faults,
  rule,
  subjects,
  UNSERVED_CASES,
} from '../../../core/telemetry/index.ts'

/**
 * How long a queue must be divided before it is reported. Queues that find each other normally
 * merge within seconds.
 */
const DIVIDED_SECONDS = 30
/**
 * How long a queue must be on hold before it is reported. A node that restarts immediately is not a
 * fault.
 */
const HELD_SECONDS = 5

const { flag, listOf, number, optional, record, text, time } = factsOf

/** Several queues with one name, at least one of which is meant for the whole cluster. */
const dividedQueue = record({
  name: text,
  /** The nodes that each have such a queue, including the reporting node. */
  nodes: listOf(text),
  /**
   * The subset of `nodes` that are Python nodes, whose queues cannot be merged.
   */
  foreign: listOf(text),
  /** The time since a node noticed the division. */
  seconds: number,
})
/** A queue that was deleted while its node was unreachable. */
const returnedQueue = record({ name: text, waiting: number, deleted_at: time })
/**
 * A queue that delivers nothing because `owner`, the node of an older queue with its name, does not
 * answer.
 */
const heldQueue = record({ name: text, owner: text, waiting: number, seconds: number })
/** A queue that has lost its name to the queue of the node `owner`, and waits for an operator. */
const setAsideQueue = record({
  name: text,
  owner: text,
  waiting: number,
  has_open_jobs: flag,
  /** Set if the node's disk is a stale clone of the owner's. */
  is_clone: optional(flag),
})

export const divisionFacts = {
  set_aside_queues: optional(listOf(setAsideQueue)),
  held_queues: optional(listOf(heldQueue)),
  divided_queues: optional(listOf(dividedQueue)),
  returned_queues: optional(listOf(returnedQueue)),
}
export type DividedQueue = FactsOf<typeof dividedQueue>
export type ReturnedQueue = FactsOf<typeof returnedQueue>
export type SetAsideQueue = FactsOf<typeof setAsideQueue>
export type HeldQueue = FactsOf<typeof heldQueue>

export interface DivisionFacts {
  readonly set_aside_queues?: readonly SetAsideQueue[]
  readonly held_queues?: readonly HeldQueue[]
  readonly divided_queues?: readonly DividedQueue[]
  readonly returned_queues?: readonly ReturnedQueue[]
}

/** A reported fact, with the node and cluster that report it. */
type At<Fact> = Fact & { readonly node: string; readonly cluster: string }

function reported<Fact>(
  { nodes }: Examination<DivisionFacts>,
  of: (facts: DivisionFacts) => readonly Fact[] | undefined,
): At<Fact>[] {
  return nodes.flatMap((by) =>
    (of(by) ?? []).map((fact) => ({ ...fact, node: by.node_id, cluster: by.cluster_id })),
  )
}

const about = {
  subject: ({ name }: At<{ readonly name: string }>) => name,
  place: ({ cluster }: At<object>) => cluster,
  severity: 'warning',
} as const

export function adviceForClone(name: string, node: string): string {
  return `First check which machine was started from a snapshot. Keep the copy's work with ${commands.queueMerge(name, node)}, which can repeat the messages of the snapshot. Only if this node is the clone, and has accepted no work of its own, delete the copy with ${commands.queueDiscard(name, node)}`
}

export const divisionRules = [
  rule({
    ...about,
    code: 'queue_divided',
    find: (exam: Examination<DivisionFacts>) => {
      const divided = reported(exam, ({ divided_queues: queues }) => queues)
        .filter(({ seconds }) => seconds >= DIVIDED_SECONDS)
        .map((one) => ({ ...one, nodes: [...one.nodes].sort() }))
      // Several nodes may report the same fault, so keep one report for each queue.
      const byName = Map.groupBy(divided, ({ cluster, name }) => JSON.stringify([cluster, name]))
      return [...byName.values()].flatMap((same) => same.slice(0, 1))
    },
    node: ({ foreign, nodes }) => nodes.find((id) => !foreign.includes(id)) ?? '',
    subjects: ({ cluster, name, nodes }) => [
      subjects.queue(cluster, name),
      ...nodes.map((id) => subjects.node(id)),
    ],
    summary: ({ name, nodes }) =>
      `${nodes.length} nodes have a queue '${name}' each, so a consumer gets the messages of only one of them.`,
    evidence: ({ nodes, seconds }) => [
      `${nodes.join(', ')}: each has announced one for ${duration(seconds)}`,
    ],
    remedy: ({ foreign }) =>
      foreign.length === 0
        ? 'Merge them into one queue, which keeps all messages.'
        : `Merge them into one queue, which keeps all messages. The queues of Python nodes cannot be merged, so first consume the messages on ${foreign.join(', ')}, and delete the queue there.`,
    causes: ({ cluster, name }) => [faults.queueDivided(cluster, name)],
    explainsCases: UNSERVED_CASES,
    command: ({ foreign, name, nodes }) =>
      commands.queueMerge(name, nodes.find((id) => !foreign.includes(id)) ?? ''),
  }),
  rule({
    ...about,
    code: 'queue_held',
    find: (exam: Examination<DivisionFacts>) =>
      reported(exam, ({ held_queues: queues }) => queues).filter(
        ({ seconds }) => seconds >= HELD_SECONDS,
      ),
    subjects: ({ cluster, name, node, owner }) => [
      subjects.queue(cluster, name),
      subjects.node(node),
      subjects.node(owner),
    ],
    summary: ({ name, node, owner }) =>
      `Queue '${name}' of node ${node} delivers nothing: ${owner} has an older one of that name, and does not answer.`,
    evidence: ({ node, owner, seconds, waiting }) => [
      `${node}: ${waiting} messages wait in it, and ${owner} has been silent for ${duration(seconds)}`,
    ],
    remedy: ({ owner }) =>
      `Start ${owner} again, or let the queue deliver without it. After two minutes it does so by itself.`,
    command: ({ name, node }) => commands.queueForce(name, node),
    effects: ({ owner }) => [faults.nodeUnavailable(owner)],
  }),
  rule({
    ...about,
    code: 'queue_returned',
    find: (exam: Examination<DivisionFacts>) =>
      reported(exam, ({ returned_queues: queues }) => queues),
    subjects: ({ cluster, name, node }) => [subjects.queue(cluster, name), subjects.node(node)],
    summary: ({ name, node }) =>
      `Queue '${name}' was deleted while node ${node} was unreachable, and still exists on that node.`,
    evidence: ({ deleted_at, node, waiting }) => [
      `${node}: ${waiting} messages wait in it; it was deleted at ${new Date(deleted_at * 1000).toISOString().slice(0, 16)}Z`,
    ],
    remedy: 'Delete it at that node, too, or keep its messages with mpreg queue merge.',
    command: ({ name, node }) => commands.queueInfo(name, node),
  }),
  rule({
    ...about,
    code: 'queue_set_aside',
    find: (exam: Examination<DivisionFacts>) =>
      reported(exam, ({ set_aside_queues: queues }) => queues),
    subjects: ({ cluster, name, node }) => [subjects.queue(cluster, name), subjects.node(node)],
    summary: ({ is_clone, name, node, owner }) =>
      `Node ${node} has set aside its copy of queue '${name}', because ${is_clone ? `its disk seems to be a stale clone of the disk of ${owner}` : `${owner} owns that name`}. The copy takes and delivers nothing.`,
    evidence: ({ has_open_jobs, node, waiting }) => [
      `${node}: ${waiting} messages wait in the copy, and it has ${has_open_jobs ? '' : 'no '}unfinished jobs`,
    ],
    remedy: ({ is_clone, name, node }) =>
      is_clone
        ? `${adviceForClone(name, node)}.`
        : `Merge the copy into the queue. If you have already sent its work again, delete it with ${commands.queueDiscard(name, node)}. If the owner is lost for good, run ${commands.queueForce(name, node)}.`,
    command: ({ is_clone, name, node }) =>
      is_clone ? commands.queueInfo(name, node) : commands.queueMerge(name, node),
  }),
]
