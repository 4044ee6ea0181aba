/**
 * The views that nodes share only within their own cluster: audit records, tokens, log lines and
 * settings.
 */

import type { NodeTokens } from '../../../cluster/tokens/index.ts'
import { tokensSystem } from '../../../cluster/tokens/system.ts'
import type { NodeRow } from '../../../core/wire/index.ts'
import type { Audit } from '../../../observe/audit/index.ts'
import type { ManagementViews } from '../../../observe/http-api/index.ts'
import type { Asking, RunningFabric, SettingsInForce } from '../../host/index.ts'
import type { LogSwitches } from '../common/log-switches.ts'
import { createFabricAudit } from '../fabric/fabric-audit.ts'
import { createFabricTokens } from '../fabric/fabric-tokens.ts'
import { createNodeLogs } from '../nodes/node-logs.ts'
import { createNodeSettings } from '../nodes/node-settings.ts'
import type { NodeTable } from '../nodes/node-table.ts'
import type { SelfAnswers } from './own-answers.ts'

export interface ClusterViewsDeps {
  readonly running: RunningFabric
  readonly log: LogSwitches
  readonly settings: SettingsInForce
  readonly nodes: NodeTable
  readonly audit: Audit
  readonly asking: Asking<SelfAnswers>
  others(isWanted: (row: NodeRow) => boolean): readonly NodeRow[]
}

export function createClusterViews(deps: ClusterViewsDeps) {
  const { asking, log, nodes: table, others, running, settings } = deps
  const { host, nodeId } = running
  const { clusterId } = host.settings
  const signedTokens = host.systems.of(tokensSystem).api as NodeTokens
  const audit = createFabricAudit({ asking, audit: deps.audit, clusterId, nodeId, others })
  const tokens = createFabricTokens({ asking, clusterId, others, tokens: signedTokens })
  const logs = createNodeLogs({ nodeId, settings: host.settings, log, table, asking })
  const configured = createNodeSettings({ running, settings, log, table, asking })
  return {
    answers: { ...audit.answers, ...tokens.answers, ...logs.answers, ...configured.answers },
    views: {
      audit: audit.view,
      tokens: tokens.view,
      log: logs.view,
      settings: configured.views,
    } satisfies Partial<ManagementViews>,
  }
}
