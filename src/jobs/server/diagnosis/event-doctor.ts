/** Reports events that no workflow takes any more, and workflows that trigger each other. */
import { counted } from '../../../core/base/index.ts'
import {
  commands,
  type Examination,
  type FactsOf,
  factsOf,
  faults,
  rule,
  shellCommand,
  subjects,
} from '../../../core/telemetry/index.ts'
import { workflowQueue } from '../../../core/wire/index.ts'
import { EVENTS_QUEUE } from '../../wire/index.ts'

const { listOf, number: count, optional, record, text, time } = factsOf

const untaken = record({ event: text, keyless: optional(text), count, since: time })
const loop = record({ event: text, workflows: listOf(text), count, since: time })

export const eventFacts = {
  untaken_events: optional(listOf(untaken)),
  event_loops: optional(listOf(loop)),
}

export interface EventFacts {
  /** `keyless` names a workflow whose key field the events lack. */
  readonly untaken_events?: readonly FactsOf<typeof untaken>[]
  readonly event_loops?: readonly FactsOf<typeof loop>[]
}

/** The triggers of a workflow outlast its workers, so a renamed one goes on getting runs. */
export function retirementAdvice(queue: string): string {
  return `If it was renamed or removed, events still start its runs until you retire it: deploy it once without triggers, or delete it and its runs with ${shellCommand('mpreg queue delete', queue)}`
}

/** Replicas share the events, so each of them may report the same name. */
function gathered<Fact extends { readonly count: number; readonly since: number }>(
  exam: Examination<EventFacts>,
  factsIn: (node: EventFacts) => readonly Fact[] | undefined,
  nameOf: (fact: Fact) => string,
) {
  const all = exam.nodes.flatMap((by) =>
    (factsIn(by) ?? []).map((fact) => ({
      ...fact,
      by,
      node: by.node_id,
      name: `${by.cluster_id}/${nameOf(fact)}`,
    })),
  )
  return [
    ...Map.groupBy(
      all.sort((a, b) => a.since - b.since),
      ({ name }) => name,
    ).values(),
  ].flatMap((same) => same.slice(0, 1).map((first) => ({ ...first, same })))
}

const eventUntaken = rule({
  code: 'event_not_taken',
  find: (exam: Examination<EventFacts>) =>
    gathered(
      exam,
      (node) => node.untaken_events,
      ({ event }) => event,
    ),
  severity: 'warning',
  subject: ({ name }) => name,
  subjects: ({ by }) => [subjects.queue(by.cluster_id, EVENTS_QUEUE)],
  since: ({ since }) => since,
  // The starts of that workflow stop, and that in turn explains its runs and steps.
  causes: ({ same }) =>
    same.flatMap(({ keyless }) =>
      keyless === undefined
        ? []
        : faults.unheard({ kind: 'message', name: workflowQueue(keyless), operation: 'send' }),
    ),
  summary: ({ event, keyless }) =>
    keyless === undefined
      ? `Event '${event}' is still being sent, but no workflow takes it any more.`
      : `Event '${event}' does not reach workflow '${keyless}', because its data lacks the key field.`,
  evidence: ({ same }) =>
    same.map((one) => `${one.node}: has seen ${counted(one.count, 'such event')}`),
  remedy: ({ keyless }) =>
    keyless === undefined
      ? 'Restore the trigger if a deploy has removed or renamed it by mistake, and send these events again with new ids. Otherwise stop sending them.'
      : 'Add the field to the events, or correct the key of the trigger. Then send these events again with new ids.',
  command: ({ event }) => commands.eventList(event),
})

const eventLoop = rule({
  code: 'event_loop',
  find: (exam: Examination<EventFacts>) =>
    gathered(
      exam,
      (node) => node.event_loops,
      ({ workflows }) => workflows.join(),
    ),
  severity: 'warning',
  subject: ({ name }) => name,
  subjects: ({ by, workflows }) =>
    workflows.map((name) => subjects.queue(by.cluster_id, workflowQueue(name))),
  since: ({ since }) => since,
  summary: ({ count: events, workflows }) => {
    const names = workflows.map((name) => `'${name}'`).join(' and ')
    const who =
      workflows.length === 1
        ? `Workflow ${names} keeps triggering itself`
        : `Workflows ${names} keep triggering each other`
    return `${who}. One run has led to at least ${events} events.`
  },
  evidence: ({ event, node }) => [`${node}: the latest of them is '${event}'`],
  remedy:
    "Pause the queue of one of these workflows to stop the loop. Then send the event only when something has changed, or exclude it with the trigger's option where. For an intended loop, use continueAsNew.",
  command: ({ event }) => commands.eventList(event),
})

export const eventRules = [eventUntaken, eventLoop]
