/** A finding is what one rule or detector reports: a fault, its evidence, and the remedy. */
import {
  type Acknowledgement,
  DEGRADATION_CODES,
  isDegradation,
  isFigure,
  type Problem,
  type ProblemOrigin,
  type ProblemWork,
  rankOf,
  type SEVERITIES,
  type Silence,
  type Subject,
  type WaitChain,
  type WorkSubject,
} from '../../wire/index.ts'
import type { Cases, ExplainedCases } from './cases.ts'
import type { Fault } from './faults.ts'

export type Severity = (typeof SEVERITIES)[number]

export interface Finding {
  /** When the fault began, in Unix seconds, if known. */
  readonly since?: number
  /** The least severity of the fault. severity.ts raises it to what the harm calls for. */
  readonly severity: Severity
  /** What users were measured to lose. */
  readonly harm?: Harm | undefined
  /**
   * A stable name for the kind of fault: one of {@link FINDING_CODES}, or a code defined by a
   * system.
   */
  readonly code: string
  /** The node at fault. If no single node is at fault, the node where the fault is visible. */
  readonly node: string
  /** What the finding is about, such as a peer, a function or a cluster. */
  readonly subject: string
  /**
   * Distinguishes findings with the same subject in different places, such as the cluster of a
   * queue.
   */
  readonly place?: string
  /** A one-sentence description of the fault. */
  readonly summary: string
  /** The things named in the summary that have their own page. */
  readonly subjects: readonly Subject[]
  /** The observations behind the finding. Each line comes from one node. */
  readonly evidence: readonly string[]
  /** What to do about the fault, in one sentence. */
  readonly remedy: string
  /** A command that shows more detail or applies the remedy. */
  readonly command: string
  /** The measurements that show the fault. */
  readonly work?: ProblemWork
  /** The service that does most of the affected work. */
  readonly service?: string | undefined
  /** Where the fault is if no other finding explains this one. By default, it is in `work`. */
  readonly origin?: ProblemOrigin | undefined
  /** Other measured work that the summary reports to be in trouble. */
  readonly relatedWork?: Pick<ProblemWork, 'kind' | 'name'> | undefined
  /** Set if the cause may be code in the process of `node`, which such a profile would name. */
  readonly wantsProfile?: 'cpu' | 'heap'
  /** Set if some cases of this work are bad, so that comparing them may show the cause. */
  readonly badCases?: BadCases | undefined
  /** The ids of a bad and a good trace of that work. */
  readonly traces?: (NonNullable<Problem['traces']> & { readonly slowPart?: SlowPart }) | undefined
  /** Set if more of `work` arrives than before, so that its senders may show the cause. */
  readonly hasSurged?: boolean
  /** Set on a finding about workers if its node sends no alert, so that another replica does. */
  readonly isUnsent?: boolean
  /** Set if this work may be stuck, so that following its waits may show the cause. */
  readonly stuck?: StuckWork | undefined
  /** The id of a run that the summary names, so that later sentences can refer back to it. */
  readonly namedRun?: string
  /** What the stuck work was found to wait for. */
  readonly waits?: WaitChain
  /** The id of the profile that names the code at fault. */
  readonly profile?: string
  /**
   * The host on which to run the command, given as a node or a client's address. Absent if any host
   * will do.
   */
  readonly machine?: string
  /** Set if the finding has been acknowledged. */
  readonly acknowledged?: Acknowledgement
  /**
   * The nodes that this fault makes unhealthy. Defaults to `node` if the finding is about that
   * node.
   */
  readonly nodes?: readonly string[]
  /**
   * The phrase that follows the count when many nodes have this fault, such as `nodes have a clock
   * that is off`. If it is absent, each is reported separately.
   */
  readonly many?: string
  /**
   * Marks a fault that is too small to be a problem by itself. It is listed only if it explains
   * another fault.
   */
  readonly minor?: boolean
  /** Set if it is minor only until its cause can be known. */
  readonly isHeld?: boolean
  /** Marks work that has stopped because it is all done. The stops that follow are no problem. */
  readonly isCompletion?: boolean
  /** A sentence that is added to the summary if no other fault explains this one. */
  readonly unexplained?: string
  /** A sentence that only this node can contribute. It is added to whichever summary is chosen. */
  readonly detail?: string
  /** The sentence of the summary that names the change which this fault followed. */
  readonly afterChange?: string
  /** Any later sign of life from one of these nodes shows that the finding is wrong or over. */
  readonly refutedBy?: readonly string[]
  /** The ids, at the reporting node, of alerts about the same fault. */
  readonly alerts?: readonly string[]
  /**
   * When an acknowledgement was last withdrawn, in Unix seconds. Earlier acknowledgements no longer
   * count.
   */
  readonly withdrawnAt?: number
  /** The faults that this finding brings about. A walk reaches it through them. */
  readonly causes?: readonly Fault[]
  /** The faults of which this finding would be an effect, most likely first. */
  readonly effects?: readonly Fault[]
  /** The parts of a metric or of a degradation. A cause must account for at least half of them. */
  readonly parts?: readonly FindingPart[]
  /** By how much the affected work has become slower. */
  readonly delayMs?: number | undefined
  /** The largest `delayMs` that this fault can explain. If it is absent, there is no limit. */
  readonly explainsMs?: number
  /** The affected operations. A cause must be able to account for half of them. */
  readonly cases?: Cases
  /** The operations that this fault can explain. If it is absent, there is no limit. */
  readonly explainsCases?: ExplainedCases
  /**
   * The periods in which an intermittent fault was active. It explains nothing outside them. Absent
   * for an ongoing fault.
   */
  readonly acted?: readonly Period[]
  /**
   * The last few times that the fault was observed, in Unix seconds. Absent for an ongoing fault.
   */
  readonly seenAt?: readonly number[]
}

