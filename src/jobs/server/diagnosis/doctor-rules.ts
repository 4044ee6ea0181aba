/**
 * The doctor's rules for problems within a queue. faults.ts detects the faults, and the rules here
 * describe them.
 */
import { counted } from '../../../core/base/index.ts'
import {
  asSentence,
  type Cases,
  casesPerSecond,
  commands,
  duration,
  endingOf,
  type Fault,
  failedStepIn,
  faults,
  partialRule,
  remedyForError,
  shellCommand,
  subjects,
  UNKNOWN_ERROR,
  UNSERVED_CASES,
} from '../../../core/telemetry/index.ts'
import { PASSIVE_NODE_ID, programIn, workflowOfQueue } from '../../../core/wire/index.ts'
import type { Failing, QueueFacts } from '../front/counts/fact-types.ts'
import { retirementAdvice } from './event-doctor.ts'
import {
  consumerName,
  faultsOf,
  hasFailedRuns,
  isUnattended,
  type QueueFault,
  recentDeathsOf,
} from './faults.ts'

export interface QueueListFacts {
  /** Absent if the node has no queues. */
  readonly queues?: readonly QueueFacts[]
}

interface QueueReporter extends QueueListFacts {
  readonly node_id: string
  readonly cluster_id: string
  readonly wall_clock: number
}

interface QueueExamination {
  readonly nodes: readonly QueueReporter[]
  isRecent(by: Pick<QueueReporter, 'wall_clock'>, at: number): boolean
}

/** A queue with a fault. A queue that several nodes share is a single case. */
interface Case {
  readonly cluster: string
  readonly node: string
  readonly nodes: readonly string[]
  readonly queue: QueueFacts
  /** The current time on the first node, in Unix seconds. */
  readonly now: number
  readonly fault: QueueFault
  /**
   * Whether this fault is the root cause, and not the result of another known fault of the queue.
   */
  readonly isCause: boolean
}

function casesOf(code: QueueFault['code']) {
  return (exam: QueueExamination): Case[] =>
    queuesIn(exam).flatMap(({ cluster, nodes, now, queue }) => {
      const faults = faultsOf(queue)
      const [node = ''] = nodes
      return faults
        .filter((fault) => fault.code === code)
        .map((fault) => ({ cluster, node, nodes, now, queue, fault, isCause: fault === faults[0] }))
    })
}

function queuesIn(exam: QueueExamination): Pick<Case, 'cluster' | 'nodes' | 'now' | 'queue'>[] {
  const seen = exam.nodes.flatMap((by) =>
    (by.queues ?? []).map((queue) => ({
      node: by.node_id,
      cluster: by.cluster_id,
      now: by.wall_clock,
      queue: {
        ...queue,
        deaths: queue.deaths?.filter(({ last_at }) => exam.isRecent(by, last_at)) ?? [],
      } satisfies QueueFacts,
    })),
  )
  const byQueue = Map.groupBy(
    seen,
    ({ node, queue }) => queue.shared_id ?? JSON.stringify([node, queue.name]),
  )
  return [...byQueue.values()].map((same) => ({
    cluster: same[0]?.cluster ?? '',
    now: same[0]?.now ?? 0,
    nodes: same.map(({ node }) => node).sort(),
    queue: same.map(({ queue }): QueueFacts => queue).reduce(joined),
  }))
}

/**
 * Combines two nodes' views of one shared queue. Each node counts the messages of all nodes, but
 * only its own consumers.
 */
function joined(one: QueueFacts, other: QueueFacts): QueueFacts {
  const { blocked, failing, unattended_seconds: unattended } = one
  const { unattended_seconds: elsewhere } = other
  return {
    ...one,
    waiting: Math.max(one.waiting, other.waiting),
    in_flight: Math.max(one.in_flight, other.in_flight),
    dead_letters: Math.max(one.dead_letters, other.dead_letters),
    dead_letters_dropped: (one.dead_letters_dropped ?? 0) + (other.dead_letters_dropped ?? 0),
    consumers: one.consumers + other.consumers,
    idle_seconds: Math.min(one.idle_seconds, other.idle_seconds),
    refused: one.refused + other.refused,
    lost_consumers: [...(one.lost_consumers ?? []), ...(other.lost_consumers ?? [])],
    deaths: [...(one.deaths ?? []), ...(other.deaths ?? [])],
    // These faults count only if both nodes see them. Otherwise the consumers of one node are still
    // making progress.
    unattended_seconds:
      unattended === undefined || elsewhere === undefined
        ? undefined
        : Math.min(unattended, elsewhere),
    grace_seconds: Math.max(one.grace_seconds ?? 0, other.grace_seconds ?? 0) || undefined,
    blocked: other.blocked && blocked,
    failing: other.failing && failing,
  }
}

