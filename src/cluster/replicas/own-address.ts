/** Finds the address at which other replicas can reach a node that listens on all interfaces. */
import { createSocket } from 'node:dgram'
import { lookup } from 'node:dns/promises'
import { isIPv6 } from 'node:net'
import { networkInterfaces } from 'node:os'
import { isLoopbackHost, parsePostgresUrl, postgresAddresses } from '../../core/base/index.ts'
import type { Settings } from '../../core/settings/index.ts'
import { isWildcardHost } from '../../core/transport/index.ts'

/** What a process can find out about its network. */
export interface Surroundings {
  readonly environment: Readonly<Record<string, string | undefined>>
  /** Returns the own address that leads to a host, or undefined if none does. */
  sourceFor(host: string): Promise<string | undefined>
  /** Returns the addresses of the interfaces other than loopback. */
  addresses(): readonly string[]
}

/** Fly.io and Heroku Private Spaces name the address on their private networks. */
const PLATFORM_VARIABLES = ['FLY_PRIVATE_IP', 'HEROKU_PRIVATE_IP']
const LINK_LOCAL = /^(?:169\.254\.|fe80:)/i
const POSTGRES_PORT = 5432

/** Fills in `advertisedHost`, unless the settings already say where the node can be reached. */
export async function withOwnAddress(
  settings: Settings,
  around: Surroundings = { environment: process.env, sourceFor, addresses },
): Promise<Settings> {
  const { advertisedUrls, databaseUrl, host } = settings
  if (databaseUrl === null || !isWildcardHost(host) || advertisedUrls.length > 0) return settings
  const advertisedHost = settings.advertisedHost ?? (await ownAddress(databaseUrl, around))
  // A listener on `::` accepts both IP versions.
  return { ...settings, advertisedHost, host: isIPv6(advertisedHost) ? '::' : host }
}

/**
 * All replicas reach the database, so the interface that leads to it is most likely on a network
 * that they share. That says nothing if a pooler on the same host is in between.
 */
async function ownAddress(databaseUrl: string, around: Surroundings): Promise<string> {
  const named = PLATFORM_VARIABLES.map((name) => around.environment[name]?.trim()).find(Boolean)
  if (named !== undefined) return named
  const [first] = postgresAddresses(parsePostgresUrl(databaseUrl).parameters)
  const host = first?.hostaddr || first?.host || ''
  const isLocal = host === '' || host.startsWith('/') || isLoopbackHost(host)
  const source = isLocal ? undefined : await around.sourceFor(host)
  const all = around.addresses().filter((address) => !LINK_LOCAL.test(address))
  if (source !== undefined && all.includes(source)) return source
  return all.find((address) => !isIPv6(address)) ?? all[0] ?? '127.0.0.1'
}

/** Connecting a UDP socket sends nothing. It only makes the kernel choose a route. */
async function sourceFor(host: string): Promise<string | undefined> {
  const found = await lookup(host).catch(() => undefined)
  if (found === undefined) return undefined
  const socket = createSocket(found.family === 6 ? 'udp6' : 'udp4')
  const source = await new Promise<string | undefined>((resolve) => {
    socket.on('error', () => resolve(undefined))
    socket.connect(POSTGRES_PORT, found.address, (error?: Error) =>
      resolve(error ? undefined : socket.address().address),
    )
  })
  socket.close()
  return source
}

function addresses(): string[] {
  const all = Object.values(networkInterfaces()).flatMap((listed = []) => listed)
  return all.filter(({ internal }) => !internal).map(({ address }) => address)
}
