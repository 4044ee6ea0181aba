/**
 * Tenants take turns at a limit, each in its own lane. A child without a `fairKey` inherits the
 * lane of its parent, but not the key, which would also change how its queue treats it.
 */
import { hash64 } from '../../core/base/index.ts'
import { LANE_CHARACTERS } from '../wire/browser.ts'
import type { RunStore } from './run-store.ts'

const LANE_HEADER = 'x-mpreg-run-lane'
const NO_TENANT = '0'.repeat(LANE_CHARACTERS)

export function laneOf({ fairKey, message }: RunStore): string {
  const hash = fairKey ? hash64(fairKey)[0] : Number(`0x${message.headers[LANE_HEADER]}`) >>> 0
  return hash.toString(16).padStart(LANE_CHARACTERS, '0')
}

/** Returns the headers for a child of this run. */
export function laneHeaders(parent: RunStore): Readonly<Record<string, string>> {
  const lane = laneOf(parent)
  return lane === NO_TENANT ? {} : { [LANE_HEADER]: lane }
}
