/**
 * Types that describe a cluster's recovery, both as stored internally and as applications see it.
 */
import type { Condition } from './conditions.ts'
import type { Judgement, SeenNode, Strategy } from './judgement.ts'

/** Reports on a node's links to other clusters, for applications in the same process. */
export interface NodeRecovery {
  /**
   * Lists the clusters that currently have problems. `mpreg explain recovery CLUSTER` shows the
   * history of each.
   */
  clusters(): readonly ClusterTrouble[]
}

export interface ClusterTrouble {
  /** The cluster's id, or the URL of a configured peer that has never responded. */
  readonly cluster: string
  readonly condition: Condition
  /** When the problem began, in Unix seconds. */
  readonly since: number
  /** The current strategy, or undefined if only the other cluster can fix the problem. */
  readonly step: Strategy | undefined
  readonly doing: string
  readonly next: string
}

/** The recovery history of a cluster, or of a node whose cluster is not known yet. */
export interface Recovery {
  readonly subject: string
  /**
   * When the current problem began or, for a healthy cluster, when the last one ended, in Unix
   * seconds.
   */
  since: number
  judgement: Judgement
  nodes: readonly SeenNode[]
  /** The steps taken, oldest first. */
  readonly steps: RecoveryStep[]
}

export interface RecoveryStep {
  /** Time of the step, in Unix seconds. */
  readonly at: number
  /** The strategy that was applied, or undefined if there was nothing left to do. */
  readonly strategy: Strategy | undefined
  readonly text: string
}
