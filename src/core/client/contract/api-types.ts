/**
 * Types that describe everything the applications of a fabric offer one another in a single type,
 * and derive from it the types for each function, topic and queue.
 *
 * @example
 * interface Shop {
 *   functions: { 'prices.quote'(item: string): number }
 *   topics: { 'orders.created': Order; 'rooms.*.said': string }
 *   queues: { mails: Mail; invoices(order: Order): Invoice }
 * }
 */
import type { StandardSchema } from '../../base/index.ts'

/**
 * An object that is not a function. This keeps a plain interface of functions from being taken for
 * an `Api` just because it has a function named `queues`.
 */
type Table = object & { readonly [Symbol.hasInstance]?: never }

/**
 * Describes functions, topics and queues by name. A section that is omitted stays untyped.
 * - `functions` maps each name to a signature.
 * - `topics` maps each topic to a payload type. In a key, `*` matches one word of a topic and `#`
 *   matches any number of words.
 * - `queues` maps each name to a payload type, or to a signature whose parameter is the payload and
 *   whose return type is the job's result.
 * - `workflows` maps each name to `{ input, result, output, progress, signals, requests,
 *   checkpoints }`. `output` is the type of one chunk. The last three map the name of a signal to
 *   its value, that of a request to `{ input, result }`, and that of a step to its checkpoint.
 * - `events` maps the name of each event to the type of its data.
 *
 * The type of a contract is also an `Api`: `typeof defineContract({ … })`.
 */
export type Api =
  | { readonly functions: Table }
  | { readonly topics: Table }
  | { readonly queues: Table }
  | { readonly workflows: Table }
  | { readonly events: Table }

/**
 * Resolves to `T` only if the caller gave an API as the type argument. Calls without a type
 * argument fall through to the untyped overload.
 */
export type WhereNamed<A, T> = [A] extends [never] ? never : 0 extends 1 & A ? never : T

/** Has no effect: `TypedNode<typeof contract & Defaults>` is like `TypedNode<typeof contract>`. */
export interface Defaults {
  readonly defaults?: '0.8'
}

type Section<A, Name extends string, Untyped> = A extends { readonly [N in Name]: infer Entries }
  ? Entries
  : Untyped

/** Selects a side of a schema. Senders pass its input type, and receivers get its output type. */
type Side = 'input' | 'output'

type ValueOf<Entry, S extends Side> = [Entry] extends [StandardSchema<infer In, infer Out>]
  ? { input: In; output: Out }[S]
  : Entry

/**
 * The argument list for a list of schemas. Trailing parameters that accept `undefined` are
 * optional.
 */
type ArgumentsOf<Schemas, S extends Side> = Schemas extends readonly [infer First, ...infer Rest]
  ? Prepended<ValueOf<First, S>, ArgumentsOf<Rest, S>>
  : []

/** If `ArgumentsOf` itself stood in this condition, TypeScript 7 would crash without `strict`. */
type Prepended<First, Rest extends unknown[]> = [undefined, []] extends [First, Rest]
  ? [First?, ...Rest]
  : [First, ...Rest]

type SignatureOf<Entry, S extends Side> = Entry extends { readonly params: infer Schemas }
  ? (...args: ArgumentsOf<Schemas, S>) => DeclaredResult<Entry, 'returns'>
  : Entry

/**
 * Results are not validated, so they arrive as they were returned and have the schema's input type.
 */
type DeclaredResult<Entry, Key extends string> = Entry extends { readonly [K in Key]: infer Schema }
  ? ValueOf<Schema, 'input'>
  : unknown

/** The signatures of an API's functions, as their callers see them. */
export type FunctionsOf<A> = A extends { readonly functions: infer F }
  ? { [Name in keyof F]: SignatureOf<F[Name], 'input'> }
  : { [name: string]: (...args: unknown[]) => unknown }

export type FunctionName<A> = keyof FunctionsOf<A> & string