function consumersOf({ cluster, queue }: Case): Fault[] {
  return [faults.consumersFailing(cluster, queue.name)]
}

/** Dead letters also explain a node's error rate, which includes them. */
function causesOfDeaths({ cluster, queue }: Case): Fault[] {
  return [faults.consumersFailing(cluster, queue.name), faults.deadLettersIn(cluster, queue.name)]
}

/** Says what more than half of the recent dead letters have in common. */
function casesOfDeaths({ queue }: Case): Cases {
  const deaths = deathsByError(queue)
  const sum = (some: typeof deaths) => some.reduce((all, [, count]) => all + count, 0)
  const ofMost = <T>(read: (error: string) => T) =>
    [...Map.groupBy(deaths, ([error]) => read(error))].find(
      ([, alike]) => 2 * sum(alike) > sum(deaths),
    )?.[0]
  // The finding about a queue without a consumer reports its dead letters too.
  return {
    ending: isUnattended(queue) ? undefined : ofMost(endingOf),
    step: ofMost(failedStepIn),
    error: deaths[0]?.[0],
    total: recentDeathsOf(queue),
  }
}

function casesOfFailures({ queue }: Case): Cases {
  const { errors, messages, seconds } = queue.failing as Failing
  return { error: errors[0]?.error, perSecond: casesPerSecond(messages, seconds) }
}

/** What all findings about a queue have in common. */
const about = {
  node: ({ node }: Case) => node,
  subject: ({ queue }: Case) => queue.name,
  subjects: ({ cluster, nodes, queue }: Case) => [
    { ...subjects.queue(cluster, queue.name), text: workflowOfQueue(queue.name) ?? queue.name },
    ...nodes.map((id) => subjects.node(id)),
  ],
  // Queues of other clusters may have the same name.
  place: ({ cluster }: Case) => cluster,
  severity: ({ fault }: Case) => fault.severity,
  since: ({ fault: { seconds }, now }: Case) => (seconds === undefined ? undefined : now - seconds),
  causes: consumersOf,
  explainsCases: UNSERVED_CASES,
  effects: ({ cluster, isCause, nodes, queue }: Case) =>
    // A root cause may itself be due to a node that cannot read or store messages, and so delivers
    // none.
    isCause ? nodes.map(faults.deliveriesStopped) : [faults.consumersFailing(cluster, queue.name)],
  command: ({ node, queue }: Case) => commands.queueInfo(queue.name, node),
} as const

/** A backlog is no fault of the consumers, but it explains waiting and refused messages. */
const aboutBacklog = {
  ...about,
  cases: { ending: 'slow' },
  causes: (one: Case) => [
    ...(one.isCause ? consumersOf(one) : []),
    faults.backlog(one.cluster, one.queue.name),
  ],
  effects: (one: Case) => [
    ...about.effects(one),
    faults.mostlyRetrying(one.cluster, one.queue.name),
  ],
} as const

function failedMessages({ queue }: Case) {
  return { kind: 'message', name: queue.name, symptom: 'failed' } as const
}

/** A detector may have traced the fault to a release, or to something that the handler calls. */
function orInHandler(state: 'slow' | 'failing'): (one: Case) => Fault[] {
  return (one) => [...about.effects(one), faults.handlerTraced(state, one.cluster, one.queue.name)]
}

/**
 * A queue becomes unattended when its consumers were last heard from. They count as missing this
 * much later.
 */
const MISSED_SECONDS = 1

const RESUME = 'It is paused: mpreg queue resume lets it deliver again.'

