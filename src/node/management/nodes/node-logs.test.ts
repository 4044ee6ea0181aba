import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { createLog } from '../../../core/telemetry/index.ts'
import type { NodeRow } from '../../../core/wire/index.ts'
import type { LogAsker } from '../../../observe/http-api/index.ts'
import { LogSwitches } from '../common/log-switches.ts'
import { createNodeLogs, type LogAnswers } from './node-logs.ts'

const OAK = 'ws://10.0.0.1:7000'
/** On the machine of oak. */
const ELM = 'ws://10.0.0.1:7001'
const FAR = 'ws://10.0.0.2:7000'
const FOREIGN = 'ws://10.0.0.3:7000'

const LOCAL = { monitoringHost: '127.0.0.1', monitoringLocalAccess: true }
const OPEN = { monitoringHost: '0.0.0.0', monitoringRequireToken: false }

/**
 * What oak shows of the log of each node.
 * @param settings of the monitoring services of the others
 */
function fabric(settings: object = LOCAL) {
  const env = createVirtualEnv({ seed: 1 })
  const answers = new Map<string, LogAnswers>()
  const rows = [OAK, ELM, FAR, FOREIGN].map(
    (id) => ({ node_id: id, name: id, cluster_id: id === FOREIGN ? 'apac' : 'emea' }) as NodeRow,
  )
  const [oak] = rows.map(({ cluster_id: clusterId, node_id: nodeId }) => {
    const log = createLog({ clock: env.clock, level: 'INFO', debugScopes: [], sink: () => {} })
    log.root.scope('cache').info(`I am ${nodeId}`)
    log.root.scope('server').warn('no answer')
    const logs = createNodeLogs({
      nodeId,
      settings: {
        clusterId,
        host: '0.0.0.0',
        ...{ monitoringHost: null, monitoringLocalAccess: true, monitoringRequireToken: true },
        ...settings,
      },
      log: new LogSwitches(log, env),
      table: { rows: () => rows, row: (id) => rows.find((row) => row.node_id === id) },
      asking: {
        ask: async (id, name, ...[question]) =>
          answers.get(id)?.[name](question, clusterId) as never,
      },
    })
    answers.set(nodeId, logs.answers)
    return logs
  })
  const read = async (id: string, asker: LogAsker, filter: object = {}) => {
    const found = await oak?.view(id, { level: null, scope: null, limit: 100, asker, ...filter })
    return found?.lines.map(({ message }) => message)
  }
  return { answers, read }
}

describe('the log of another node', () => {
  it('is shown to whoever has a token, by level and scope', async () => {
    const { read } = fabric()
    expect(await read(FAR, 'holder')).toEqual([`I am ${FAR}`, 'no answer'])
    expect(await read(FAR, 'holder', { level: 'WARNING' })).toEqual(['no answer'])
    expect(await read(FAR, 'holder', { scope: 'cache' })).toEqual([`I am ${FAR}`])
    expect(await read(FAR, 'holder', { limit: 1 })).toEqual(['no answer'])
  })

  it('is shown without a token only to those whom the service of that node answers without one', async () => {
    const needsToken = { status: 403, message: expect.stringContaining('sign in') }
    const local = fabric()
    expect(await local.read(ELM, 'machine')).toHaveLength(2)
    await expect(local.read(FAR, 'machine')).rejects.toMatchObject(needsToken)
    await expect(local.read(ELM, 'anybody')).rejects.toMatchObject(needsToken)
    const closed = fabric({ ...LOCAL, monitoringLocalAccess: false })
    await expect(closed.read(ELM, 'machine')).rejects.toMatchObject(needsToken)
    const beyond = fabric({ monitoringHost: '0.0.0.0' })
    await expect(beyond.read(ELM, 'machine')).rejects.toMatchObject(needsToken)
    expect(await fabric(OPEN).read(FAR, 'anybody')).toHaveLength(2)
  })

  it('is not shown to other clusters', async () => {
    const { answers, read } = fabric()
    await expect(read(FOREIGN, 'holder')).rejects.toMatchObject({ status: 403 })
    const question = { level: null, scope: null, limit: 1, asker: 'holder' } as const
    expect(answers.get(OAK)?.log(question, 'apac')).toBeUndefined()
  })
})
