/**
 * The state of a message that is being sent to several clusters: which were asked, which have
 * voted, and which have the message.
 */
import type { ClusterOutcome, ClusterSendFailure, ClusterSendResult } from '../../../wire/index.ts'
import { agreedShare, type BallotRules, type Voter } from './ballot.ts'

/** The state of one target cluster. */
export type Target = { -readonly [K in keyof ClusterOutcome]: ClusterOutcome[K] } & {
  /** The node that is asked to vote. A repeated request goes to the same node. */
  node: string | undefined
  /** A digest of the cluster's vote, used to detect a contradictory second vote. */
  proof: string | undefined
}

export type DispatchState = 'waits' | 'votes' | 'delivers' | 'over'

/** The data that is kept to explain a dispatch. It does not include the message. */
export interface DispatchRecord {
  readonly id: string
  readonly queue: string
  /** The id of the vote, or null if the clusters do not vote. */
  readonly consensusId: string | null
  readonly rules: BallotRules | undefined
  readonly targets: ReadonlyMap<string, Target>
  /** When the dispatch started, in Unix seconds. */
  readonly startedAt: number
  state: DispatchState
  failure: DispatchFailure | undefined
}

export interface DispatchFailure {
  readonly code: ClusterSendFailure
  readonly text: string
}

export function resultOf(record: DispatchRecord, now: number): ClusterSendResult {
  const clusters = [...record.targets.values()].map(
    ({ node: _, proof: __, ...outcome }): ClusterOutcome => outcome,
  )
  const having = (wanted: boolean) =>
    clusters.flatMap(({ cluster_id, delivered }) => (delivered === wanted ? [cluster_id] : []))
  return {
    success: record.failure === undefined,
    dispatch_id: record.id,
    consensus_id: record.consensusId,
    delivered_clusters: having(true),
    failed_clusters: having(false),
    error_code: record.failure?.code ?? null,
    error_message: record.failure?.text ?? null,
    delivery_timestamp: now,
    clusters,
  }
}

/** Describes the state of the vote, including which clusters have not agreed and why. */
export function tallyText({ rules, targets }: Pick<DispatchRecord, 'rules' | 'targets'>): string {
  const percent = (share: number) => `${Math.round(share * 100)} %`
  const said = (wanted: Voter['vote'], text: string) => {
    const those = [...targets.values()].filter(({ vote }) => vote === wanted)
    return those.length === 0
      ? []
      : [
          `${text} ${those.map(({ cluster_id, problem }) => `${cluster_id}${problem === null ? '' : ` (${problem})`}`).join(', ')}`,
        ]
  }
  return [
    `clusters with ${percent(agreedShare(targets.values()))} of the weight agreed, and ${percent(rules?.quorum ?? 1)} are needed`,
    ...said('no', 'no from'),
    ...said('contradictory', 'two different answers from'),
    ...said(null, 'no answer from'),
  ].join('; ')
}
