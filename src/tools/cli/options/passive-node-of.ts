/** Starts a passive node in this process, for a command that has only the URL of a database. */
import { counted } from '../../../core/base/index.ts'
import { StorageError } from '../../../core/storage/index.ts'
import type { PassiveNode } from '../../../node/app/index.ts'
import {
  type DatabaseSurvey,
  loadDatabaseSurvey,
  type SurveyedCluster,
} from '../../../node/storage/index.ts'
import { printable } from '../output/lines.ts'
import { CommandFailure, UsageError } from '../output/outcome.ts'
import { notice } from '../output/remark.ts'
import { type Database, noNodeFailure } from './database-target.ts'
import { keptPassiveNode, runningCommand } from './database-use.ts'
import { givenKeys } from './given-keys.ts'

/**
 * @throws {CommandFailure} If the database cannot be read, or its work is that of replicas.
 * @throws {UsageError} If the cluster is ambiguous, or the keys are unusable.
 */
export function passiveNodeOf(database: Database): Promise<PassiveNode> {
  return keptPassiveNode(JSON.stringify(database), () =>
    start(database).catch((cause: unknown) => {
      if (!(cause instanceof StorageError)) throw cause
      const text = `The database of ${database.source} cannot be read: ${cause.message}.`
      throw new CommandFailure(text, { cause })
    }),
  )
}

async function start(database: Database): Promise<PassiveNode> {
  const encryption = await givenKeys()
  const survey = await (await loadDatabaseSurvey()).surveyDatabase(database.url)
  const cluster = clusterIn(survey, database)
  const { loadPassiveNode } = await import('../../../node/app/index.ts')
  const node = await (await loadPassiveNode()).startPassiveNode({
    url: database.url,
    cluster: cluster.name,
    readOnlyBecause: survey.readOnlyBecause ?? obstacleToChanges(database),
    encryption,
    isVerbose: runningCommand().isVerbose,
  })
  if (cluster.liveReplicas > 0)
    notice(
      `This database also has ${counted(cluster.liveReplicas, 'running node')}, whose health is not shown. To ask the nodes, name the database in MPREG_DATABASE_URL instead.`,
    )
  return node
}

/**
 * Unless the user has asked for the database itself, a cluster that has had replicas is refused,
 * because a script may take the command's failure as the sign that they are down.
 */
function clusterIn({ clusters, place }: DatabaseSurvey, database: Database): SurveyedCluster {
  const { cluster: wanted, isMeant, source } = database
  const matching = clusters.filter(({ name }) => name === (wanted ?? name))
  const [first] = matching
  const names = clusters.map(({ name }) => printable(name)).join(', ')
  if (!isMeant && matching.some(({ replicas }) => replicas > 0))
    throw noNodeFailure(database, 'To read the database without a node, put its URL in MPREG_URL.')
  if (matching.length > 1)
    throw new UsageError(
      `The database of ${source} has the clusters ${names}. Choose one with MPREG_CLUSTER_ID.`,
    )
  if (first !== undefined) return first
  const lack =
    clusters.length === 0
      ? `No worker has used ${place} yet: check the URL, or call work() once.`
      : `There is no cluster ${printable(`${wanted}`)} in ${place}: set MPREG_CLUSTER_ID to one of ${names}.`
  throw isMeant ? new CommandFailure(lack) : noNodeFailure(database, lack)
}

function obstacleToChanges({ isFromFile, source }: Database): string | undefined {
  if (runningCommand().use === 'reads') return 'this command only reads the database'
  // Such a file may name the production database without the user thinking of it.
  if (isFromFile)
    return `the database of ${source} is only read: set that variable in your shell to change anything`
  return undefined
}
