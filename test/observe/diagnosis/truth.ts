/**
 * The correct diagnosis for each kind of fault, with one row per kind.
 *
 * `causes` lists the problem codes that identify the fault itself, and `consequences` lists the
 * codes of its effects. Each code specifies what the problem must be about: the nodes, clusters,
 * functions or queues that the fault affects (as defined in fault-kinds.ts), or anything. A problem
 * that is in neither list is false.
 */
import type { Problem } from '../../../src/core/wire/index.ts'

export interface Target {
  readonly nodes?: readonly string[]
  readonly clusters?: readonly string[]
  readonly functions?: readonly string[]
  /** The affected queues, each as `CLUSTER/NAME`. */
  readonly queues?: readonly string[]
}

/** `link` means that the problem must name all affected nodes, not only one of them. */
type About = keyof Target | 'link' | 'anything'
type Codes = Readonly<Record<string, About | readonly About[]>>

export interface Truth {
  /** The deadline, in virtual seconds, by which the cause must be listed first. */
  readonly withinSeconds: number
  readonly causes: Codes
  readonly consequences: Codes
}

const SOON = 15
/** Queue faults get a later deadline, because it is normal for a queue to be idle for a while. */
const LATER = 75

/** The consequences of failing calls, whatever the cause. */
const FAILED_CALLS = {
  alert_active: 'anything',
  function_timed_out: 'anything',
  work_lost: 'anything',
} as const

/** The consequences for a member of the coordination group whose storage fails. */
const FAILED_MEMBER = {
  coordination_member_stopped: 'nodes',
  coordination_member_away: 'nodes',
  coordination_no_leader: 'anything',
} as const

/** The storage operations of the node, and the sends that need them. */
const FAILED_STORAGE = { work_failing: ['nodes', 'queues'] } as const

const FAILED_QUEUE = {
  queue_unattended: 'queues',
  queue_unacknowledged: 'queues',
  queue_failing: 'queues',
  queue_filling: 'queues',
  queue_full: 'queues',
  queue_dead_letters: 'queues',
  work_failing: 'queues',
  work_slower: 'queues',
  work_waiting: 'queues',
  work_stuck: 'queues',
  work_stopped: 'queues',
} as const

/**
 * The consequences of losing a node. They concern the resources that only this node had, its
 * membership in the coordination group, and the links to it.
 */
const LOST_NODE = {
  ...FAILED_CALLS,
  ...FAILED_QUEUE,
  queue_held: 'queues',
  queue_set_aside: 'queues',
  queue_away: 'queues',
  queue_messages_lost: 'queues',
  service_away: 'nodes',
  function_gone: 'functions',
  function_unknown: 'functions',
  coordination_member_away: 'nodes',
  coordination_no_leader: 'anything',
  link_missing: 'nodes',
  link_flapping: 'nodes',
  seed_unreachable: 'nodes',
  monitoring_unreachable: 'nodes',
  cluster_unreachable: 'clusters',
  cluster_lost: 'clusters',
  cluster_slow: 'clusters',
  // The programs that were connected to the node stop too.
  work_stopped: 'anything',
  topic_unheard: 'anything',
} as const

