/**
 * What the node that was named knows of its fabric: the list that its dashboard shows, and of how
 * many nodes it is not known yet.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { comparedFindings } from '../../telemetry/index.ts'
import { bodyIfAny } from '../monitoring/answers.ts'
import type { MonitorClient } from '../monitoring/client.ts'
import { listAt, numberAt, textAt } from '../output/json-value.ts'

export interface KnownProblems {
  readonly problems: Parameters<typeof comparedFindings>[1]
  /** Nodes that have not said yet whether something is wrong. */
  readonly pending: number
}

/**
 * A node looks at itself for the first time five seconds after its start, and asks the others then.
 */
const PATIENCE_MS = 8_000
const PAUSE_MS = 500

/**
 * Undefined: the node keeps no such list.
 * @param isPatient wait a few seconds where nothing is wrong as far as the node knows, and it does
 *   not know all
 */
export async function knownProblems(
  client: MonitorClient,
  isPatient: boolean,
): Promise<KnownProblems | undefined> {
  const untilMs = performance.now() + (isPatient ? PATIENCE_MS : 0)
  for (;;) {
    const known = await askOnce(client)
    const isEnough =
      known === undefined ||
      known.pending === 0 ||
      known.problems.length > 0 ||
      performance.now() > untilMs
    if (isEnough) return known
    await sleep(PAUSE_MS)
  }
}

async function askOnce(client: MonitorClient): Promise<KnownProblems | undefined> {
  const body = await bodyIfAny(client, '/mgmt/v1/problems?limit=1000')
  if (textAt(body, 'health', 'status') === undefined) return undefined
  return {
    problems: listAt(body, 'problems') as KnownProblems['problems'],
    pending: numberAt(body, 'health', 'nodes_pending') ?? 0,
  }
}
