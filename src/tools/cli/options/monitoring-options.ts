/** The options that identify the monitoring service of a node. */
import type { Command } from 'commander'
import { MonitorClient } from '../monitoring/client.ts'
import type { GivenOptions } from '../output/next-commands.ts'
import { UsageError } from '../output/outcome.ts'
import { type Database, meantDatabase } from './database-target.ts'
import { hasPassiveNode } from './database-use.ts'
import { type DefaultNodes, defaultNodesOrWatched, nodeForDatabase } from './default-nodes.ts'
import { firstNode, thoseThatAnswer } from './first-node.ts'
import { textOfGivenFile } from './given-file.ts'
import { isHttpUrl } from './http-url.ts'
import { collect, environmentText, positiveSeconds } from './option-values.ts'
import { watchedToken } from './watched-processes.ts'
import { withoutPassword } from './without-password.ts'

export interface MonitoringFlags {
  readonly url?: string
  readonly token?: string
  readonly tokenFile?: string | undefined
  readonly timeout: number
}

/** Like `MonitoringFlags`, for commands that accept several nodes. */
export interface SeveralMonitoringFlags extends Omit<MonitoringFlags, 'url'> {
  readonly url?: readonly string[]
}

/** These replace the flags that the user has given. */
type FoundService = { readonly url: string } & Pick<MonitoringFlags, 'token' | 'tokenFile'>

const TIMEOUT_SECONDS = 30
/** The URL of the database that a command got in `--url`, without its password. */
const givenDatabases = new WeakMap<Command, string>()

const SERVICE = 'node (ws://…), its monitoring service (http://…) or a database (postgres://…);'
const NO_SERVICE = 'default: MPREG_MONITORING_URL, or the node at MPREG_URL or DATABASE_URL'

/** Adds the options for a command that queries one node. */
export function monitoringOptions(command: Command): Command {
  return serviceOptions(command.hook('preAction', askNode))
}

/**
 * Like `monitoringOptions`, for a command that calls {@link askNode} itself to find the service.
 */
export function serviceOptions(command: Command): Command {
  return credentialOptions(
    command.option('--url <url>', `${SERVICE} ${NO_SERVICE}`),
    TIMEOUT_SECONDS,
  )
}

/**
 * Adds the options for a command that queries several nodes. `timeoutSeconds` is the default
 * timeout for each node.
 */
export function severalMonitoringOptions(command: Command, timeoutSeconds: number): Command {
  return credentialOptions(
    command
      .hook('preAction', askNode)
      .option('--url <url>', `${SERVICE} repeatable; ${NO_SERVICE}`, collect),
    timeoutSeconds,
  )
}

/**
 * Creates a monitoring client from the command's flags.
 * @throws {UsageError} If the URL is missing or invalid, or the token is unusable.
 */
export function monitorClient(flags: MonitoringFlags): MonitorClient {
  return new MonitorClient({
    url: monitoringUrl(flags.url),
    token: tokenOf(flags),
    timeoutMs: flags.timeout * 1000,
  })
}

/**
 * Returns the monitoring URLs from the command line, or else from the environment.
 * @throws {UsageError} If a URL is missing or invalid.
 */
export function monitoringUrls({ url = [] }: SeveralMonitoringFlags): readonly string[] {
  return url.length === 0 ? [monitoringUrl(undefined)] : url.map(monitoringUrl)
}

/**
 * Returns the token from the command line, a file, the environment or a watched process.
 * @throws {UsageError} If both token options are given, the file is unreadable, or the token is
 *   malformed.
 */
export function tokenOf({
  token,
  tokenFile,
  url,
}: Pick<MonitoringFlags | SeveralMonitoringFlags, 'token' | 'tokenFile' | 'url'>):
  | string
  | undefined {
  if (token !== undefined && tokenFile !== undefined)
    throw new UsageError('Pass --token or --token-file, not both.')
  const given =
    tokenFile === undefined
      ? (token ??
        environmentText('MPREG_MONITORING_TOKEN') ??
        environmentText('MPREG_TOKEN') ??
        watchedToken(url ?? environmentText('MPREG_MONITORING_URL')) ??
        '')
      : textOfGivenFile(tokenFile, 'Token file')
  const trimmed = given.trim()
  if (/[^\x21-\x7e]/.test(trimmed))
    throw new UsageError('A token is one word of printable ASCII characters.')
  return trimmed === '' ? undefined : trimmed
}

/**
 * Returns the options that a suggested follow-up command must repeat, because they came from the
 * command line rather than the environment.
 */
export function givenOptions(
  acting: Command,
  { tokenFile, url }: Partial<SeveralMonitoringFlags> | MonitoringFlags,
): GivenOptions {
  const database = givenDatabases.get(acting)
  if (database !== undefined) return { url: database, isDatabase: true }
  const isGiven = acting.getOptionValueSource('url') === 'cli'
  return { url: isGiven ? [url].flat()[0] : undefined, tokenFile }
}

/** Returns whether the command line or the environment names a monitoring service. */
export function isMonitoringNamed({ url }: Pick<MonitoringFlags, 'url'>): boolean {
  return (url ?? environmentText('MPREG_MONITORING_URL') ?? '') !== ''
}

function monitoringUrl(given: string | undefined): string {
  const url = (given ?? environmentText('MPREG_MONITORING_URL') ?? '').trim()
  if (url === '')
    throw new UsageError(
      'Provide --url, or set MPREG_URL or MPREG_MONITORING_URL: a node logs both addresses when it starts. Nodes on PostgreSQL are also found from DATABASE_URL.',
    )
  if (!isHttpUrl(url) || splitServices(url).length > 1)
    throw new UsageError(
      `'${url}' is not the URL of a monitoring service; those look like http://127.0.0.1:50000.`,
    )
  return url.replace(/(?<!\/)\/+$/, '')
}