/**
 * The type of the handler that `register` accepts for a function name.
 * @template Before The parameters that precede the caller's arguments.
 */
export type Implementation<A, Name, Before extends unknown[] = []> = A extends {
  readonly functions: infer F
}
  ? SignatureOf<F[Name & keyof F], 'output'> extends (...args: infer Args) => infer Result
    ? (...args: [...Before, ...Args]) => Awaited<Result> | PromiseLike<Awaited<Result>>
    : never
  : (...args: [...Before, ...never[]]) => unknown

type Queues<A> = Section<A, 'queues', Record<string, unknown>>

export type QueueName<A> = keyof Queues<A> & string

type Job<Entry, S extends Side> = [Entry] extends [StandardSchema]
  ? { payload: ValueOf<Entry, S>; result: unknown }
  : [Entry] extends [{ readonly payload: infer Schema extends StandardSchema }]
    ? { payload: ValueOf<Schema, S>; result: DeclaredResult<Entry, 'result'> }
    : [Entry] extends [(payload: infer Payload) => infer Result]
      ? { payload: Payload; result: Awaited<Result> }
      : { payload: Entry; result: unknown }

type JobOf<A, Q, S extends Side> = Q extends QueueName<A> ? Job<Queues<A>[Q], S> : never

export type SentPayload<A, Q> = JobOf<A, Q, 'input'>['payload']
export type ConsumedPayload<A, Q> = JobOf<A, Q, 'output'>['payload']
export type JobResult<A, Q> = JobOf<A, Q, 'input'>['result']
/** The return type of a queue's handler. */
export type HandlerResult<A, Q> = JobResult<A, Q> | PromiseLike<JobResult<A, Q>>
export type SentPayloads<A> = { [Q in QueueName<A>]: SentPayload<A, Q> }

type Workflows<A> = Section<A, 'workflows', Record<string, unknown>>
type WorkflowOf<A, W> = Workflows<A>[W & keyof Workflows<A>]
/** A run receives events as signals. */
type Signals<A, W> = Section<WorkflowOf<A, W>, 'signals', Record<string, unknown>> &
  Section<A, 'events', unknown>
type EventTable<A> = Section<A, 'events', Record<string, unknown>>

export type EventName<A> = keyof EventTable<A> & string
export type EventData<A, E> = ValueOf<EventTable<A>[E & keyof EventTable<A>], 'input'>

export type WorkflowName<A> = keyof Workflows<A> & string
export type WorkflowInput<A, W, S extends Side> = ValueOf<
  Section<WorkflowOf<A, W>, 'input', unknown>,
  S
>
export type WorkflowResult<A, W> = DeclaredResult<WorkflowOf<A, W>, 'result'>
export type WorkflowChunk<A, W> = DeclaredResult<WorkflowOf<A, W>, 'output'>
/** The type of one chunk of a job's output. `Q` may be the queue of a workflow. */
export type JobChunk<A, Q> = Q extends `workflow.${infer W extends WorkflowName<A>}`
  ? WorkflowChunk<A, W>
  : Queues<A>[Q & QueueName<A>] extends { readonly output: infer Schema extends StandardSchema }
    ? ValueOf<Schema, 'input'>
    : unknown
/**
 * The type of a progress report. `Q` may be the queue of a workflow.
 * @template Untyped The type if the API declares none.
 */
export type JobProgress<
  A,
  Q,
  Untyped = string,
> = Q extends `workflow.${infer W extends WorkflowName<A>}`
  ? WorkflowProgress<A, W, Untyped>
  : Queues<A>[Q & QueueName<A>] extends { readonly progress: infer Schema extends StandardSchema }
    ? ValueOf<Schema, 'input'>
    : Untyped
export type WorkflowProgress<A, W, Untyped = string> = ValueOf<
  Section<WorkflowOf<A, W>, 'progress', Untyped>,
  'input'
