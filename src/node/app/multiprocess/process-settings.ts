/** Derives the settings of each process of a machine from one common set of settings. */
import { hostname } from 'node:os'
import { join } from 'node:path'
import { isCredentialRequired } from '../../../cluster/authorization/index.ts'
import { storageDirectory } from '../../../cluster/persistence/index.ts'
import { hostForUrl, isLoopbackHost, isSameNodeUrl } from '../../../core/base/index.ts'
import { hasLastingName, type Settings, snakeCase } from '../../../core/settings/index.ts'
import { givenName } from '../../../core/telemetry/index.ts'
import { isWildcardHost } from '../../../core/transport/index.ts'
import type { Assignment } from '../../host/index.ts'
import { mainProtocol, ProcessesError } from '../../host/index.ts'

export interface ProcessSettings {
  readonly settings: Settings
  /** The URLs on which all processes listen: that of `port` first, then those in `listen`. */
  readonly sharedUrls: readonly [string, ...string[]]
}

/**
 * The settings that list nodes whose address must reach the same process every time it is dialed.
 */
const MEMBER_LISTS = ['coordinationMembers', 'raftMembers', 'cacheMembers', 'fabricHubs'] as const
const PORT = /:(\d+)(?=\/|$)/

/**
 * The first process keeps the configured name and storage, so it continues where a single process
 * left off.
 * @param running The numbers of the processes that are up.
 * @throws {ProcessesError} If the settings cannot be shared by several processes.
 */
export function processSettings(
  given: Settings,
  { number, ports }: Pick<Assignment, 'number' | 'ports'>,
  running: readonly number[],
): ProcessSettings {
  const at = (host: string): string => `${mainProtocol(given)}://${host}:${ports.shared}`
  const sharedUrl = at(hostForUrl(given.host))
  const isWildcard = isWildcardHost(given.host)
  const namedUrl = at(hostForUrl(given.advertisedHost ?? hostname()))
  const publicUrl = isWildcard ? (given.advertisedUrls[0] ?? namedUrl) : sharedUrl
  // With TLS only, dial the public name, because the certificate is issued for it.
  const dialedUrl = isWildcard && !given.tlsOnly ? at(loopbackOf(given.host)) : publicUrl
  const sharedNames = [sharedUrl, publicUrl, dialedUrl, ...given.advertisedUrls]
  const isShared = (url: string): boolean => sharedNames.some((name) => isSameNodeUrl(name, url))
  const ownPort = (of: number): number => ports.own[of - 1] as number
  const ownUrl = (url: string, of: number): string =>
    withPort(url, portOf(url) === ports.shared ? ownPort(of) : portOf(url) + of)
  checkAdvertised(given, ports.shared)
  checkCredentials(given, dialedUrl)
  for (const list of MEMBER_LISTS) {
    const member = given[list].find(isShared)
    if (member === undefined) continue
    throw new ProcessesError(
      `${snakeCase(list)} names ${member}, which all processes of this machine share. Name the first process instead, on all nodes: ${ownUrl(member, 1)}`,
    )
  }
  // Lower-numbered processes are included even while they are down, so that processes that start
  // together find each other. Replicas find each other through their database instead.
  const siblings = ports.own
    .map((_, index) => index + 1)
    .filter((other) => other < number || (other > number && running.includes(other)))
    .filter(() => given.databaseUrl === null)
    .map((other) => ownUrl(dialedUrl, other))
  const isAdvertised = (url: string): boolean =>
    given.advertisedUrls.some((advertised) => portOf(advertised) === portOf(url))
  const isOwn = (url: string): boolean =>
    sharedNames.some((name) => isSameNodeUrl(ownUrl(name, number), url))
  // A node refuses a group that does not list it, so other processes drop the list. The first
  // process always keeps it, so that a wrong list is reported.
  const ifMember = (members: readonly string[]): readonly string[] =>
    number === 1 || members.some(isOwn) ? members : []
  const settings: Settings = {
    ...given,
    ...identityOf(given, number),
    port: ownPort(number),
    monitoringPort: ports.monitoring[number - 1] as number,
    listen: given.listen.filter(isAdvertised).map((url) => ownUrl(url, number)),
    advertisedUrls: given.advertisedUrls.map((url) => ownUrl(url, number)),
    peers: [...given.peers.filter((url) => !isShared(url)), ...siblings],
    coordinationMembers: ifMember(given.coordinationMembers),
    raftMembers: ifMember(given.raftMembers),
    dnsGatewayEnabled: given.dnsGatewayEnabled && number === 1,
    supervised: given.supervised ?? true,
  }
  return { settings, sharedUrls: [sharedUrl, ...given.listen] }
}

function identityOf(given: Settings, number: number): Pick<Settings, 'name' | 'persistenceConfig'> {
  const { name, persistenceConfig: config } = given
  if (number === 1) return { name, persistenceConfig: config }
  // An unnamed node is identified by its address and needs no suffix, except with PostgreSQL.
  const isNamed = givenName(name) !== '' || (config?.mode === 'postgres' && hasLastingName(given))
  const dataDir = join(storageDirectory(given), `process-${number}`)
  return {
    name: isNamed ? `${name}.${number}` : name,
    persistenceConfig: config?.mode === 'sqlite' ? { ...config, dataDir } : config,
  }
}

/**
 * Each process advertises its own port, which it can derive only from a port that the node listens
 * on.
 */
function checkAdvertised({ advertisedUrls, listen }: Settings, sharedPort: number): void {
  const listened = [sharedPort, ...listen.map(portOf)]
  const foreign = advertisedUrls.find((url) => portOf(url) === 0 || !listened.includes(portOf(url)))
  if (foreign === undefined) return
  throw new ProcessesError(
    `advertised_urls names ${foreign}, but the node does not listen on that port, so its processes cannot derive their own. Advertise the port of 'port' or 'listen', and open the ports after it, one for each process`,
  )
}

function checkCredentials(given: Settings, dialedUrl: string): void {
  const { anonymousAccess, databaseUrl, peerApiKeys, peerAuthTokens } = given
  const isLocal = isLoopbackHost(URL.parse(dialedUrl)?.hostname ?? '')
  const isOpen = anonymousAccess.includes('nodes') || (isLocal && !isCredentialRequired(given))
  if (isOpen || databaseUrl !== null) return
  const accepted = [peerAuthTokens, peerApiKeys].flatMap(Object.values)
  if ([given.peerAuthToken, given.peerApiKey].some((secret) => accepted.includes(secret))) return
  if (accepted.length === 0 && given.tlsRequireClientCert && given.tlsOnly) return
  throw new ProcessesError(
    'The processes connect to each other as nodes, but this node sends no credential that it would accept itself. Put a secret into peer_auth_tokens, and set peer_auth_token to it',
  )
}

function loopbackOf(wildcard: string): string {
  return wildcard.includes(':') ? '[::1]' : '127.0.0.1'
}

/** Returns 0 if the URL has no port. */
function portOf(url: string): number {
  return Number(PORT.exec(url)?.[1] ?? 0)
}

function withPort(url: string, port: number): string {
  return url.replace(PORT, `:${port}`)
}
