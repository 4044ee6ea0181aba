/** Creates the parts that serve the logs and traces of all nodes, and that name their gaps. */
import type { Audit } from '../../../observe/audit/index.ts'
import { auditSystem } from '../../../observe/audit/system.ts'
import type { Asking } from '../../host/index.ts'
import type { NodeRecords, NodeRecordsDeps } from '../answers/node-records.ts'
import type { SelfAnswers } from '../answers/own-answers.ts'
import type { LogSwitches } from '../common/log-switches.ts'
import type { EvidenceKeeper } from '../evidence/evidence-keeper.ts'
import { ProblemTraces } from '../evidence/problem-traces.ts'
import { StoredEvidence } from '../evidence/stored-evidence.ts'
import { FabricGaps } from '../gaps/fabric-gaps.ts'
import { Lifetimes } from '../gaps/lifetimes.ts'
import { FabricLogs } from '../logs/fabric-logs.ts'
import { FabricTraces } from '../traces/fabric-traces.ts'

export interface EvidenceDeps extends NodeRecordsDeps {
  readonly log: LogSwitches
  readonly keeper: EvidenceKeeper
}

export function createEvidence(
  { keeper, log, node, running }: EvidenceDeps,
  { details, history, table }: NodeRecords,
  asking: Asking<SelfAnswers>,
) {
  const { fabric, host, nodeId } = running
  const { env, settings, systems } = host
  const { monitoringUrl, nameOf } = details
  const audit = systems.of(auditSystem).api as Audit
  const own = { clock: env.clock, nodeId, clusterId: settings.clusterId, asking }
  const lifetimes = new Lifetimes({ ...own, fabric, table })
  const endOf = (instanceId: string) => lifetimes.endOf(instanceId)
  const stored = new StoredEvidence({ running, keeper, startedAt: node.startedAt, endOf })
  const problemTraces = new ProblemTraces({
    service: running.host.service,
    clock: env.clock,
    examples: host.work.examples,
    keeper,
  })
  const logs = new FabricLogs(running, table, { env, audit, log: log.log, monitoringUrl }, stored)
  const gaps = new FabricGaps({ ...own, lifetimes, history })
  const traces = new FabricTraces(running, { table, logs, gaps, stored, nameOf })
  return { gaps, lifetimes, logs, problemTraces, traces }
}
