/**
 * What the queried node knows about its fabric: the problem list that its dashboard shows, and how
 * many nodes have not reported yet.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { comparedFindings } from '../../../observe/diagnosis/index.ts'
import { bodyIfAny } from '../monitoring/answers.ts'
import type { MonitorClient } from '../monitoring/client.ts'
import { listAt, numberAt, textAt } from '../output/json-value.ts'
import { withProfiledPlace } from '../work/profile.ts'

export interface KnownProblems {
  readonly problems: Parameters<typeof comparedFindings>[1]
  /** The number of nodes that have not yet reported whether they have problems. */
  readonly pending: number
}

/**
 * How long to wait for pending reports. A node runs its first self-check five seconds after it
 * starts, and only then queries the other nodes.
 */
const PENDING_WAIT_MS = 8_000
const POLL_INTERVAL_MS = 500

/**
 * Fetches the node's problem list. Returns undefined if the node does not keep one.
 * @param isPatient Whether to wait a few seconds if the node knows of no problems but some nodes
 *   have not reported yet.
 */
export async function knownProblems(
  client: MonitorClient,
  isPatient: boolean,
): Promise<KnownProblems | undefined> {
  const untilMs = performance.now() + (isPatient ? PENDING_WAIT_MS : 0)
  for (;;) {
    const known = await askOnce(client)
    const isEnough =
      known === undefined ||
      known.pending === 0 ||
      known.problems.length > 0 ||
      performance.now() > untilMs
    if (isEnough) return known
    await sleep(POLL_INTERVAL_MS)
  }
}

async function askOnce(client: MonitorClient): Promise<KnownProblems | undefined> {
  const body = await bodyIfAny(client, '/mgmt/v1/problems?limit=1000')
  if (textAt(body, 'health', 'status') === undefined) return undefined
  const problems = listAt(body, 'problems') as KnownProblems['problems']
  return {
    problems: await Promise.all(problems.map((one) => withProfiledPlace(client, one))),
    pending: numberAt(body, 'health', 'nodes_pending') ?? 0,
  }
}