export const TRUTH = {
  node_killed: {
    withinSeconds: SOON,
    causes: { peer_vanished: 'nodes' },
    consequences: LOST_NODE,
  },
  node_frozen: {
    withinSeconds: SOON,
    causes: { peer_vanished: 'nodes', event_loop_stalled: 'nodes' },
    consequences: LOST_NODE,
  },
  out_of_memory: {
    withinSeconds: SOON,
    causes: { memory_short: 'nodes', peer_vanished: 'nodes' },
    consequences: { ...LOST_NODE, event_loop_stalled: 'nodes', limit_near: 'nodes' },
  },
  cluster_cut_off: {
    withinSeconds: SOON,
    causes: { nodes_cut_off: 'nodes', cluster_lost: 'clusters' },
    // The isolated side also reports the remaining clusters as unreachable.
    consequences: { ...LOST_NODE, peer_vanished: 'nodes', cluster_unreachable: 'anything' },
  },
  cut_one_way: {
    withinSeconds: SOON,
    causes: { link_missing: 'link', link_flapping: 'link' },
    consequences: {
      ...FAILED_CALLS,
      ...FAILED_QUEUE,
      coordination_member_away: 'nodes',
      coordination_no_leader: 'anything',
    },
  },
  way_slow: {
    withinSeconds: SOON,
    causes: { cluster_slow: 'clusters' },
    // Dials over the slow link time out.
    consequences: {
      ...FAILED_CALLS,
      ...FAILED_QUEUE,
      link_flapping: 'nodes',
      link_missing: 'nodes',
    },
  },
  function_throws: {
    withinSeconds: SOON,
    causes: { function_failing: 'functions', alert_active: 'functions' },
    consequences: { alert_active: 'anything', work_failing: 'functions' },
  },
  function_blocks: {
    // The deadline is longer, because the function must first be called and then finish blocking.
    withinSeconds: 20,
    causes: { event_loop_stalled: 'nodes' },
    consequences: { ...FAILED_CALLS, ...FAILED_QUEUE, link_flapping: 'nodes' },
  },
  function_hangs: {
    withinSeconds: SOON,
    causes: { function_timed_out: 'functions', alert_active: 'functions' },
    consequences: {
      alert_active: 'anything',
      work_failing: 'functions',
      work_lost: 'functions',
      work_slower: 'functions',
      work_stopped: 'functions',
    },
  },
  consumer_throws: {
    withinSeconds: LATER,
    causes: { queue_failing: 'queues' },
    consequences: { ...FAILED_QUEUE, alert_active: 'anything' },
  },
  consumer_hangs: {
    withinSeconds: LATER,
    causes: { queue_unacknowledged: 'queues' },
    consequences: FAILED_QUEUE,
  },
  consumer_gone: {
    withinSeconds: LATER,
    causes: { queue_unattended: 'queues' },
    consequences: FAILED_QUEUE,
  },
  consumer_missing: {
    withinSeconds: LATER,
    causes: { queue_unattended: 'queues' },
    consequences: FAILED_QUEUE,
  },
  queue_made_twice: {
    withinSeconds: LATER,
    causes: { queue_divided: 'queues' },
    consequences: FAILED_QUEUE,
  },
  storage_fails: {
    withinSeconds: SOON,
    causes: { storage_damaged: 'nodes' },
    consequences: { ...FAILED_CALLS, ...FAILED_QUEUE, ...FAILED_MEMBER, ...FAILED_STORAGE },
  },
  disk_full: {
    withinSeconds: SOON,
    causes: { storage_full: 'nodes' },
    consequences: {
      limit_near: 'nodes',
      ...FAILED_CALLS,
      ...FAILED_QUEUE,
      ...FAILED_MEMBER,
      ...FAILED_STORAGE,
    },
  },
  clock_off: {
    withinSeconds: SOON,
    causes: { clock_skewed: 'nodes' },
    consequences: {},
  },
  version_missing: {
    withinSeconds: SOON,
    causes: { version_unsatisfied: 'functions' },
    consequences: { alert_active: 'anything', work_lost: 'functions' },
  },
  token_wrong: {
    withinSeconds: 25,
    causes: { peer_refused: 'nodes' },
    consequences: LOST_NODE,
  },
  certificate_ending: {
    withinSeconds: SOON,
    causes: { certificate_expiring: 'nodes' },
    consequences: {},
  },
  name_shared: {
    withinSeconds: SOON,
    causes: { name_shared: 'nodes' },
    consequences: {},
  },
  group_without_majority: {
    withinSeconds: SOON,
    causes: { coordination_no_leader: 'anything' },
    consequences: LOST_NODE,
  },
  rolling_upgrade: { withinSeconds: 0, causes: {}, consequences: {} },
  nothing: { withinSeconds: 0, causes: {}, consequences: {} },
} as const satisfies Record<string, Truth>

export type Kind = keyof typeof TRUTH
export const KINDS = Object.keys(TRUTH) as readonly Kind[]

export type Said = Pick<Problem, 'code' | 'subjects'> & Partial<Pick<Problem, 'nodes'>>

/**
 * Returns whether a problem has one of the given codes and is about something that the fault
 * affects.
 */
export function isAmong(
  codes: Codes,
  target: Target,
  { code, nodes = [], subjects }: Said,
): boolean {
  const about = codes[code]
  if (about === undefined) return false
  return [about].flat().some((what) => {
    if (what === 'anything') return true
    if (what === 'link')
      return target.nodes?.every((id) => subjects.some((subject) => subject.id === id)) === true
    const ids = target[what] ?? []
    const kind = what.slice(0, -1)
    return (
      subjects.some((subject) => subject.kind === kind && ids.includes(subject.id)) ||
      (what === 'nodes' && nodes.some((id) => ids.includes(id)))
    )
  })
}