>
export type SignalName<A, W> = keyof Signals<A, W> & string
export type SignalValue<A, W, Name, S extends Side> = ValueOf<
  Signals<A, W>[Name & keyof Signals<A, W>],
  S
>

type Requests<A, W> = Section<WorkflowOf<A, W>, 'requests', Record<string, unknown>>
type RequestOf<A, W, Name> = Requests<A, W>[Name & keyof Requests<A, W>]

export type RequestName<A, W> = keyof Requests<A, W> & string
export type RequestInput<A, W, Name, S extends Side> = ValueOf<
  Section<RequestOf<A, W, Name>, 'input', unknown>,
  S
>
export type RequestResult<A, W, Name> = DeclaredResult<RequestOf<A, W, Name>, 'result'>

type Checkpoints<A, W> = Section<WorkflowOf<A, W>, 'checkpoints', unknown>

/** The steps whose checkpoints the API declares. */
export type CheckpointStep<A, W> = keyof Checkpoints<A, W> & string
export type CheckpointValue<A, W, Name, S extends Side> = ValueOf<
  Checkpoints<A, W>[Name & keyof Checkpoints<A, W>],
  S
>

type Topics<A> = Section<A, 'topics', { '#': unknown }>
type TopicKey<A> = keyof Topics<A> & string

type Words<Topic> = Topic extends `${infer First}.${infer Rest}` ? [First, ...Words<Rest>] : [Topic]

/** The topics that match a key, as precisely as a template literal type can express them. */
type Expanded<Key> = Key extends `${infer First}.${infer Rest}`
  ? `${Expanded<First>}.${Expanded<Rest>}` | (Rest extends '#' ? Expanded<First> : never)
  : Key extends '*' | '#'
    ? string
    : Key & string

/** This union includes `true` if some topic matches both lists of words. */
type Overlap<A, B> = A extends ['#', ...infer RestOfA]
  ? Overlap<RestOfA, B> | (B extends [unknown, ...infer RestOfB] ? Overlap<A, RestOfB> : false)
  : B extends ['#', ...unknown[]]
    ? Overlap<B, A>
    : [A, B] extends [[infer WordA, ...infer RestOfA], [infer WordB, ...infer RestOfB]]
      ? [WordA, WordB] extends ['*', unknown] | [unknown, '*' | WordA]
        ? Overlap<RestOfA, RestOfB>
        : false
      : [A, B] extends [[], []]
        ? true
        : false

type Overlapping<Key, Pattern> = Key extends unknown
  ? true extends Overlap<Words<Pattern>, Words<Key>>
    ? Key
    : never
  : never

/**
 * The keys of `topics` that apply to a topic or pattern. If a topic is itself a key, only that key
 * applies.
 */
type KeysFor<A, Pattern> = Pattern extends `${string}${'*' | '#'}${string}`
  ? Overlapping<TopicKey<A>, Pattern>
  : Pattern extends TopicKey<A>
    ? Pattern
    : Overlapping<TopicKey<A>, Pattern>

export type TopicName<A> = Expanded<TopicKey<A>>

export type PublishedPayload<A, Topic> = {
  [Key in TopicKey<A>]: ValueOf<Topics<A>[Key], 'input'>
}[KeysFor<A, Topic> & TopicKey<A>]

/**
 * Accepts a pattern that matches at least one declared topic. For any other pattern, the compiler's
 * error lists the declared keys.
 */
export type KnownPattern<A, Pattern> = Pattern extends unknown
  ? [KeysFor<A, Pattern>] extends [never]
    ? TopicKey<A>
    : Pattern
  : never

/**
 * The messages that match a pattern, as a union discriminated by `topic`.
 * @template Base The other members of a message.
 */
export type MessageFor<A, Pattern, Base> = {
  [Key in TopicKey<A>]: Base & {
    readonly topic: Expanded<Key>
    readonly payload: ValueOf<Topics<A>[Key], 'output'>
  }
}[KeysFor<A, Pattern> & TopicKey<A>]
