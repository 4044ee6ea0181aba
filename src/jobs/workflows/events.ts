/** Sends events, at once or in the application's transaction. */

import { type Env, optionRules as is, type OptionRules } from '../../core/base/index.ts'
import { checkByRules, checkName } from '../../core/client/check-options.ts'
import { copyValue, InvalidOptionError } from '../../core/wire/browser.ts'
import { tags, transaction } from '../client/check-job-options.ts'
import { JobNotFoundError } from '../client/job-errors.ts'
import { refusedSend } from '../client/refused-send.ts'
import {
  insertPrepared,
  PREPARED_FOR,
  withPinnedTransaction,
} from '../client/transactional-send.ts'
import {
  EVENTS_QUEUE,
  type EventChain,
  type EventEffect,
  type EventOutcome,
  type EventsAnswer,
  mergedEffects,
  type OutgoingEvent,
} from '../wire/browser.ts'
import type { EventOptions, Events, NamedEvent, SentEvent } from './event-api.ts'
import { currentChain } from './event-chain.ts'
import { checkListSize } from './event-list-size.ts'
import type { EventObserver } from './open-step.ts'
import { parsedFields, watching } from './parsed-fields.ts'
import type { WorkflowsClient } from './workflows.ts'

export interface EventsClient extends Pick<WorkflowsClient, 'callWith' | 'checks' | 'job'> {
  readonly workflows: { declared(): Promise<unknown> }
  /** Calls `send` inside a new span, with the headers that carry its trace. */
  traced<T>(queue: string, send: (headers: OutgoingEvent['headers']) => Promise<T>): Promise<T>
}

type Sending = Pick<EventOptions, 'transaction'> & {
  readonly chain?: EventChain
  readonly token?: string | undefined
}

const EVENT_RULES = { id: is.text, tags }
const NAMED: OptionRules<NamedEvent> = { name: is.text, data: is.anything, ...EVENT_RULES }

export class ClientEvents implements Events {
  readonly observers = new Set<EventObserver>()
  readonly #env: Env
  readonly #client: EventsClient
  #leasing: Promise<void> | undefined

  constructor(env: Env, client: EventsClient) {
    this.#env = env
    this.#client = client
  }

  readonly send: Events['send'] = async (name, data, options = {}) => {
    if (is.object.holds(name))
      throw new InvalidOptionError(
        'the name of an event must be a non-empty string: use events.send(name, data), or events.sendMany([{ name, data }])',
      )
    checkByRules('events.send', options, { ...EVENT_RULES, transaction })
    const [sent] = await this.store([{ name, data, id: options.id, tags: options.tags }], options)
    return sent as SentEvent
  }

  readonly sendMany: Events['sendMany'] = async (events, options = {}) => {
    if (!Array.isArray(events))
      throw new InvalidOptionError('events.sendMany needs a list, such as [{ name, data }]')
    for (const event of events) checkByRules('an event', event, NAMED)
    checkByRules('events.sendMany', options, { transaction })
    checkListSize(events)
    return events.length === 0 ? [] : this.store(events, options)
  }

  /** Lets later events wait until a worker of this client has stated its triggers. */
  waitFor(leasing: Promise<void>): void {
    this.#leasing = Promise.allSettled([this.#leasing, leasing]).then(() => {})
  }

  async store(given: readonly NamedEvent[], options: Sending): Promise<SentEvent[]> {
    const client = this.#client
    const { chain = currentChain(), transaction: pinned } = withPinnedTransaction(options)
    const outgoing = await Promise.all(given.map((one) => this.#outgoing(one)))
    await client.workflows.declared()
    await this.#leasing
    return client.traced(EVENTS_QUEUE, async (headers) => {
      const events = outgoing.map((one) => ({ ...one, chain, headers }))
      const answer = await this.#call(events, { token: options.token, transaction: pinned })
      if (answer.refusal) throw refusedSend(answer.refusal.text, answer.refusal.code)
      const inserted =
        pinned && 'row' in answer
          ? ((await insertPrepared(pinned, 'send_prepared', EVENTS_QUEUE, answer)) as boolean[])
          : []
      return answer.events.map(({ is_new, job_id }, at) => ({
        id: (events[at] as OutgoingEvent).id,
        isNew: inserted[at] ?? is_new,
        effects: async (waiting) => (job_id === null ? [] : this.#effects(job_id, waiting)),
      }))
    })
  }

  async #call(events: readonly OutgoingEvent[], options: Sending): Promise<EventsAnswer> {
    const { token = null, transaction: pinned } = options
    const request = {
      kwargs: { queue_name: EVENTS_QUEUE, events, prepare_only: pinned !== undefined, token },
      idempotent: true,
      [PREPARED_FOR]: pinned,
    }
    const answer = (await this.#client.callWith(request, 'queue_event_send')) as EventsAnswer
    for (const observer of this.observers) for (const { name } of events) observer.sent(name)
    return answer
  }

  /** It copies the event before its first `await`. */
  async #outgoing(event: NamedEvent): Promise<OutgoingEvent> {
    const { data = null, id, name, tags: own } = copyValue(event)
    const { checks } = this.#client
    checkName('the name of an event', name)
    const declared = checks?.tables.events
    if (declared !== undefined && !Object.hasOwn(declared, name))
      throw new InvalidOptionError(
        `the contract has no event '${name}': use one of [${Object.keys(declared).join(', ')}], or add it`,
      )
    let output: unknown
    const schema = declared?.[name]
    const watched =
      schema &&
      watching(schema, (value) => {
        output ??= value
      })
    return {
      name,
      id: id ?? this.#env.random.ulid(),
      is_unique: id === undefined,
      tags: own,
      data: checks
        ? await checks.checkOutgoing(watched, data, `event ${name}`, (kept) => kept)
        : data,
      parsed: parsedFields(data, output),
    }
  }

  async #effects(
    jobId: string,
    options: Parameters<SentEvent['effects']>[0],
  ): Promise<EventEffect[]> {
    const { effects, others = [] } = (await this.#client
      .job(EVENTS_QUEUE, jobId)
      .result(options)
      .catch(explainMissing)) as EventOutcome
    const more = await Promise.all(others.map((id) => this.#effects(id, options)))
    return mergedEffects([...effects, ...more.flat()])
  }
}

function explainMissing(error: unknown): never {
  if (error instanceof JobNotFoundError)
    error.message = `job ${error.jobId} of queue ${EVENTS_QUEUE} is unknown: its event has been erased, is no longer kept, or was not committed. To send it again, use another id, or wait ten minutes`
  throw error
}
