/** What the doctor finds: a fault, where it is, what shows it, and what to do. */
import type { Acknowledgement, Silence, Subject } from '../../wire/index.ts'

/** `info` is no fault: somebody may have made a slip. */
export const SEVERITIES = ['critical', 'warning', 'info'] as const
export type Severity = (typeof SEVERITIES)[number]

export interface Finding {
  /** Of the problem, where the node that was asked knows it. */
  readonly id?: string
  /** Unix seconds since when, where that is known. */
  readonly since?: number
  readonly severity: Severity
  /** Stable name of the kind of fault: one of {@link FINDING_CODES}, or of a system. */
  readonly code: string
  /** The node at fault, or where the fault shows when no single node is. */
  readonly node: string
  /** What it is about: a peer, a function, a cluster. */
  readonly subject: string
  /** Separates it from what has the same subject elsewhere: the cluster of a queue. */
  readonly place?: string
  /** One sentence. */
  readonly summary: string
  /** What the sentence names that has a page of its own. */
  readonly subjects: readonly Subject[]
  /** What was seen, each line by one node. */
  readonly evidence: readonly string[]
  /** One sentence: what to do. */
  readonly remedy: string
  /** What shows more, or does it. */
  readonly command: string
  /**
   * Whose machine the command is for: a node, or the address of a client. Absent: it does the same
   * on any.
   */
  readonly machine?: string
  /** Who has taken note of it already. */
  readonly acknowledged?: Acknowledgement
  /** The planned work that it belongs to. */
  readonly silenced?: Silence
}

/**
 * Those of the node itself. docs/operate/operations.md lists them, and those of the systems after
 * them.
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
  'policy_blocks_route',
  'publication_refused',
  // routes and keys
  'hop_budget_exhausted',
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
] as const
export type FindingCode = (typeof FINDING_CODES)[number]

/** The symptoms that the detectors report. They need no rule for the fault behind them. */
const DEGRADATION_CODES = [
  'work_failing',
  'work_slower',
  'work_waiting',
  'work_larger',
  'work_stopped',
  'work_surged',
  'work_lost',
  'topic_unheard',
  'cache_missing',
  'node_slower',
] as const
export type DegradationCode = (typeof DEGRADATION_CODES)[number]
export const DETECTOR_CODES = [...DEGRADATION_CODES, 'limit_near'] as const

/** A finding in the making, and how it relates to others. */
export interface Suspicion extends Finding {
  /** Nodes that are unhealthy because of it; default: `node`, where it is about that node. */
  readonly nodes?: readonly string[]
  /**
   * What many nodes with this fault are or do, after their number: `nodes have a clock that is
   * off`. Absent: each is a fault of its own.
   */
  readonly many?: string
  /** Too little to be a problem by itself: it is listed only where it explains one. */
  readonly minor?: boolean
  /** A sentence that is added to the summary if no other fault explains this one. */
  readonly unexplained?: string
  /** A sentence that only this node can contribute. It is added to whichever summary is chosen. */
  readonly detail?: string
  /** The sentence of the summary that names the change which this fault followed. */
  readonly afterChange?: string
  /** Nodes that show by any later sign of life that it is wrong, or over. */
  readonly refutedBy?: readonly string[]
  /** Alerts about the same fault, by their ids at the node that says so. */
  readonly alerts?: readonly string[]
  /** When an acknowledgement was last taken back, Unix seconds: earlier ones no longer count. */
  readonly withdrawnAt?: number
  /**
   * What this fault brings about, as `kind:name`. What it explains stands below it: root-causes.ts
   * has the rule.
   */
  readonly causes?: readonly string[]
  /** By which it is recognised as brought about by another, the likeliest first. */
  readonly effects?: readonly string[]
  /**
   * What a figure consists of: the effect that each part would be, and its share, of 1. Parts that
   * come of one fault count together.
   */
  readonly parts?: readonly { readonly effect: string; readonly share: number }[]
  /**
   * When the fault acted, if it did so for moments only. It explains nothing else. Absent: it
   * lasts.
   */
  readonly acted?: readonly Period[]
  /** At which times the fault was seen, Unix seconds, of the last few. Absent: it lasts. */
  readonly seenAt?: readonly number[]
}

/** Unix seconds. */
export interface Period {
  readonly from: number
  readonly until: number
}

/** Faults with the same key are one, whoever saw them. */
export function faultKey({
  code,
  place = '',
  subject,
}: Pick<Suspicion, 'code' | 'place' | 'subject'>): string {
  return `${code}\n${subject}\n${place}`
}

/**
 * The worst first. Of those, figures come after what may drive them there, and what began first
 * before what may have come of it.
 */
export function inOrder(a: Finding, b: Finding): number {
  return (
    SEVERITIES.indexOf(a.severity) - SEVERITIES.indexOf(b.severity) ||
    vagueness(a) - vagueness(b) ||
    compare(a.since ?? Number.POSITIVE_INFINITY, b.since ?? Number.POSITIVE_INFINITY) ||
    compare(a.code, b.code) ||
    compare(a.node, b.node) ||
    compare(a.subject, b.subject)
  )
}

/** An alert on a rate or a load: it says how much goes wrong, and never why. */
export function isFigure({ code }: Pick<Finding, 'code'>): boolean {
  return code === 'alert_active'
}

/** Whether a detector measured this symptom, as opposed to a rule that recognised a cause. */
export function isDegradation({ code }: Pick<Finding, 'code'>): boolean {
  return DEGRADATION_CODES.some((known) => known === code)
}

/** Among problems of one severity, known causes come first, then symptoms, and then figures. */
export function vagueness(finding: Pick<Finding, 'code'>): number {
  return isFigure(finding) ? 2 : Number(isDegradation(finding))
}

function compare<T extends number | string>(a: T, b: T): number {
  return Number(a > b) - Number(a < b)
}