export const queueRules = [
  partialRule({
    ...about,
    code: 'queue_unattended',
    find: casesOf('queue_unattended'),
    summary: ({ fault, nodes, queue }) => {
      const { dead_letters: dead, lost_consumers: [last] = [], name, waiting } = queue
      const where = `Queue '${name}' of ${whereOf(nodes)}`
      const wait = waitText(waiting)
      const workflow = workflowOfQueue(name)
      if (workflow !== undefined)
        return `Workflow '${workflow}' has had no worker for ${duration(fault.seconds ?? 0)}: ${waiting === 1 ? '1 run waits' : `${waiting} runs wait`}.`
      if (fault.severity === 'critical' && last !== undefined)
        return `${where} has lost its last consumer, ${consumerName(last)}: ${wait}.`
      // On a shared queue, a node does not see the deliveries of other nodes.
      const idle = duration(
        queue.shared_id === undefined ? queue.idle_seconds : (fault.seconds ?? 0),
      )
      return dead > 0
        ? `${where} has no consumer: ${wait}, ${dead} are dead.`
        : `${where} has no consumer: ${wait}, and none has been received for ${idle}.`
    },
    evidence: ({ nodes, queue }) => [
      countsLine(nodes, queue),
      // Remove duplicates, because several consumers in one application have the same name here.
      ...new Set(
        (queue.lost_consumers ?? []).map(
          ({ consumer, node: at }) =>
            `${nodes[0]}: consumer ${consumerName({ consumer })} at ${at} used to take them`,
        ),
      ),
    ],
    remedy: ({ queue: { dead_letters: dead, has_triggers: hasTriggers, name } }) => {
      const workflow = workflowOfQueue(name)
      const repair = dead > 0 ? `, and then ${repairText(name, ' with')}` : ''
      const who = workflow
        ? `a worker whose code defines workflow '${workflow}'`
        : `the consumer of '${name}'`
      if (hasTriggers) return `Start ${who}${repair}. ${retirementAdvice(name)}`
      return `Start ${who}${repair}. Delete the queue if it is no longer needed. If it is consumed in batches, set its option consumer_interval_seconds.`
    },
    command: whyMessagesDied,
    effects: (one) => [
      // The consumers may be taking messages from another queue with the same name.
      faults.queueDivided(one.cluster, one.queue.name),
      ...(one.queue.lost_consumers ?? [])
        .filter(({ node: at }) => !one.nodes.includes(at))
        // The consumers' node may be down, cut off or frozen. After a freeze, its consumers ask
        // again within seconds.
        .flatMap(({ node: at }) => [
          faults.nodeUnavailable(at),
          faults.loopStalled(at),
          ...one.nodes.map((id) => faults.linkBroken(id, at)),
        ]),
      ...about.effects(one),
    ],
    seenAt: ({ now, queue: { unattended_seconds: seconds } }) =>
      seconds === undefined ? undefined : [now - seconds + MISSED_SECONDS],
  }),
  partialRule({
    ...about,
    code: 'queue_unacknowledged',
    find: casesOf('queue_unacknowledged'),
    stuck: ({ queue: { name } }) => ({ kind: 'message', name }),
    effects: orInHandler('slow'),
    summary: ({ fault, nodes, queue }) => {
      const { blocked, name, waiting } = queue
      const [first] = blocked?.consumers ?? []
      const seconds = duration(fault.seconds ?? 0)
      const workflow = workflowOfQueue(name)
      if (workflow !== undefined)
        return `The workers of workflow '${workflow}' have finished none of their runs for ${seconds}, and ${waiting} more ${waiting === 1 ? 'waits' : 'wait'}.`
      if (blocked === undefined || first === undefined)
        return `Consumers of queue '${name}' of ${whereOf(nodes)} have acknowledged nothing for ${seconds}, and ${waitText(waiting)}.`
      const held = messagesText(blocked.consumers.reduce((sum, one) => sum + one.in_flight, 0))
      const [who, has] =
        blocked.consumers.length === 1
          ? [`Consumer ${consumerName(first)}`, 'has']
          : [`${blocked.consumers.length} consumers`, 'have']
      return `${who} of queue '${name}' ${has} held ${held} for ${seconds} and acknowledged none; ${waiting} ${waiting === 1 ? 'waits' : 'wait'}.`
    },
    evidence: ({ nodes, queue }) => [
      countsLine(nodes, queue),
      // These lines have neither the reporter nor an age, so that those of all replicas merge.
      ...(queue.blocked?.consumers ?? []).map(
        (one) =>
          `${one.node}: its consumer ${consumerName(one)} holds ${counted(one.in_flight, unitOf(queue.name))}`,
      ),
    ],
    remedy: ({ queue: { blocked, name } }) => {
      const [first] = blocked?.consumers ?? []
      const known = first && programIn(first.consumer)
      const whose = known ? `'${known.program}' on ${known.host}` : `the consumers of '${name}'`
      return `Find out from the log of ${whose} what it waits for, such as a database or a lock, and restart it. If its work really takes this long, let it report progress.`
    },
  }),
  partialRule({
    ...about,
    code: 'queue_failing',
    badCases: failedMessages,
    find: casesOf('queue_failing'),
    effects: orInHandler('failing'),
    causes: causesOfDeaths,
    cases: casesOfFailures,
    // Nearly all messages fail, so these are also the ones that are slow or wait.
    explainsCases: undefined,
    summary: ({ queue: { failing, name } }) => failingText(name, failing as Failing),
    evidence: ({ nodes, queue }) => [
      countsLine(nodes, queue),
      ...(queue.failing?.errors ?? []).map(
        ({ count, error }) =>
          `${nodes[0]}: ${counted(count, unitOf(queue.name))} failed with: ${error}`,
      ),
    ],
    remedy: ({ cluster, queue }) =>
      `${fixText(queue.failing?.errors[0]?.error)}${failedJobsText(cluster, queue)}${queue.dead_letters > 0 ? ` Then ${repairText(queue.name, ':')}` : ''}`,
    command: whyMessagesDied,
  }),
  partialRule({
    ...aboutBacklog,
    code: 'queue_full',
    find: casesOf('queue_full'),
    summary: ({ nodes, queue }) =>
      `Queue '${queue.name}' of ${whereOf(nodes)} is ${queue.paused === true ? 'paused and ' : ''}full, and rejects ${unitOf(queue.name)}s.`,
    evidence: ({ nodes, queue }) => [countsLine(nodes, queue)],
    remedy: ({ queue }) => {
      if (queue.paused === true) return RESUME
      if (isUnattended(queue) && queue.has_triggers)
        return `Start a worker for this workflow. ${retirementAdvice(queue.name)}`
      return isUnattended(queue)
        ? `Start the consumer of '${queue.name}'. Delete the queue if it is no longer needed.`
        : moreConsumers(queue)
    },
  }),
  partialRule({
    ...aboutBacklog,
    code: 'queue_filling',
    find: casesOf('queue_filling'),
    summary: ({ nodes, queue }) =>
      `Queue '${queue.name}' of ${whereOf(nodes)} will be full in ${duration(queue.full_in_seconds ?? 0)} at its current rate of growth.`,
    evidence: ({ nodes, queue }) => [
      `${nodes.join(', ')}: ${queue.waiting} of at most ${queue.waiting_max} ${unitOf(queue.name)}s wait, and they arrive faster than they are consumed`,
    ],
    remedy: ({ queue }) => (queue.paused === true ? RESUME : moreConsumers(queue)),
  }),
  partialRule({
    ...about,
    code: 'queue_dead_letters',
    badCases: failedMessages,
    find: casesOf('queue_dead_letters'),
    effects: orInHandler('failing'),
    causes: causesOfDeaths,
    cases: casesOfDeaths,
    // A few dead letters do not explain why the other messages are slow or wait.
    explainsCases: ({ queue }) => ({
      endings: ['error', 'timeout', 'unavailable'] as const,
      perSecond: casesPerSecond(recentDeathsOf(queue)),
    }),
    summary: ({ queue }) => {
      const [first] = deathsByError(queue)
      const workflow = workflowOfQueue(queue.name)
      if (workflow !== undefined)
        return `${counted(queue.dead_letters || (first?.[1] ?? 0), 'run')} of workflow '${workflow}' failed. ${deathsText(queue)}`
      return `Messages of queue '${queue.name}' are failing, and it has ${counted(queue.dead_letters || (first?.[1] ?? 0), 'dead letter')}. ${deathsText(queue)}`
    },
    evidence: ({ nodes, queue }) => [
      countsLine(nodes, queue),
      ...deathsByError(queue).map(
        ([error, count]) =>
          `${isStored(nodes) ? 'database' : nodes[0]}: ${counted(count, unitOf(queue.name))} failed recently with: ${error}`,
      ),
    ],
    remedy: ({ cluster, queue }) =>
      DEATH_REMEDIES[deathsByError(queue)[0]?.[0] ?? ''] ??
      `${fixText(deathsByError(queue)[0]?.[0])}${failedJobsText(cluster, queue)} Then ${repairText(queue.name, ':')}`,
    command: ({ node, queue }) => commands.queueDeadLetters(queue.name, node),
  }),
  partialRule({
    code: 'runs_failed',
    find: (exam: QueueExamination) =>
      queuesIn(exam)
        .filter(({ queue }) => hasFailedRuns(queue) && faultsOf(queue).length === 0)
        .map((one) => ({
          ...one,
          node: one.nodes[0] ?? '',
          workflow: workflowOfQueue(one.queue.name) ?? '',
        })),
    severity: 'info',
    subject: ({ queue }) => queue.name,
    place: ({ cluster }) => cluster,
    subjects: ({ cluster, queue, workflow }) => [
      { ...subjects.queue(cluster, queue.name), text: workflow },
    ],
    summary: ({ queue, workflow }) =>
      `${queue.dead_letters} runs of workflow '${workflow}' have failed, and have not been retried.`,
    evidence: ({ nodes, queue }) => [countsLine(nodes, queue)],
    remedy: ({ queue }) =>
      `If they are no longer needed, remove them with mpreg act queue delete-dead-letters. Otherwise fix their error, ${repairText(queue.name, ':')}`,
    command: ({ cluster, queue }) => commands.jobList(`${cluster}/${queue.name}`, 'failed'),
    cases: { ending: 'error' },
    // Another node or a detector may see that the failures go on.
    effects: ({ cluster, queue, workflow }) => [
      faults.consumersFailing(cluster, queue.name),
      faults.failing({ kind: 'run', name: workflow }),
    ],
  }),
]

