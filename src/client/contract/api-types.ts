/**
 * One type for all that the programs of a fabric offer one another, and what follows from it for
 * each name.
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
 * An object that is no function: an interface of functions may have one that is called `queues`.
 */
type Table = object & { readonly [Symbol.hasInstance]?: never }

/**
 * Functions, topics and queues by name. A section that is left out stays untyped.
 * - `functions`: the signature of each.
 * - `topics`: the payload of each. In a key, `*` stands for one word of a topic and `#` for any
 *   number.
 * - `queues`: the payload of each; or a signature, whose parameter is the payload and whose result
 *   is that of the job.
 *
 * The type of a contract is such a type too: `typeof defineContract({ … })`.
 */
export type Api =
  | { readonly functions: Table }
  | { readonly topics: Table }
  | { readonly queues: Table }

/**
 * `T` only if the caller has named an API: calls without a type argument go on to the untyped
 * overload.
 */
export type WhereNamed<A, T> = [A] extends [never] ? never : 0 extends 1 & A ? never : T

type Section<A, Name extends string, Untyped> = A extends { readonly [N in Name]: infer Entries }
  ? Entries
  : Untyped

/** Senders give what a schema accepts, and receivers get what it makes of that. */
type Side = 'input' | 'output'

type ValueOf<Entry, S extends Side> = [Entry] extends [StandardSchema<infer In, infer Out>]
  ? { input: In; output: Out }[S]
  : Entry

/** Trailing parameters that may be `undefined` may be left out. */
type ArgumentsOf<Schemas, S extends Side> = Schemas extends readonly [infer First, ...infer Rest]
  ? [[undefined, []]] extends [[ValueOf<First, S>, ArgumentsOf<Rest, S>]]
    ? [ValueOf<First, S>?, ...ArgumentsOf<Rest, S>]
    : [ValueOf<First, S>, ...ArgumentsOf<Rest, S>]
  : []

type SignatureOf<Entry, S extends Side> = Entry extends { readonly params: infer Schemas }
  ? (...args: ArgumentsOf<Schemas, S>) => DeclaredResult<Entry, 'returns'>
  : Entry

/** Results are not checked, so they arrive as they were returned. */
type DeclaredResult<Entry, Key extends string> = Entry extends { readonly [K in Key]: infer Schema }
  ? ValueOf<Schema, 'input'>
  : unknown

/** The functions as their callers see them. */
export type FunctionsOf<A> = A extends { readonly functions: infer F }
  ? { [Name in keyof F]: SignatureOf<F[Name], 'input'> }
  : { [name: string]: (...args: unknown[]) => unknown }

export type FunctionName<A> = keyof FunctionsOf<A> & string

/**
 * What `register` takes for a name.
 * @template Before parameters in front of those of the caller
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
/** What the handler of a queue returns. */
export type HandlerResult<A, Q> = JobResult<A, Q> | PromiseLike<JobResult<A, Q>>
export type SentPayloads<A> = { [Q in QueueName<A>]: SentPayload<A, Q> }

type Topics<A> = Section<A, 'topics', { '#': unknown }>
type TopicKey<A> = keyof Topics<A> & string

type Words<Topic> = Topic extends `${infer First}.${infer Rest}` ? [First, ...Words<Rest>] : [Topic]

/** The topics of a key, as far as a template can express them. */
type Expanded<Key> = Key extends `${infer First}.${infer Rest}`
  ? `${Expanded<First>}.${Expanded<Rest>}` | (Rest extends '#' ? Expanded<First> : never)
  : Key extends '*' | '#'
    ? string
    : Key & string

/** Includes `true` if some topic matches both lists of words. */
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
 * The keys that describe what a topic or a pattern matches. A topic that is a key itself has only
 * that one.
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

/** A pattern that matches some topic. For any other, the compiler lists the keys. */
export type KnownPattern<A, Pattern> = Pattern extends unknown
  ? [KeysFor<A, Pattern>] extends [never]
    ? TopicKey<A>
    : Pattern
  : never

/**
 * The messages of a pattern: a union that `topic` tells apart.
 * @template Base the other members of a message
 */
export type MessageFor<A, Pattern, Base> = {
  [Key in TopicKey<A>]: Base & {
    readonly topic: Expanded<Key>
    readonly payload: ValueOf<Topics<A>[Key], 'output'>
  }
}[KeysFor<A, Pattern> & TopicKey<A>]
