/**
 * Assembles the actions of a running node: the action table, and the parts that execute orders
 * locally or forward them.
 */

import type { ActionSubject } from '../../../cluster/contract/index.ts'
import type { AuditRecord, NodeRow } from '../../../core/wire/index.ts'
import type { Audit } from '../../../observe/audit/index.ts'
import type { ManagementCommand } from '../../../observe/http-api/index.ts'
import type { Silences } from '../../../observe/silences/index.ts'
import { silencesSystem } from '../../../observe/silences/system.ts'
import type { Asking, OwnAsking } from '../../host/index.ts'
import { type ActionAnswers, ActionOrders } from '../actions/action-orders.ts'
import { ActionRunner } from '../actions/action-runner.ts'
import { type ActionSource, ActionTable } from '../actions/action-table.ts'
import { ActionTargets } from '../actions/action-targets.ts'
import { neededBecause, reportedRows } from '../actions/needed-node.ts'
import { nodeActions } from '../actions/node-actions.ts'
import type { NodeControl } from '../actions/node-control.ts'
import { type ProblemControl, problemActions } from '../actions/problem-actions.ts'
import { revertCommand } from '../actions/reverts.ts'
import { type SilenceControl, silenceActions } from '../actions/silence-actions.ts'
import { clientActions, clientSubject } from '../clients/client-actions.ts'
import type { ClientControl } from '../clients/client-control.ts'
import type { NodeTable } from '../nodes/node-table.ts'
import type { SelfAnswers } from './own-answers.ts'

export interface OwnActionsDeps {
  readonly node: NodeControl & { readonly name: string; readonly nodes: NodeTable }
  readonly audit: Audit
  readonly clients: ClientControl
  readonly problems: ProblemControl
  readonly asking: OwnAsking<SelfAnswers>
  /** Queries other nodes, with a timeout long enough for an action. */
  readonly patient: Asking<ActionAnswers>
  /** Returns the audit records of all nodes in the cluster, newest first. */
  records(): Promise<readonly AuditRecord[]>
}

export interface OwnActions {
  readonly table: ActionTable
  readonly orders: ActionOrders
  readonly commands: readonly ManagementCommand[]
  readonly runner: ActionRunner
}

export function createOwnActions(deps: OwnActionsDeps): OwnActions {
  const { audit, patient } = deps
  const { nodes, running } = deps.node
  const { fabric, host, nodeId } = running
  const { env, settings } = host
  const { clusterId } = settings
  const table = new ActionTable(sourcesOf(deps), settings.mgmtDisabledActions)
  const targets = new ActionTargets({
    nodeId,
    clusterId,
    fabric,
    nodes,
    actions: table,
    asking: patient,
  })
  const runner = new ActionRunner({
    env,
    settings,
    table,
    audit,
    neededBecause: () => neededNow(deps),
    replacedSettings: running.host.replacedSettings,
    readOnlyBecause: host.storage.open()?.passive?.readOnlyBecause,
  })
  const orders = new ActionOrders({
    env,
    nodeId,
    table,
    targets,
    runner,
    asking: patient,
    refusalOf: running.remote.admission.requestRefusal,
  })
  const revert = revertCommand({ table, targets, orders, audit, records: deps.records })
  return { table, orders, commands: [...orders.commands, revert], runner }
}

function sourcesOf({ clients, node, problems }: OwnActionsDeps): ActionSource[] {
  const { name, nodes, running } = node
  const { systems } = running.host
  const silencing: SilenceControl = {
    silences: systems.of(silencesSystem).api as Silences,
    name,
    nodes: () => nodes.rows(),
  }
  return [
    { actions: nodeActions, api: () => node },
    { actions: problemActions, api: () => problems },
    { actions: silenceActions, api: () => silencing },
    {
      actions: clientActions,
      subjects: { client: clientSubject as ActionSubject },
      api: () => clients,
    },
    ...systems.views.map(({ definition }) => ({
      ...(definition.actions && { actions: definition.actions }),
      ...(definition.subjects && { subjects: definition.subjects }),
      capability: definition.capability,
      api: () => systems.of(definition).api,
    })),
  ]
}

/** Returns why this node cannot be taken out of service now, or undefined if it can. */
async function neededNow({ asking, node }: OwnActionsDeps): Promise<string | undefined> {
  const { edges, nodes, running } = node
  const { host, nodeId } = running
  const { drain, settings, systems } = host
  if (drain.isOn) return undefined
  const { clusterId } = settings
  const isSibling = ({ cluster_id, node_id, status }: NodeRow): boolean =>
    cluster_id === clusterId && node_id !== nodeId && status !== 'unavailable'
  const known = nodes.rows()
  const asked = known.filter(isSibling).map(({ node_id }) => node_id)
  // Clear the cached answers, because another node may have been drained since it last responded.
  asking.forget()
  const reports = await asking.askAll(asked, 'detail')
  const rows = reportedRows(known, reports)
  const siblings = rows.filter((row) => isSibling(row) && row.status !== 'drained')
  const answers = reports.filter(({ nodeId: id }) => siblings.some(({ node_id }) => node_id === id))
  return neededBecause({
    nodeId,
    clusterId,
    nodes: rows,
    majorities: systems.majorities(),
    edges: edges(),
    siblingLinks:
      answers.length < siblings.length ? undefined : answers.flatMap(({ answer }) => answer.links),
  })
}
