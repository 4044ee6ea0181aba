/** The action that sends a test event. */
import { Type } from 'typebox'
import { type ActionOrder, actionsOn } from '../../../cluster/contract/index.ts'
import { parseJson } from '../../../core/wire/index.ts'
import { eventName, type OutgoingEvent } from '../../wire/index.ts'
import { match } from '../events/event-jobs.ts'
import type { QueueApi } from '../serving/queue-api.ts'

const CALL = { timeoutMs: 10_000 }

export const eventAction = actionsOn<QueueApi>('event')({
  name: 'send',
  title: 'Send a test event',
  description: 'Send an event to its workflows. A running node needs the setting development',
  done: 'sent',
  permission: 'operate',
  calls: ['queue_event_send'],
  input: { data: Type.Optional(Type.String({ description: 'The data of the event, as JSON' })) },
  privateInputs: ['data'],
  async preview(queues, order) {
    const { data, name } = eventOf(queues, order)
    const matches = ((await queues.service.triggers.read()).get(name) ?? []).map((one) =>
      match(one, { data }),
    )
    const texts = matches.map((one) =>
      'effect' in one ? `skips ${one.workflow}, because ${one.reason}` : `goes to ${one.workflow}`,
    )
    return `Event ${name} ${texts.join('; it ') || 'has no trigger, so it will have no effect'}`
  },
  async run(queues, order) {
    const { refusal } = await queues.service.call(
      'queue_event_send',
      { events: [eventOf(queues, order)] },
      CALL,
    )
    if (refusal !== undefined) throw new Error(refusal.text)
    return { summary: `event ${order.name} was sent with the id ${order.id}` }
  },
})

/** The event has the id of the order, so an action that is resumed sends nothing twice. */
function eventOf(
  { sendsTestEvents }: QueueApi,
  { id, input, name }: ActionOrder<{ readonly data?: string }>,
): OutgoingEvent {
  if (!sendsTestEvents)
    throw new Error(
      'a test event starts real runs, so only a node with the setting development sends one; elsewhere, call events.send',
    )
  if (!eventName.holds(name)) throw new Error(`an event needs ${eventName.wanted}`)
  try {
    return { name, id, data: parseJson(input.data ?? 'null') }
  } catch (cause) {
    throw new Error('data must be JSON, such as {"userId":"ada"}', { cause })
  }
}
