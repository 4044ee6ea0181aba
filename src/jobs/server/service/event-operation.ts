/** The operation with which an application sends events. */

import {
  type Env,
  optionRules as is,
  type OptionRules,
  optionProblem,
} from '../../../core/base/index.ts'
import type { Call } from '../../../core/rpc/calls.ts'
import {
  encodeJson,
  InvalidOptionError,
  RpcError,
  withoutMatchTags,
  workflowQueue,
} from '../../../core/wire/index.ts'
import {
  CHAIN_NAMES_MAX,
  EVENT_CHARACTERS_PER_CALL_MAX,
  EVENT_KEY_TAG,
  EVENT_NAME_TAG,
  EVENTS_QUEUE,
  type EventChain,
  type EventsAnswer,
  eventCountProblem,
  eventName,
  JOB_RESULT_CHARACTERS_MAX,
  type OutgoingEvent,
  TAGS_MAX,
  tagsProblem,
  WORKFLOWS_PER_EVENT_MAX,
} from '../../wire/index.ts'
import { idOfEvent, jobsOfEvent } from '../events/event-jobs.ts'
import { FloodControl } from '../events/flood-control.ts'
import { checkRequiredEncryption } from '../events/required-encryption.ts'
import {
  EventRefusedError,
  type PlannedEvent,
  prepareEvents,
  storeEvents,
} from '../events/store-events.ts'
import type { TriggersByEvent, TriggerTable } from '../events/trigger-table.ts'
import { isMessageId } from '../front/config.ts'
import type { Queue } from '../front/queue.ts'
import { checkParentDelivery } from '../jobs/parent-delivery.ts'
import type { QueueAccess } from '../registry/queue-access.ts'
import { type Operation, operation } from './operation.ts'

const ID_CHARACTERS_MAX = 1_000
/** This bounds one transaction. Each workflow gets its own copy of an event. */
const COPIES_MAX = 10_000

const RULES: OptionRules<OutgoingEvent> = {
  name: eventName,
  id: {
    holds: (value) =>
      typeof value === 'string' && value !== '' && value.length <= ID_CHARACTERS_MAX,
    wanted: `a string of 1 to ${ID_CHARACTERS_MAX} characters`,
  },
  data: is.anything,
  parsed: is.object,
  tags: is.object,
  headers: is.object,
  chain: { holds: isChain, wanted: 'an object with a root, a length and a list of workflows' },
  is_unique: is.flag,
}

/** @param declareQueue It is undefined in a client that cannot create queues. */
export function eventOperation(
  env: Env,
  access: QueueAccess,
  table: TriggerTable,
  declareQueue?: () => Promise<unknown>,
): Operation {
  const floods = new FloodControl(env.clock)

  async function send(
    queue: Queue,
    events: readonly OutgoingEvent[],
    call: Call,
    { prepares }: { readonly prepares: boolean },
  ): Promise<EventsAnswer> {
    const triggers = await table.read()
    const inOrder = plan({ access, env }, triggers, events, call)
    const { shared } = queue
    const answer = (areNew: readonly boolean[]) =>
      events.map((one, at) => ({ job_id: idOfEvent(one), is_new: areNew[at] ?? true }))
    try {
      checkRequiredEncryption(queue, triggers, events)
      const planned = floods.admit(queue, inOrder)
      if (!prepares) return { events: answer(await storeEvents(queue, planned)) }
      const row = shared ? await prepareEvents(queue, shared, planned) : null
      return { events: answer([]), queue_id: shared?.id ?? null, row }
    } catch (error) {
      if (!(error instanceof EventRefusedError)) throw error
      return { events: [], refusal: { code: error.refusal.code, text: error.message } }
    }
  }

  return operation(
    'queue_event_send',
    ({ events, local_only: isLocal, prepare_only, token }, call) => {
      const { user, viewerCluster } = call.caller
      if (user !== undefined || viewerCluster !== access.clusterId)
        throw new RpcError({
          code: 403,
          message: `only a service of cluster ${access.clusterId} can send its events`,
        })
      check(events)
      return access.whenFound(EVENTS_QUEUE, call, async () => {
        if (!isLocal && !access.isInCluster(EVENTS_QUEUE)) {
          if (declareQueue === undefined) return withoutQueue(events, await table.read())
          await declareQueue()
        }
        if (token !== null)
          await checkParentDelivery(env, access, {
            queue_name: EVENTS_QUEUE,
            job_id: `${events[0]?.name}`,
            token,
          })
        const run = (queue: Queue) => send(queue, events, call, { prepares: prepare_only })
        return access.at(
          EVENTS_QUEUE,
          isLocal,
          call,
          () => ({ events, prepare_only }),
          run,
          access.clusterId,
        )
      }) as Promise<unknown>
    },
  )
}

