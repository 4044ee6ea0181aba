/** Finds the nodes for a command that was given no `--url`. */
import { networkInterfaces } from 'node:os'
import { hostForUrl } from '../../../core/base/index.ts'
import { readEnvFiles } from '../../../core/env-files/index.ts'
import { developmentUrl, FileError, type WatchNote } from '../../../core/files/index.ts'
import type { PassiveNode } from '../../../node/app/index.ts'
import { printable } from '../output/lines.ts'
import { CommandFailure, UsageError } from '../output/outcome.ts'
import { notice } from '../output/remark.ts'
import { type Database, isPostgresUrl, meantDatabase, noNodeFailure } from './database-target.ts'
import { runningCommand } from './database-use.ts'
import { environmentText } from './option-values.ts'
import { chooseWatchedProcess, isProjectWatched } from './watched-processes.ts'

export interface DefaultNodes {
  /** One URL, or several with commas. */
  readonly urls: string
  /** Where they came from, for messages. */
  readonly source: string
  /** Set if the node is the passive one of this command. */
  readonly passive?: PassiveNode
}

const DATABASE_VARIABLES = ['MPREG_DATABASE_URL', 'DATABASE_URL']
/** A command tries the nodes in turn, and each may take its whole time limit. */
const NODES_MAX = 5

/**
 * Takes the first of these that is set: `MPREG_URL`, `MPREG_DATABASE_URL`, the node that runs in
 * development in the working directory, `DATABASE_URL`, and a database in the `.env` files.
 * @throws {CommandFailure} If a `.env` file or the database cannot be read, or the command needs a
 *   node and none runs on that database.
 * @throws {UsageError} If several clusters run on it, and the environment names none, or if a
 *   `.env` file cannot be read.
 */
export async function defaultNodes(): Promise<DefaultNodes | undefined> {
  const found = await runningNodes()
  return found === undefined || 'urls' in found ? found : nodeForDatabase(found)
}

/**
 * Like {@link defaultNodes}, for a command that needs only a monitoring service. If no node runs,
 * it prefers a process under `mpreg/register`, unless the user has asked for a database.
 */
export async function defaultNodesOrWatched(): Promise<DefaultNodes | WatchNote | undefined> {
  if (['MPREG_URL', 'MPREG_DATABASE_URL'].some((name) => isPostgresUrl(urlIn(name))))
    return defaultNodes()
  let found: DefaultNodes | Database | undefined
  try {
    // A full database may be the very fault that the user wants to ask the process about.
    found = await runningNodes(isProjectWatched() ? 0 : undefined)
  } catch (error) {
    if (!(error instanceof CommandFailure)) throw error
    // The database of a watched application has no nodes, but one that is down may have some.
    const watched = chooseWatchedProcess(error.lines[0])
    if (watched === undefined) throw error
    return watched
  }
  if (found !== undefined && 'urls' in found) return found
  return chooseWatchedProcess() ?? (found && nodeForDatabase(found))
}

/** Starts a passive node on a database, unless the command needs a real one. */
export async function nodeForDatabase(database: Database): Promise<DefaultNodes> {
  const { isMeant, source } = database
  if (runningCommand().use === 'none')
    throw isMeant
      ? new UsageError(`This command needs a running node, and ${source} names a database.`)
      : noNodeFailure(database)
  const passive = await (await import('./passive-node-of.ts')).passiveNodeOf(database)
  return { urls: passive.url, source, passive }
}

/**
 * Returns the database itself if no node runs on it, or if the user has asked for that.
 * @param waitMs How long it keeps trying while the database admits no more connections.
 */
async function runningNodes(waitMs?: number): Promise<DefaultNodes | Database | undefined> {
  const target = defaultTarget()
  if (target === undefined || 'urls' in target || target.isMeant) return target
  const urls = await replicasAt(target, waitMs)
  return urls === '' ? target : { urls, source: target.source }
}

