/**
 * Twelve incidents of the shop, for an operator to investigate with the command line. The doctor of
 * 0.7 missed the first six. The others were written without regard to what traces and logs show.
 */
import type { Incident } from '../harness/scenario.ts'
import { creditUsedUp, historyImported } from './accounts.ts'
import { poolerTaken, retryHitsOwnRow } from './billing.ts'
import { forcedGc, oneProductFails, refreshCrashes } from './catalog.ts'
import { dateUnparsed, dnsDelayed, ratesTruncated } from './checkout.ts'
import { clockBehind, converterHangs } from './media.ts'

export const EVIDENCE_INCIDENTS: readonly Incident[] = [
  clockBehind,
  poolerTaken,
  dnsDelayed,
  converterHangs,
  forcedGc,
  oneProductFails,
  ratesTruncated,
  retryHitsOwnRow,
  historyImported,
  refreshCrashes,
  dateUnparsed,
  creditUsedUp,
]