/** Where the requests to a dependency spend their time or fail, according to the kept traces. */
export interface SlowPart {
  readonly is:
    | 'lookup_ms'
    | 'connect_ms'
    | 'tls_ms'
    | 'statement'
    | 'only_statement'
    | 'all_statements'
    | 'answer'
    | 'failing_statement'
  /** The summary of the one slow or failing statement. */
  readonly statement?: string | undefined
}

/** What the users of one route, function, workflow or queue lose at present. */
export interface Harm {
  /** The share of that work which fails or is stuck, from 0 to 1. */
  readonly share: number
  /** The number of lost operations that the share rests on. */
  readonly count: number
  /** For how long the work has been lost. */
  readonly seconds: number
  /** Set if only one node's part of the work was counted, so that other nodes may do the rest. */
  readonly isOfOneNode?: boolean | undefined
  /** Set if the previous measurement was an outage. */
  readonly wasOutage?: boolean | undefined
}

/** The unfinished work at which a chain of waits begins. */
export interface StuckWork {
  /** A kind of measured work, or `consumer` or `limit` for all work that waits for one. */
  readonly kind: string
  readonly name: string
  readonly service?: string | undefined
  /** The label `reason` of its open work. Without one, messages and runs count while they run. */
  readonly reason?: string | undefined
  /** The id of one job or run. */
  readonly id?: string | undefined
  /** Whether work that keeps hanging is moving at the moment, so that a look would find nothing. */
  readonly isBetweenHangs?: boolean | undefined
}

export interface FindingPart {
  /** The fault that would explain this part. */
  readonly effect: Fault
  /** Its share of the whole, from 0 to 1. */
  readonly share: number
  /** Names the division to which it belongs. The shares of different ones are not added up. */
  readonly of?: string | undefined
  /** Set for a fault that each node reports by itself, so that several findings are one cause. */
  readonly isJoint?: boolean | undefined
  /** Set if it leads back to the callers of the work, such as to their added requests. */
  readonly isUpward?: boolean | undefined
  /** Replaces the finding's `cases`, and makes a cause match the amounts that it states. */
  readonly cases?: Cases | undefined
  /** Replaces the finding's `delayMs` for the causes of this part. */
  readonly delayMs?: number | undefined
}