/** Like {@link defaultNodes}, but returns a database without looking for its nodes. */
export function defaultTarget(): DefaultNodes | Database | undefined {
  const named = environmentText('MPREG_URL') ?? ''
  if (named !== '') return meantDatabase(named, 'MPREG_URL') ?? { urls: named, source: 'MPREG_URL' }
  const source = DATABASE_VARIABLES.find((name) => isPostgresUrl(urlIn(name)))
  const local = source === 'MPREG_DATABASE_URL' ? undefined : developmentUrl()
  if (local === undefined) {
    const database: Database | undefined =
      source === undefined ? databaseOfFiles() : { url: urlIn(source), source }
    const cluster = environmentText('MPREG_CLUSTER_ID') || database?.cluster || undefined
    return database && { ...database, cluster }
  }
  if (source !== undefined)
    notice('This is the development server. For the nodes of a database, set MPREG_DATABASE_URL.')
  return { urls: local, source: 'the development server' }
}

function urlIn(variable: string): string {
  return environmentText(variable)?.trim() ?? ''
}

/**
 * No token is taken from the files. They may name a production database, whose nodes on other
 * machines then refuse the command until the user has chosen to give a token.
 */
function databaseOfFiles(): Database | undefined {
  const variables = envFiles()
  for (const name of DATABASE_VARIABLES) {
    const found = variables.get(name)
    if (found === undefined || !isPostgresUrl(found.value)) continue
    const source = `${name} in ${found.file}`
    notice(`Using ${source}.`)
    const cluster = variables.get('MPREG_CLUSTER_ID')?.value
    return { url: found.value, source, cluster, isFromFile: true }
  }
  return undefined
}

function envFiles(): ReturnType<typeof readEnvFiles> {
  try {
    const names = [...DATABASE_VARIABLES, 'MPREG_CLUSTER_ID']
    return readEnvFiles({ environment: process.env, names })
  } catch (error) {
    if (!(error instanceof FileError)) throw error
    const lines = [`${error.message}.`, 'Name a node with --url or MPREG_URL instead.']
    throw new CommandFailure(lines, { cause: error })
  }
}

/** Returns their URLs with commas, or an empty text if none runs. */
async function replicasAt(
  { cluster: wanted, source, url: databaseUrl }: Database,
  waitMs: number | undefined,
): Promise<string> {
  const { loadLiveReplicas } = await import('../../../node/storage/index.ts')
  const { liveReplicas } = await loadLiveReplicas()
  const all = await liveReplicas(databaseUrl, waitMs).catch((cause: Error) => {
    // The passive node's look at the database says which rights a reader needs.
    if (isLackOfRights(cause) && runningCommand().use !== 'none') return []
    const text = `The nodes cannot be found through ${source}: ${cause.message}`
    throw new CommandFailure([text, 'Name a node with --url or MPREG_URL instead.'], { cause })
  })
  const replicas = all.filter(({ cluster }) => cluster === (wanted ?? cluster))
  const clusters = [...new Set(replicas.map(({ cluster }) => printable(cluster)))]
  if (clusters.length > 1)
    throw new UsageError(
      `The database of ${source} has the clusters ${clusters.join(', ')}. Choose one with MPREG_CLUSTER_ID.`,
    )
  const urls = replicas.map(({ url }) => url)
  const local = urls.flatMap((url) => onLoopback(url) ?? [])
  // A node that listens on one address only is not on loopback, so its own URL stays in the list.
  return [...new Set([...local.slice(0, NODES_MAX), ...urls.slice(0, NODES_MAX)])].join(',')
}

function isLackOfRights({ cause }: Error): boolean {
  return Object(cause).code === '42501'
}

/** Returns the loopback URL of a node on this machine, where a replica asks for no token. */
function onLoopback(url: string): string | undefined {
  const parsed = URL.parse(url)
  const own = Object.values(networkInterfaces()).flatMap((listed = []) => listed)
  if (parsed?.protocol !== 'ws:') return undefined
  const isOwn = own.some(({ address }) => hostForUrl(address) === parsed.hostname)
  return isOwn ? `ws://127.0.0.1:${parsed.port}` : undefined
}
