/** A running system, as the player of a case sees it. */
import type { Alert, Problem } from '../../../../src/core/wire/index.ts'
import type { Page } from './pager.ts'
import type { Tally } from './program.ts'
import type { Step } from './steps.ts'
import type { Service } from './system.ts'

/** Users give up after this time. */
export const USER_TIMEOUT_MS = 10_000
/** A server that has left its balancer gets this long to finish its requests. */
export const DRAIN_MS = 2_000
/** Every HTTP service has this route, which is asked at this interval. */
export const HEALTH = { route: 'GET /health', everyMs: 2_000 } as const

/** What an operator sees, with the names of instances in place of the ids of their nodes. */
export interface Sight {
  readonly problems: readonly Problem[]
  readonly alerts: readonly Pick<Alert, 'message' | 'problem_id'>[]
  /** All notifications that any node has sent so far. */
  readonly pages?: readonly Page[]
}

export interface Stage extends AsyncDisposable {
  nowMs(): number
  /** Lets time pass. Only the player's main loop calls this. */
  pass(ms: number): Promise<void>
  /** Sets a timer for work beside the main loop. It does not fire after the stage has closed. */
  after(ms: number, work: () => void): void
  /** Sends one request as a user. */
  visit(entry: Service, id: number): Promise<unknown>
  apply(step: Exclude<Step, { do: 'multiplyUsers' | 'wait' }>): Promise<void>
  /** Returns undefined if the node has not answered. */
  look(): Promise<Sight | undefined>
  /** Returns the tally of each instance that has ever run. */
  tallies(): ReadonlyMap<string, Tally>
}

/** Returns a copy of the sight in which each of these addresses is replaced by its name. */
export function withNames(sight: Sight, names: ReadonlyMap<string, string>): Sight {
  const addresses = [...names.keys()].map((address) => RegExp.escape(address))
  const pattern = new RegExp(`(?:${addresses.join('|')})(?!\\d)`, 'g')
  return JSON.parse(JSON.stringify(sight).replace(pattern, (found) => names.get(found) ?? found))
}
