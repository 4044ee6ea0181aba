/**
 * Adds the error that ended a node's previous process to what other nodes say about its crashes.
 */

import type { Finding } from '../../../core/telemetry/index.ts'
import {
  asSentence,
  CRASH_RESTARTS_SECONDS,
  commands,
  subjects,
  UNKNOWN_ERROR,
} from '../../../core/telemetry/index.ts'

export interface ProcessCrash {
  /** Unix seconds. */
  readonly at: number
  readonly error: string
}

/** A single crash is no problem, so the finding shows only when it joins that of another node. */
export function findingsOfCrash(
  crash: ProcessCrash | undefined,
  nodeId: string,
  now: number,
): Finding[] {
  if (crash === undefined || now - crash.at > CRASH_RESTARTS_SECONDS) return []
  return [
    {
      code: 'node_restarting',
      severity: 'info',
      minor: true,
      node: nodeId,
      subject: nodeId,
      summary: `Node ${nodeId} has crashed.`,
      detail: asSentence(`Its last process ended with an uncaught error: ${crash.error}`),
      subjects: [subjects.node(nodeId)],
      evidence: [],
      remedy: UNKNOWN_ERROR,
      command: commands.explainPeer(nodeId),
    },
  ]
}
