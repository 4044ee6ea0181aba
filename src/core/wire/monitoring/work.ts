/**
 * The table of measurements, as nodes exchange, store and serve it. Each unit of work is recorded
 * once, on the node where it runs. Charts, Prometheus and the doctor all read these records.
 */
import type { AttributeValue, NestedStep } from '../../base/index.ts'
import type { WorkKind } from './work-kinds.ts'

/** Stands for all the names, or values of a label, that did not fit into the table. */
export const OTHER_WORK = '(other)'

/** What is measured, such as a function, a queue, a host that handlers call, or the heap. */
export interface WorkSubject {
  readonly kind: WorkKind
  readonly name: string
  /** A route belongs to its service. A row has it as a label, so read it with `identityOf`. */
  readonly service?: string | undefined
}

/** The dimensions by which a subject is broken down. A row has only those that apply to it. */
export interface WorkLabels {
  /**
   * The step of the work, for kinds that have several: `send` or `handle` for a message, `publish`
   * or `deliver` for a publication, `read` or `load` for the cache. Rows of different operations
   * are never added up.
   */
  readonly operation?: string
  /** The name of the node that recorded the row. */
  readonly node?: string
  /** The service of the node that recorded the row. */
  readonly service?: string
  /** The version of the function. */
  readonly version?: string
  /** The release of the application that did the work, if it names one. */
  readonly release?: string
  /** The program that did the work or asked for it, such as a consumer or a publisher. */
  readonly program?: string
  /** The service of that program, if it is a node's own. */
  readonly program_service?: string
  /**
   * The work inside which this work was started, as `KIND:NAME`, such as `call:checkout` or
   * `message:orders`. A route also names its service, as in `route@shop:GET /cart`. These labels
   * are the edges of the call graph.
   */
  readonly caller?: string
  /** For the caller's end of a call, the name of the node that was asked. */
  readonly callee?: string
  /**
   * For a route, the name of the `dependency` under which its caller has recorded the same
   * requests, such as the address of a balancer. It is absent unless the caller is a member of the
   * fabric.
   */
  readonly via?: string
  /** The name of the node at which a call entered the fabric. */
  readonly entry?: string
  /** The cluster of that node, if it is not that of the recording node. */
  readonly entry_cluster?: string
  /** The fairness key of a message, or the credential of a call whose program uses several. */
  readonly key?: string
  /**
   * Why a cache entry had to be loaded (see {@link MissReason}), why a request was refused, or what
   * open work waits for.
   */
  readonly reason?: string
  /** The summary of a query, such as `SELECT orders`, or the name of a Redis command. */
  readonly statement?: string
}

/** The reason is `unknown` if the node does not remember that it ever had the entry. */
export type MissReason = 'deleted' | 'evicted' | 'expired' | 'invalidated' | 'unknown'

/** Why work was not done, although the caller may have seen no error. */
export const LOSS_REASONS = ['expired', 'dropped', 'refused', 'abandoned', 'no_subscriber'] as const
export type LossReason = (typeof LOSS_REASONS)[number]

/**
 * A histogram of durations. All nodes use the same logarithmic buckets, so two histograms merge
 * without loss.
 */
export interface Durations {
  readonly sum_ms: number
  /** Pairs of bucket index and count, by ascending index. Empty buckets are left out. */
  readonly buckets: readonly (readonly [number, number])[]
}

export interface ErrorCount {
  readonly count: number
  /** One of the messages that have this fingerprint. */
  readonly example: string
  /** Digests of the example's job and of its tags, by which an erasure finds it. */
  readonly owner?: readonly string[] | undefined
}

/** The answers of a dependency by their kind, such as `HTTP 404` or `no row`, or by their shape. */
export type AnswerCounts = Readonly<Record<string, AnswerCount>>

interface AnswerCount {
  readonly count: number
  /**
   * For a negative answer or a shape, how often the work that had asked has succeeded all the same.
   */
  readonly tolerated?: number
}

