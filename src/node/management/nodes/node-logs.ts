/**
 * The latest log lines of the nodes of this cluster, whichever of them is asked.
 *
 * Lines can name people and hold what programs threw. So each node shows them to those alone who
 * may read them at its own monitoring service: whoever has a token of the cluster, and without one
 * whomever that service answers without one.
 */
import { isLoopbackHost } from '../../../base/index.ts'
import {
  type LogAsker,
  type ManagementViews,
  type NodeLogQuestion,
  RequestRefusal,
} from '../../../http-api/index.ts'
import type { Settings } from '../../../settings/index.ts'
import type { NodeLog } from '../../../wire/index.ts'
import type { LogSwitches } from '../../monitoring/log-switches.ts'
import type { Asking } from '../node-queries.ts'
import { resolveNode } from './find-node.ts'
import type { NodeTable } from './node-table.ts'

/**
 * Questions that nodes ask each other. A type, not an interface: its members are looked up by the
 * name of a question.
 */
export type LogAnswers = {
  /** Undefined: the asker is of another cluster. */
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
      // The service of this node has let whoever asks in.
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

/** Whether somebody could read the log at the monitoring service with these settings. */
function isOpenTo(asker: LogAsker, settings: ServiceSettings): boolean {
  if (asker === 'holder') return true
  const { host, monitoringHost, monitoringLocalAccess, monitoringRequireToken } = settings
  if (!isLoopbackHost(monitoringHost ?? host)) return !monitoringRequireToken
  return asker === 'machine' && (monitoringLocalAccess || !monitoringRequireToken)
}

function hostOf(nodeId: string): string | undefined {
  return URL.parse(nodeId)?.hostname
}
