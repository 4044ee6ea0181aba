/** Six incidents, in each of which the fabric itself refuses something. */
import type { Incident } from '../harness/scenario.ts'
import {
  callerNotAllowed,
  routeBackFiltered,
  routeHeldDown,
  signingKeyReplaced,
} from './clusters.ts'
import { answersTooLarge, drainForgotten } from './placement.ts'

export const FEDERATION_INCIDENTS: readonly Incident[] = [
  drainForgotten,
  answersTooLarge,
  signingKeyReplaced,
  routeHeldDown,
  callerNotAllowed,
  routeBackFiltered,
]
