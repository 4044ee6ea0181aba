/**
 * Knows how far the connections have come that HTTP clients are opening. A request of `node:http`
 * has its socket from the start. One of undici gets it only once it is open, so it is taken to wait
 * for the oldest connection to its host.
 */
import type { Socket } from 'node:net'
import type { Cancel, ConnectionPhases } from '../../core/base/index.ts'
import { WAIT_FOR_CONNECTION, WAIT_FOR_LOOKUP } from '../../core/wire/index.ts'
import { timePhases } from './connection-phases.ts'

/** Further connections are not followed. */
const OPENING_MAX = 10_000

const waits = new Map<Socket, string>()
const phases = new WeakMap<Socket, ConnectionPhases>()
const socketsOfHosts = new Map<string, Set<Socket>>()

export function waitOfSocket(socket: Socket): string | undefined {
  return waits.get(socket)
}

/** @param host The host of a request of undici, as it is in the URL. */
export function waitOfHost(host: string): string | undefined {
  const [oldest] = socketsOfHosts.get(host) ?? []
  return oldest && waits.get(oldest)
}

/** Returns the phases of a new connection, but only to the first request that asks for them. */
export function takePhases(socket: Socket): ConnectionPhases | undefined {
  const found = phases.get(socket)
  if (found !== undefined) phases.delete(socket)
  return found
}

/** Call this before `connect`, because a cache may answer the lookup at once. */
export function followOpening(
  socket: Socket,
  { host, needsLookup }: { readonly host: string | undefined; readonly needsLookup: boolean },
): Cancel | undefined {
  if (waits.size >= OPENING_MAX) return undefined
  const timed: ConnectionPhases = {}
  phases.set(socket, timed)
  waits.set(socket, needsLookup ? WAIT_FOR_LOOKUP : WAIT_FOR_CONNECTION)
  if (host !== undefined)
    socketsOfHosts.set(host, (socketsOfHosts.get(host) ?? new Set<Socket>()).add(socket))
  return timePhases(socket, {
    first: needsLookup ? 'lookup_ms' : 'connect_ms',
    phases: timed,
    lookedUp() {
      if (waits.has(socket)) waits.set(socket, WAIT_FOR_CONNECTION)
    },
    ended() {
      waits.delete(socket)
      if (host === undefined) return
      socketsOfHosts.get(host)?.delete(socket)
      if (socketsOfHosts.get(host)?.size === 0) socketsOfHosts.delete(host)
    },
  })
}
