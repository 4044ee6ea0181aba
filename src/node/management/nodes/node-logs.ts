/**
 * Serves the latest log lines of any node in this cluster, whichever node receives the request.
 *
 * Lines can name people and contain errors thrown by applications. Each node therefore shows them
 * only to callers who could read them at its own monitoring service: holders of a cluster token,
 * and anyone whom that service admits without a token.
 */
import { isLoopbackHost } from '../../../core/base/index.ts'
import type { Settings } from '../../../core/settings/index.ts'
import type { NodeLog } from '../../../core/wire/index.ts'
import {
  type LogAsker,
  type ManagementViews,
  type NodeLogQuestion,
  RequestRefusal,
} from '../../../observe/http-api/index.ts'
import type { Asking } from '../../host/index.ts'
import type { LogSwitches } from '../common/log-switches.ts'
import { resolveNode } from './find-node.ts'
import type { NodeTable } from './node-table.ts'

/**
 * The query between nodes for log lines. This is a type and not an interface, because its members
 * are looked up by query name.
 */
export type LogAnswers = {
  /** Returns this node's log, or undefined if the asking node belongs to another cluster. */
  log(question: NodeLogQuestion, askingCluster?: string): NodeLog | TokenNeeded | undefined
}

export interface TokenNeeded {
  readonly needs_token: true
}

type ServiceSettings = Pick<
  Settings,
  'host' | 'monitoringHost' | 'monitoringLocalAccess' | 'monitoringRequireToken'
>

export interface NodeLogsDeps {
  readonly nodeId: string
  readonly settings: ServiceSettings & Pick<Settings, 'clusterId'>
  readonly log: LogSwitches
  readonly table: Pick<NodeTable, 'row' | 'rows'>
  readonly asking: Pick<Asking<LogAnswers>, 'ask'>
}

export function createNodeLogs({ asking, log, nodeId, settings, table }: NodeLogsDeps): {
  readonly answers: LogAnswers
  readonly view: ManagementViews['log']
} {
  const { clusterId } = settings

  function own({ level, limit, scope }: NodeLogQuestion): NodeLog {
    const { debug_scopes, level: current } = log.status()
    const lines = log.log.lines({
      limit,
      ...(level !== null && { level }),
      ...(scope !== null && { scope }),
    })
    return { level: current, debug_scopes, until: log.until, lines }
  }

  return {
    answers: {
      log(question, askingCluster) {
        if (askingCluster !== clusterId) return undefined
        return isOpenTo(question.asker, settings) ? own(question) : { needs_token: true }
      },
    },
    async view(asked, question) {
      const row = table.row(resolveNode(table, asked) ?? asked)
      if (row === undefined) return undefined
      const { cluster_id: cluster, name, node_id: id } = row
      // This node's monitoring service has already authorised the caller.
      if (id === nodeId) return own(question)
      if (cluster !== clusterId)
        throw new RequestRefusal(
          403,
          `the log of ${name} is shown only by nodes of its own cluster, ${cluster}: ask one of them`,
        )
      const isFar = question.asker === 'machine' && hostOf(id) !== hostOf(nodeId)
      const answer = await asking.ask(
        id,
        'log',
        isFar ? { ...question, asker: 'anybody' } : question,
      )
      if (answer === undefined || !('needs_token' in answer)) return answer
      throw new RequestRefusal(
        403,
        `the log of ${name} is shown only to those who have a token: sign in with one`,
      )
    },
  }
}

/** Returns whether the caller could read the log at a monitoring service with these settings. */
export function isOpenTo(asker: LogAsker, settings: ServiceSettings): boolean {
  if (asker === 'holder') return true
  const { host, monitoringHost, monitoringLocalAccess, monitoringRequireToken } = settings
  if (!isLoopbackHost(monitoringHost ?? host)) return !monitoringRequireToken
  return asker === 'machine' && (monitoringLocalAccess || !monitoringRequireToken)
}

export function hostOf(nodeId: string): string | undefined {
  return URL.parse(nodeId)?.hostname
}