function fixText(error: string | undefined): string {
  return remedyForError(error) ?? UNKNOWN_ERROR
}

function unitOf(queue: string): string {
  return workflowOfQueue(queue) === undefined ? 'message' : 'run'
}

/** A retry of a run is refused, with the reason, if the run has undone its steps. */
function repairText(queue: string, beforeCommand: string): string {
  const workflow = workflowOfQueue(queue)
  return workflow === undefined
    ? `redrive the dead letters${beforeCommand} ${commands.queueRedrive(queue)}`
    : `start a new run for each failed one that has cleaned up, and retry the others${beforeCommand} ${shellCommand('mpreg workflow retry', workflow, ['ID'])}`
}

function failedJobsText(cluster: string, { has_jobs: hasJobs, name }: QueueFacts): string {
  const command = commands.jobList(`${cluster}/${name}`, 'failed')
  const what = workflowOfQueue(name) === undefined ? 'jobs' : 'runs'
  return hasJobs === true ? ` Run ${command} to see which ${what} have failed.` : ''
}

/** Suggests listing the dead letters if there are any, because they show what went wrong. */
function whyMessagesDied({ node, queue }: Case): string {
  return queue.dead_letters > 0
    ? commands.queueDeadLetters(queue.name, node)
    : commands.queueInfo(queue.name, node)
}

