/**
 * Twelve incidents and two harmless events of one shop. The first problem of an incident must name
 * the whole cause and the right next step, and must be critical in a total outage.
 */
import type { Incident } from '../harness/scenario.ts'
import { carefulMigration, paymentBlip } from './controls.ts'
import {
  clientLeaked,
  columnRenamed,
  migrationQueued,
  passwordRotated,
  standbyBehind,
} from './database.ts'
import { cacheEvicted, deadEndpoint, modelRetired, smtpStalls } from './services.ts'
import { resultTooLarge, webhookLoop, workerForgotten } from './workflows.ts'

export const SHOP_INCIDENTS: readonly Incident[] = [
  columnRenamed,
  passwordRotated,
  deadEndpoint,
  resultTooLarge,
  modelRetired,
  workerForgotten,
  clientLeaked,
  migrationQueued,
  standbyBehind,
  cacheEvicted,
  smtpStalls,
  webhookLoop,
  paymentBlip,
  carefulMigration,
]
