/**
 * Twelve incidents of a marketplace, which adds sellers and auctions to the application of `shop`.
 * Each expected answer follows from the fault alone, and is judged as in that set.
 */
import type { Incident } from '../harness/scenario.ts'
import {
  commitsAwaitStandby,
  crawlerFillsPool,
  ledgerPartitionMissing,
  lockSpansRequest,
  rowsHidden,
} from './database.ts'
import { bodyLimitDropped, queueLeftPaused } from './operations.ts'
import { redisMutexOrphaned, scriptsFlushed } from './redis.ts'
import { callbacksUnauthorized, cursorIgnored, tokenRefreshFails } from './services.ts'

export const MARKETPLACE_INCIDENTS: readonly Incident[] = [
  lockSpansRequest,
  commitsAwaitStandby,
  ledgerPartitionMissing,
  rowsHidden,
  crawlerFillsPool,
  scriptsFlushed,
  redisMutexOrphaned,
  tokenRefreshFails,
  callbacksUnauthorized,
  cursorIgnored,
  queueLeftPaused,
  bodyLimitDropped,
]