const DEATH_REMEDIES: Readonly<Record<string, string>> = {
  'No subscribers':
    'Subscribe to the topics of these messages, or let the queue keep them (hold_without_subscribers).',
  'Rejected by consumer':
    'Find out from the details why the consumer rejects them, and correct their sender.',
}

function deathsByError({ deaths = [] }: QueueFacts): [error: string, count: number][] {
  const counts = new Map<string, number>()
  for (const { count, reason } of deaths) counts.set(reason, (counts.get(reason) ?? 0) + count)
  return [...counts].sort((a, b) => b[1] - a[1])
}

/** Quotes the most frequent recent error, without implying that all dead letters have it. */
function deathsText(queue: QueueFacts): string {
  const [[error, count] = ['unknown', 0], ...others] = deathsByError(queue)
  if (others.length === 0)
    return `A ${count < queue.dead_letters ? 'recent' : 'frequent'} error is: ${asSentence(error)}`
  // In PostgreSQL, the counts still include the dead letters that have been redriven.
  const isOutdated =
    queue.dead_letters > 0 && others.reduce((sum, one) => sum + one[1], count) > queue.dead_letters
  if (isOutdated) return `A recent error is: ${asSentence(error)}`
  // A node knows only the errors that its own consumers have reported.
  const bound = queue.shared_id == null ? '' : 'at least '
  return `Their errors differ, and ${bound}${count} failed with: ${asSentence(error)}`
}