/** What happened to one row during an interval. A field that would be zero or empty is absent. */
export interface WorkCell {
  /** The operations that ended, including those that failed. Losses are not part of it. */
  readonly count: number
  readonly failures?: number
  /** The failures of a dependency after which the work that had asked for it has succeeded. */
  readonly tolerated?: number
  /** The operations that repeated a failed or abandoned one within the same run of their caller. */
  readonly repeats?: number
  /** The answers that were no failures, as far as their kind is known. */
  readonly answers?: AnswerCounts
  /** The same answers by the shape of their content, as far as that is known. */
  readonly shapes?: AnswerCounts
  /** The most frequent failures, by a fingerprint that leaves out ids and numbers. */
  readonly errors?: Readonly<Record<string, ErrorCount>>
  /** The exceptions behind the refusals of a route. Only investigations read them. */
  readonly exceptions?: Readonly<Record<string, ErrorCount>>
  /** The time before the work began, such as the time that a message spent in its queue. */
  readonly wait?: Durations
  /** The calls that ran in worker threads. Their wait is that for a thread, and part of `total`. */
  readonly in_threads?: number
  /** The time from the beginning of the work to its end, or to the first part of a stream. */
  readonly total?: Durations
  /** The total time without nested calls. It is absent if no operation made a nested call. */
  readonly own?: Durations
  /** The size of the messages, publications or answers. Text is counted in characters. */
  readonly bytes?: number
  /** The slowest operation whose trace was kept. `/timelines/{id}` shows it. */
  readonly slowest?: { readonly id: string; readonly ms: number }
  /** The id of a failed operation whose trace was kept. */
  readonly failed_id?: string
  readonly losses?: Readonly<Partial<Record<LossReason, number>>>
  /**
   * An amount that is read at the end of each interval, such as the number of open runs. It is
   * present even if it is zero. A cell of several intervals has the sum of their readings.
   */
  readonly level?: number
  /** The most that `level` can reach. It is added up in the same way. */
  readonly limit?: number
  /** How many readings `level` adds up. Only the history sets it, and only for resources. */
  readonly readings?: number
  /** The age of the oldest thing that `level` counts. */
  readonly oldest_ms?: number
  /**
   * An estimate of the operations whose history was lost. Only rates include it. It is set when
   * the answers of nodes are added up, and is never sent or stored.
   */
  readonly unseen?: number
}

/** A service that has received the requests of some work to the dependency `via`. */
export interface ServedEdge {
  readonly via: string
  readonly caller?: string | undefined
  readonly service: string
}

export interface WorkRow extends Omit<WorkSubject, 'service'> {
  readonly labels: WorkLabels
  readonly cell: WorkCell
}

/** How much of a bounded resource is in use. */
export interface ResourceReading {
  /** The kind of resource, such as `file_descriptors` or `queue_capacity`. */
  readonly resource: string
  /** Tells instances of one kind apart, such as the name of a queue. */
  readonly name?: string
  readonly used: number
  readonly limit: number
  /** Set if the resource makes room by itself, as a cache does. It is then normal to be full. */
  readonly evicts?: true
  /** The setting or option that raises the limit. */
  readonly setting?: string
  /** The programs that use most of it, the largest first. */
  readonly users?: readonly { readonly program: string; readonly used: number }[]
}

/** Everything that one node measured during one interval. */
export interface WorkInterval {
  /** Unix seconds. */
  readonly start: number
  readonly seconds: number
  /** A subject without a row did no work in the interval. */
  readonly rows: readonly WorkRow[]
  /** These repeat the work of some of the rows, so only the history reads them. */
  readonly statements?: readonly WorkRow[]
  /** The calls that work has made here, as it has seen them. Their callees count them too. */
  readonly callerEnds?: readonly WorkRow[]
  /** Read at the end of the interval. */
  readonly resources: readonly ResourceReading[]
}

