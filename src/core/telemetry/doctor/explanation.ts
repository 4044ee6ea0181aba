/**
 * An explanation says what a node would do about a function, route, peer, topic or system resource,
 * which candidates it considered, and why.
 */

/** The kinds that every node can explain, plus any that systems declare. */
export type ExplanationKind = 'function' | 'route' | 'peer' | 'topic' | (string & {})

export interface Explanation {
  readonly kind: ExplanationKind
  readonly name: string
  /** The outcome in one word. */
  readonly verdict: string
  /** The reason for the verdict, in one sentence. */
  readonly reason: string
  /** The time since which the verdict has applied, in Unix seconds, or null if unknown. */
  readonly since: number | null
  /** For a peer, its current state followed by past events, oldest first. */
  readonly evidence?: readonly Evidence[]
  /** The chosen candidate first, then the others that qualify, then the rest. */
  readonly candidates: readonly ExplainedCandidate[]
  /** For a route whose hops were asked, how far a call gets. */
  readonly walk?: {
    /** Either `arrives`, or the reason why the walk has ended. */
    readonly outcome: string
    /** The nodes that have answered on the way, in order. */
    readonly hops: readonly { readonly node_id: string; readonly cluster_id: string }[]
    /** The node at fault, or the one at which the view ends. */
    readonly at?: { readonly node_id: string; readonly cluster_id: string }
    readonly summary: string
    readonly remedy?: string
  }
  /** Commands that show more detail. */
  readonly next: readonly string[]
}

export interface Evidence {
  /**
   * The part of the node that provides the evidence: `link`, `dialling`, `failure detection` or
   * `list of peers`.
   */
  readonly what: string
  /** The time of the event in Unix seconds, or null if this describes the current state. */
  readonly at: number | null
  /** A short description. */
  readonly text: string
}

export interface ExplainedCandidate {
  /** A node, or a path of clusters. */
  readonly id: string
  readonly cluster_id: string | null
  readonly qualifies: boolean
  readonly chosen: boolean
  /** Why the candidate does not qualify, or why it was chosen or passed over. */
  readonly reasons: readonly ExplainedReason[]
  /** The data on which the candidate was assessed, such as version, load and score. */
  readonly facts: Readonly<Record<string, unknown>>
}

export interface ExplainedReason {
  /** A stable, machine-readable code for the reason. */
  readonly code: string
  /** The reason as a phrase whose implied subject is the candidate. */
  readonly text: string
}

/**
 * Sorts the chosen candidate first, followed by those that qualify. The order is otherwise
 * preserved.
 */
export function inOrderOfChoice(candidates: readonly ExplainedCandidate[]): ExplainedCandidate[] {
  return [...candidates].sort(
    (a, b) => Number(b.chosen) - Number(a.chosen) || Number(b.qualifies) - Number(a.qualifies),
  )
}