function failingText(name: string, { acknowledged, errors, messages, seconds }: Failing): string {
  const [{ count, error } = { count: 0, error: 'no error is known' }] = errors
  const lead = errors.length > 1 ? '. The most frequent error is' : ''
  const workflow = workflowOfQueue(name)
  if (workflow !== undefined)
    return `${acknowledged === 0 ? 'Every' : 'Nearly every'} run of workflow '${workflow}' has failed for ${duration(seconds)}${lead}: ${error} (${count} of ${messages}).`
  const handled =
    acknowledged === 0
      ? 'no message'
      : `only ${acknowledged} of ${messagesText(acknowledged + messages)}`
  return `Queue '${name}' has handled ${handled} for ${duration(seconds)}${lead}: ${error} (${count} of ${messages}).`
}

function countsLine(nodes: readonly string[], queue: QueueFacts): string {
  const { consumers, dead_letters: dead, in_flight: inFlight, refused, waiting } = queue
  if (isStored(nodes))
    return `database: ${waiting} of at most ${queue.waiting_max} ${unitOf(queue.name)}s wait, ${inFlight} are running, ${dead} have failed`
  const idle = isUnattended(queue)
    ? `, and no consumer has taken one for ${duration(queue.idle_seconds)}`
    : ''
  const dropped = queue.dead_letters_dropped ?? 0
  const lost = dropped > 0 ? ` (${dropped} more were deleted at dead_letters_max)` : ''
  const here = queue.shared_id != null && nodes.length === 1 ? ' asking at this node' : ''
  if (workflowOfQueue(queue.name) !== undefined)
    return `${nodes.join(', ')}: ${waiting} of at most ${queue.waiting_max} runs wait, ${inFlight} are running, ${dead} have failed${lost}, ${refused} were rejected; ${counted(consumers, 'worker')}${here}`
  return `${nodes.join(', ')}: ${waiting} of at most ${queue.waiting_max} messages wait, ${inFlight} are with consumers, ${dead} are dead${lost}, ${refused} were rejected; ${consumers} consumer${consumers === 1 ? '' : 's'}${here}${idle}`
}

function moreConsumers({ held = 0, name, waiting }: QueueFacts): string {
  if (held * 2 > waiting)
    return `Limits for each key hold ${held} of the ${unitOf(name)}s, so more consumers would not help: the info of '${name}' lists the keys. Slow down their senders.`
  return `Start more consumers of '${name}', find out why they are slow, or run ${shellCommand('mpreg queue update', name, ['--option', 'max_size=N'])} to raise its limit.`
}

function waitText(count: number): string {
  return count === 1 ? '1 message waits' : `${count} messages wait`
}

function messagesText(count: number): string {
  return count === 1 ? '1 message' : `${count} messages`
}

/** Whether the facts come from the database alone, and not from a running node. */
function isStored(nodes: readonly string[]): boolean {
  return nodes.length === 1 && nodes[0] === PASSIVE_NODE_ID
}

function whereOf(nodes: readonly string[]): string {
  if (isStored(nodes)) return 'the database'
  return `${nodes.length === 1 ? 'node' : 'nodes'} ${nodes.join(', ')}`
}
