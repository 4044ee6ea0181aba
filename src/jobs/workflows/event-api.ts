/** The types with which an application sends events, and with which workflows ask for them. */
import type { EventData, EventName } from '../../core/client/contract/api-types.ts'
import type { JobWaitOptions, SubmitOptions } from '../client/job-api.ts'
import type { EventEffect, Tags } from '../wire/browser.ts'

export interface EventOptions extends Pick<SubmitOptions, 'transaction'> {
  /** An event with the name and id of an earlier one has no effect. Use the id of the webhook. */
  readonly id?: string | undefined
  /** The runs that the event starts inherit them. An event can have seven. */
  readonly tags?: Tags | undefined
}

/** One event of a list. */
export type NamedEvent<A = unknown> = {
  [E in EventName<A>]: { readonly name: E; readonly data: EventData<A, E> } & Omit<
    EventOptions,
    'transaction'
  >
}[EventName<A>]

export interface SentEvent {
  readonly id: string
  /** It is false if an event with this name and id had already been sent. */
  readonly isNew: boolean
  /** Waits until the event has reached its workflows. After a transaction, commit that first. */
  effects(options?: Pick<JobWaitOptions, 'signal' | 'timeoutMs'>): Promise<EventEffect[]>
}

export interface Events<A = unknown> {
  /** Stores an event, which then starts, signals and cancels the runs that it concerns. */
  send<E extends EventName<A>>(
    name: E,
    data: EventData<A, E>,
    options?: EventOptions,
  ): Promise<SentEvent>
  /** Stores up to 1,000 events in one transaction. They take effect in this order for each key. */
  sendMany(
    events: readonly NamedEvent<A>[],
    options?: Pick<EventOptions, 'transaction'>,
  ): Promise<SentEvent[]>
}

/** The name of a field of an event's data. A dot leads to a nested field, as in `user.id`. */
type Field<Data> = unknown extends Data
  ? string
  : {
      [K in keyof Data & string]: NonNullable<Data[K]> extends object ? `${K}.${string}` : K
    }[keyof Data & string]

interface KeyedEvent<E, Data> {
  readonly event: E
  /** The field that says which runs an event concerns. Its value is never encrypted. */
  readonly key?: Field<Data> | undefined
  /** The name that this key has in the other triggers of the workflow, if that differs. */
  readonly sameAs?: string | undefined
}

interface LaterEvent<E, Data> extends KeyedEvent<E, Data> {
  /**
   * Use this instead of `key` to reach the runs whose starting event had the same value in this
   * field, whatever their keys are.
   */
  readonly match?: Field<Data> | undefined
}

interface Start<E, Data> extends KeyedEvent<E, Data> {
  /** Only events whose fields have these values start a run. */
  readonly where?: { readonly [F in Field<Data>]?: string | number | boolean | null } | undefined
  /** The field that has the `fairKey` of the run. */
  readonly fairKey?: Field<Data> | undefined
  /** The `timeoutMs` of the run. */
  readonly timeoutMs?: number | undefined
}

interface SingleStart<E, Data> extends Start<E, Data> {
  /**
   * Starts one run with the latest event of a key, when none has come for `quietMs`, but at most
   * `maxMs` after the first.
   */
  readonly debounce?: { readonly quietMs: number; readonly maxMs: number } | undefined
  readonly batch?: undefined
}

interface BatchStart<E, Data> extends Start<E, Data> {
  /**
   * Starts one run with a list of a key's events, when it has `max`, or `maxMs` after the first.
   */
  readonly batch: { readonly max: number; readonly maxMs: number }
  readonly debounce?: undefined
}

type IfFitting<Data, Given, Input, T> = unknown extends Data
  ? T
  : [Given] extends [Input]
    ? T
    : never

/** An event that starts runs. Its data, or a list of them for a batch, must fit their input. */
export type Trigger<A = unknown, Input = unknown> = {
  [E in EventName<A>]:
    | IfFitting<EventData<A, E>, EventData<A, E>, Input, E | SingleStart<E, EventData<A, E>>>
    | IfFitting<EventData<A, E>, EventData<A, E>[], Input, BatchStart<E, EventData<A, E>>>
}[EventName<A>]

/** Without a key of its own, it has that of `on`. */
type ReceivedEvent<A> = { [E in EventName<A>]: E | LaterEvent<E, EventData<A, E>> }[EventName<A>]

type OneOrMore<T> = T | readonly T[] | undefined

export interface TriggerOptions<A = unknown, Input = unknown> {
  /** The events that start a run, with their data as its input. */
  readonly on?: OneOrMore<Trigger<A, Input>>
  /**
   * The events that the open runs of their key get as signals. One that is also in `on` starts a
   * run only if none is open, and that run has the key as its id.
   */
  readonly receives?: OneOrMore<ReceivedEvent<A>>
  /** The events that cancel the open runs of their key. */
  readonly cancelOn?: OneOrMore<ReceivedEvent<A>>
}
