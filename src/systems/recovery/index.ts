/**
 * recovery: what a node does about other clusters that are slow, refuse or can not be reached, and
 * how it explains that. Start at running-recovery.ts; judgement.ts decides what is wrong.
 */
export type { ClusterTrouble, NodeRecovery } from './recovery.ts'
