/**
 * Twelve incidents of a box office: eight in its application, and four in its fabric. The comment
 * above each gives the two parts of a whole answer, the severity and the next step.
 */
import type { Incident } from '../harness/scenario.ts'
import {
  idleTransactionsEnded,
  isolationRaised,
  snapshotFails,
  viewRefreshBlocks,
} from './databases.ts'
import {
  membersScaledAway,
  partnerLimitsRequests,
  peerTokenReplaced,
  tunnelDelayed,
} from './fabric.ts'
import {
  idleConnectionsReset,
  payoutsStayPending,
  producerAhead,
  variableMissing,
} from './services.ts'

export const TICKET_INCIDENTS: readonly Incident[] = [
  peerTokenReplaced,
  membersScaledAway,
  tunnelDelayed,
  partnerLimitsRequests,
  payoutsStayPending,
  isolationRaised,
  idleTransactionsEnded,
  viewRefreshBlocks,
  snapshotFails,
  idleConnectionsReset,
  variableMissing,
  producerAhead,
]
