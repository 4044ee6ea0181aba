/** Four incidents that concern events, encryption, rare work and the network of one replica. */
import type { Incident } from '../harness/scenario.ts'
import { eventFieldMoved, keyDiffers, oneLinkResets, quietCheckoutFails } from './incidents.ts'

export const SUBSCRIPTION_INCIDENTS: readonly Incident[] = [
  eventFieldMoved,
  keyDiffers,
  quietCheckoutFails,
  oneLinkResets,
]