/** A finding as `mpreg doctor` prints it. Its evidence includes its consequences. */
export interface ListedFinding
  extends Pick<
    Finding,
    | 'acknowledged'
    | 'code'
    | 'command'
    | 'evidence'
    | 'machine'
    | 'node'
    | 'origin'
    | 'place'
    | 'remedy'
    | 'severity'
    | 'since'
    | 'subject'
    | 'subjects'
    | 'summary'
    | 'waits'
  > {
  /** The id of the problem, if the queried node knows it. */
  readonly id?: string
  /** What users lose, if the summary is about a cause that lies deeper. */
  readonly impact?: string
  /** The work from the most harmed entry down to the fault. */
  readonly path?: Problem['path']
  /** The command to run first, if the queried node can investigate the problem. */
  readonly investigate_command?: string
  /** The silence for planned work that covers this finding. */
  readonly silenced?: Silence
}

/** The codes of the findings about the calls of workers without a node. */
export const WORKER_CODES = ['scheduler_stopped', 'worker_killed'] as const

/**
 * The finding codes of the node itself. docs/reference/problems.md lists them, followed by the
 * codes of the systems.
 */
export const FINDING_CODES = [
  // peers
  'peer_vanished',
  'nodes_cut_off',
  'queue_away',
  'service_away',
  'seed_unreachable',
  'link_missing',
  'node_restarting',
  'url_shared',
  'peer_refused',
  'node_detached',
  'monitoring_unreachable',
  'certificate_expiring',
  'certificate_expired',
  'name_shared',
  'releases_mixed',
  // links
  'link_flapping',
  // calls
  'version_unsatisfied',
  'resource_missing',
  'function_id_unknown',
  'function_gone',
  'function_unknown',
  'function_timed_out',
  'function_failing',
  // policy
  'policy_blocks_peer',
  'policy_blocks_function',
  'message_too_large',
  'policy_blocks_route',
  'publication_refused',
  // routes and keys
  'hop_budget_exhausted',
  'route_suppressed',
  'link_state_areas_differ',
  'cluster_unreachable',
  'cluster_lost',
  'route_key_expired',
  'route_key_expiring',
  'route_signature_refused',
  // process
  'slow_consumer',
  'event_loop_stalled',
  'cpu_starved',
  'memory_short',
  'clock_skewed',
  'alert_active',
  'alert_undelivered',
  'log_lost',
  'route_unchecked',
  ...WORKER_CODES,
] as const
export type FindingCode = (typeof FINDING_CODES)[number]

export const DETECTOR_CODES = [...DEGRADATION_CODES, 'limit_near'] as const

/** A period of time, in Unix seconds. */
export interface Period {
  readonly from: number
  readonly until: number
}

/**
 * Returns the identity of a finding. Findings with the same key describe the same thing, whichever
 * node they come from.
 */
export function findingKey({
  code,
  place = '',
  subject,
}: Pick<Finding, 'code' | 'place' | 'subject'>): string {
  return `${code}\n${subject}\n${place}`
}

/**
 * Orders findings by {@link rankOf}. Within a rank, earlier findings precede later ones that they
 * may have caused.
 */
export function inOrder(a: Finding, b: Finding): number {
  return (
    rankOf(a) - rankOf(b) ||
    compare(a.since ?? Number.POSITIVE_INFINITY, b.since ?? Number.POSITIVE_INFINITY) ||
    compare(a.code, b.code) ||
    compare(a.node, b.node) ||
    compare(a.subject, b.subject)
  )
}

/** Returns 0 for a known cause, 1 for a symptom, and 2 for a metric alert. */
export function vagueness(finding: Pick<Finding, 'code'>): number {
  return isFigure(finding) ? 2 : Number(isDegradation(finding))
}

function compare<T extends number | string>(a: T, b: T): number {
  return Number(a > b) - Number(a < b)
}

interface BadCases extends WorkSubject {
  /** Only the nodes of this service supply cases and traces. Work of any kind may have it. */
  readonly service?: string | undefined
  readonly symptom: 'failed' | 'slow'
  /** Set if the bad work has not failed by itself. Such work has traces, but no sampled cases. */
  readonly lost?: 'refused' | 'abandoned' | undefined
}