/**
 * Looks up a node's monitoring URL if the user gave only the node's own URL, in MPREG_URL or
 * `--url`. Commands with a `--registry` option ignore MPREG_URL if clusters are registered.
 * @throws {CommandFailure} If the node does not answer or has no monitoring service.
 */
export async function askNode(_command: Command, acting: Command): Promise<void> {
  const { url } = acting.opts<{ url?: string | readonly string[] }>()
  const timeoutMs = acting.opts<MonitoringFlags>().timeout * 1000
  const database = databaseIn(url)
  if (database !== undefined) givenDatabases.set(acting, withoutPassword(database.url))
  else if (url !== undefined) {
    const named = (one: string): Promise<string> => namedService(one, timeoutMs)
    acting.setOptionValueWithSource(
      'url',
      typeof url === 'string'
        ? await named(url)
        : await thoseThatAnswer(url.flatMap(splitServices), named),
      'cli',
    )
    return
  }
  if (database === undefined && (await isRegistryMeant(acting))) return
  const found = await (database ? serviceOfDatabase(database) : serviceOfDefaultNode(timeoutMs))
  if (found === undefined) return
  const isList = acting.options.find(({ long }) => long === '--url')?.parseArg !== undefined
  for (const [name, value] of Object.entries({ ...found, url: isList ? [found.url] : found.url }))
    acting.setOptionValue(name, value)
  // A short time limit is meant for dead nodes. A passive one still has to load its code.
  if (hasPassiveNode() && acting.getOptionValueSource('timeout') === 'default')
    acting.setOptionValue('timeout', TIMEOUT_SECONDS)
}

/**
 * Looks up the service like {@link askNode}, for a command that does so more than once.
 * @throws {CommandFailure} If the node does not answer or has no monitoring service.
 * @throws {UsageError} If the URL is missing or invalid, or the token is unusable.
 */
export async function findMonitorClient(flags: MonitoringFlags): Promise<MonitorClient> {
  const timeoutMs = flags.timeout * 1000
  const database = databaseIn(flags.url)
  if (database !== undefined)
    return monitorClient({ ...flags, ...(await serviceOfDatabase(database)) })
  const found =
    flags.url === undefined
      ? await serviceOfDefaultNode(timeoutMs)
      : { url: await namedService(flags.url, timeoutMs) }
  return monitorClient({ ...flags, ...found })
}

/** @throws {UsageError} If a database is given together with other URLs. */
function databaseIn(given: string | readonly string[] | undefined): Database | undefined {
  const urls = [given ?? []].flat()
  const database = urls.map((url) => meantDatabase(url)).find(Boolean)
  if (database !== undefined && urls.length > 1)
    throw new UsageError('The URL of a database must be the only --url.')
  return database
}

async function serviceOfDatabase(database: Database): Promise<FoundService | undefined> {
  return passiveService(await nodeForDatabase(database))
}

function passiveService({ passive }: DefaultNodes): FoundService | undefined {
  return passive && { url: passive.monitoringUrl, token: passive.token, tokenFile: undefined }
}

async function isRegistryMeant(acting: Command): Promise<boolean> {
  if (!acting.options.some(({ long }) => long === '--registry') || isMonitoringNamed({}))
    return false
  const { registry } = acting.opts<{ registry?: string }>()
  if (registry !== undefined) return true
  const { readRegistry, registryPath } = await import('../federation/registry-file.ts')
  return Object.keys(readRegistry(registryPath(undefined))).length > 0
}

async function namedService(url: string, timeoutMs: number): Promise<string> {
  return isNodeUrl(url) ? serviceOfNodes(url, timeoutMs) : url
}

/** Returns undefined if there is no default node, or if MPREG_MONITORING_URL names the service. */
async function serviceOfDefaultNode(timeoutMs: number): Promise<FoundService | undefined> {
  const found = isMonitoringNamed({}) ? undefined : await defaultNodesOrWatched()
  if (found === undefined) return undefined
  if ('urls' in found)
    return (
      passiveService(found) ?? {
        url: await serviceOfNodes(found.urls, timeoutMs, `${found.source}, `),
      }
    )
  // An address that only a note names gets no token but that of the note.
  return { url: found.url, token: found.token ?? '', tokenFile: undefined }
}

async function serviceOfNodes(urls: string, timeoutMs: number, source?: string): Promise<string> {
  const { monitoringOfNode } = await import('./monitoring-of-node.ts')
  return firstNode(urls, (node) => monitoringOfNode(node, timeoutMs, source))
}

/** Splits a list at its commas. A list of only nodes stays whole, because one of them is enough. */
function splitServices(list: string): string[] {
  const urls = list.split(/,\s*(?=\w+:\/\/)/)
  return urls.every(isNodeUrl) ? [list] : urls
}

/** Returns whether a URL points to a node rather than to a monitoring service. */
function isNodeUrl(url: string): boolean {
  return /^(?:wss?|tcps?):\/\//i.test(url)
}

function credentialOptions(command: Command, timeoutSeconds: number): Command {
  return command
    .option(
      '--token <token>',
      'monitoring token; others on this machine may see it in the list of processes, so prefer --token-file',
    )
    .option(
      '--token-file <file>',
      'file with the monitoring token; default: MPREG_MONITORING_TOKEN, or MPREG_TOKEN',
    )
    .option('--timeout <seconds>', 'longest wait for an answer', positiveSeconds, timeoutSeconds)
}