/**
 * The queue is missing until a worker has declared a trigger, and if an operator has deleted it.
 */
function withoutQueue(events: readonly OutgoingEvent[], triggers: TriggersByEvent): EventsAnswer {
  if (!events.some(({ name }) => triggers.has(name)))
    return { events: events.map(() => ({ job_id: null, is_new: true })) }
  const text = `queue ${EVENTS_QUEUE} does not exist; send the events again when a worker has run`
  return { events: [], refusal: { code: 'queue_not_found', text } }
}

function plan(
  { access, env }: { readonly access: QueueAccess; readonly env: Env },
  all: TriggersByEvent,
  events: readonly OutgoingEvent[],
  call: Call,
): PlannedEvent[] {
  const seen = new Set<string>()
  let [copies, characters] = [0, 0]
  return events.map((event) => {
    const triggers = all.get(event.name) ?? []
    if (triggers.length > WORKFLOWS_PER_EVENT_MAX) throw tooManyWorkflows(event.name)
    if (!triggers.every(({ workflow }) => access.shows(workflowQueue(workflow), call)))
      throw new RpcError({
        code: 403,
        message: `event '${event.name}' concerns a workflow that this caller may not see`,
      })
    const jobs = seen.has(idOfEvent(event)) ? [] : jobsOfEvent(event, triggers, env.random)
    seen.add(idOfEvent(event))
    copies += jobs.length
    for (const { payload } of jobs) characters += payload.text.length
    if (copies > COPIES_MAX || characters > EVENT_CHARACTERS_PER_CALL_MAX)
      throw new InvalidOptionError(
        `each workflow gets a copy of its events, and one call may store ${COPIES_MAX} copies with ${EVENT_CHARACTERS_PER_CALL_MAX} characters; send fewer or smaller events`,
      )
    return { jobs, isUnique: event.is_unique === true }
  })
}

function tooManyWorkflows(event: string): InvalidOptionError {
  return new InvalidOptionError(
    `event '${event}' can concern at most ${WORKFLOWS_PER_EVENT_MAX} workflows; let one workflow take it, and start the others as its children`,
  )
}

function check(events: readonly OutgoingEvent[]): void {
  const tooMany = eventCountProblem(events.length)
  if (tooMany !== undefined) throw new InvalidOptionError(tooMany)
  for (const [at, event] of events.entries()) {
    const problem =
      optionProblem('an event', { name: null, id: null, ...(event as object) }, RULES) ??
      contentProblem(event)
    if (problem !== undefined)
      throw new InvalidOptionError(
        events.length > 1 ? `at index ${at} of the list: ${problem}` : problem,
      )
  }
}

function contentProblem({ data = null, name, tags = {} }: OutgoingEvent): string | undefined {
  const { length } = encodeJson(data)
  if (length > JOB_RESULT_CHARACTERS_MAX)
    return `event '${name}' has ${length} characters as JSON, and the limit is ${JOB_RESULT_CHARACTERS_MAX}; send a reference to the data`
  if (EVENT_KEY_TAG in tags || EVENT_NAME_TAG in tags)
    return `the tags ${EVENT_KEY_TAG} and ${EVENT_NAME_TAG} are reserved`
  if (Object.keys(withoutMatchTags(tags)).length >= TAGS_MAX)
    return `event '${name}' can have at most ${TAGS_MAX - 1} tags, including inherited ones, because its key takes one`
  return tagsProblem(tags)
}

function isChain(given: unknown): boolean {
  const { length, root, workflows } = Object(given) as EventChain
  return (
    isMessageId(root) &&
    is.count.holds(length) &&
    Array.isArray(workflows) &&
    workflows.length <= CHAIN_NAMES_MAX &&
    workflows.every(is.text.holds)
  )
}