/** An event that may explain why measurements moved. */
export interface WorkChange {
  /** Unix seconds. */
  readonly at: number
  /** A `stop` is the clean end of a node with a release. Only the check of a release reads it. */
  readonly kind: 'version' | 'release' | 'setting' | 'start' | 'action' | 'stop'
  /** A sentence for operators, such as "price.quote 1.1.0 started on api-2". */
  readonly summary: string
  /** The work that it touched directly. Without subjects, it touched all work with its labels. */
  readonly subjects?: readonly WorkSubject[]
  /** Where it happened, and the version or release that it brought. */
  readonly labels: Pick<WorkLabels, 'node' | 'program' | 'release' | 'service' | 'version'>
  /** For a `stop`, the time of the start that it ends. */
  readonly startedAt?: number
  /** The section of the settings that it concerns, such as `rpc`, which limits its effects. */
  readonly section?: string
  /**
   * Set if a setting only differs from that of the node's neighbours. It is `unchanged` if the
   * node's previous run had the same value, and `unknown` if that run is not known.
   */
  readonly comparison?: 'unchanged' | 'unknown'
}

/** One call or one delivery of a message on one node, as a part of a trace. */
export interface WorkSpan {
  /** The id of the request or message. */
  readonly id: string
  readonly name: string
  /** When it began, in Unix seconds. */
  readonly at: number
  readonly ms: number
  /** Empty if it succeeded. */
  readonly error: string
  readonly steps: readonly NestedStep[]
  /**
   * For an HTTP request, the id of the step that has sent it, by the request's own word. The id of
   * a step cannot be guessed, so a false one leads nowhere.
   */
  readonly step_id?: string | undefined
  /** Set if another node ran the call, which knows it by another id. */
  readonly forwarded?: { readonly node_id: string; readonly id: string } | undefined
}

/** A span with all that its node knows about it. */
export interface KeptSpan extends WorkSpan {
  /** The key of its trace, which `traceIdOf` converts into the id. */
  readonly trace: string
  /** Set if `trace` was replaced with the id computed from it, as in a stored span. */
  readonly has_computed_trace?: boolean | undefined
  /** Set if the sender of a message has named that trace, so that no other trace contains it. */
  readonly has_sender_trace?: boolean | undefined
  /** The name under which the work is measured. For a message, that is its queue. */
  readonly subject: WorkSubject
  readonly release?: string | undefined
  /** Set if the work was turned down, as a call without a function or a request with a 4xx. */
  readonly is_refused?: boolean | undefined
  /** Set if the client of an HTTP request has left before any answer. */
  readonly is_abandoned?: boolean | undefined
  /** The usual duration of such work, as far as the node knew it when the span was read. */
  readonly usual_ms?: number | undefined
  /** The garbage collections that have paused the node meanwhile, if they matter. */
  readonly pauses?: PauseTotals | undefined
  /** How a forwarded call has reached the node that ran it. */
  readonly route?: CallRoute | undefined
  /** For a failure, digests of its job and of the tags, by which an erasure finds it. */
  readonly owner?: readonly string[] | undefined
  /** The frames of the error, innermost first. Only operators get them. */
  readonly stack?: readonly string[] | undefined
  /** What the application has said with `setAttribute`. Only operators get it. */
  readonly attributes?: Readonly<Record<string, AttributeValue>> | undefined
}

export interface PauseTotals {
  readonly count: number
  readonly total_ms: number
  readonly longest_ms: number
  /** The part of the total that the code has asked for. */
  readonly forced_ms: number
  /** The first start and the last end, from the start of the span. */
  readonly offset_ms: number
  readonly end_ms: number
}

export interface CallRoute {
  /** The ids of the nodes that have relayed the call. */
  readonly through: readonly string[]
  readonly passed_over: readonly PassedNode[]
  /** The node that has refused the call or not passed it on. Its `why` is a whole clause. */
  readonly refused_by?: PassedNode | undefined
  /** Whether the other node has answered, and records its calls, so that it has a span too. */
  readonly is_answered: boolean
}

/** A node that has a function, but did not get a call of it. */
export interface PassedNode {
  readonly node_id: string
  /** The rest of a sentence that begins with the node's name. */
  readonly why: string
}

/** A client reports how many messages of a topic it dropped, or calls of a function it gave up. */
export type ClientLoss = readonly [reason: 'dropped' | 'abandoned', name: string, count: number]
