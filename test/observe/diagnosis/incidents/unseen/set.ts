/**
 * Incidents of ordinary web applications on three replicas. They and their truths were written from
 * the user guides, without reading the detectors or seeing a diagnosis.
 */
import type { Incident } from '../harness/scenario.ts'
import {
  delayInWrongUnit,
  retiredWorkerReturns,
  timeoutTooTight,
  webhooksRefused,
} from './background.ts'
import {
  connectionChurn,
  emojiRefused,
  preparedStatementsLeak,
  transactionAwaitsPool,
} from './databases.ts'
import { diskFull, threadPoolTaken } from './hosts.ts'
import { blockingPopShared, redisMemoryFull } from './redis.ts'

export const UNSEEN_INCIDENTS: readonly Incident[] = [
  redisMemoryFull,
  preparedStatementsLeak,
  blockingPopShared,
  emojiRefused,
  transactionAwaitsPool,
  diskFull,
  connectionChurn,
  threadPoolTaken,
  webhooksRefused,
  timeoutTooTight,
  retiredWorkerReturns,
  delayInWrongUnit,
]
