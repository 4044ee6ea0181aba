/**
 * Finds the outgoing TCP sockets of the process that nothing else measures. The channel
 * `net.client.socket` names no peer and misses STARTTLS, so this wraps `connect` instead.
 */

import { isIP, Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import {
  type Cancel,
  isOpeningOwnSocket,
  isOwnConnection,
  type Patch,
} from '../../../core/base/index.ts'
import { NAME_CHARACTERS_MAX } from '../../../core/telemetry/index.ts'
import { type DriverWatch, serverName } from '../drivers/driver-watch.ts'
import { followOpening } from '../http-connections.ts'
import { listenTo } from '../listen-to.ts'
import { undiciConnecting } from '../outgoing-requests.ts'
import { wrapMethod } from '../wrap-method.ts'
import { Expectations } from './expectations.ts'
import { asPartOfConnecting } from './name-lookups.ts'
import { ObservedSocket, type ObservedSocketDeps } from './observed-socket.ts'

/** Further sockets are not measured. */
const SOCKETS_MAX = 10_000

type Fields = Readonly<Record<string, unknown>>

export function watchSockets(watch: DriverWatch, patch: Patch): void {
  const observed = new Map<unknown, ObservedSocket>()
  const deps: ObservedSocketDeps = {
    watch,
    observed,
    expectations: new Expectations(),
    closings: new Expectations(),
    firstOpened: new WeakMap(),
  }
  /** The connection that undici has announced last, until it opens the socket. */
  let announced: Fields | undefined

  wrapMethod<Socket>(patch, Socket.prototype, 'connect', (socket, args, connect) => {
    observed.get(socket)?.stop()
    const options = optionsOf(args)
    const observer = observeConnect(socket, options, deps)
    const stopFollowing = followIfOfHttp(socket, options, announced)
    if (observer === undefined && stopFollowing === undefined)
      followIfOfDriver(socket, options, watch)
    announced = undefined
    try {
      const result = asPartOfConnecting(() => connect.apply(socket, args))
      observer?.observeWrites()
      return result
    } catch (error) {
      observer?.stop()
      stopFollowing?.()
      throw error
    }
  })
  if ('_start' in TLSSocket.prototype)
    wrapMethod<Socket>(patch, TLSSocket.prototype, '_start', (secure, args, start) => {
      const plain = Reflect.get(secure, '_parent')
      observed.get(plain)?.upgrade(secure)
      watch.connections.upgrade(plain, secure)
      return start.apply(secure, args)
    })
  watch.onSocketClaimed((socket) => {
    const observer = observed.get(socket)
    if (observer === undefined) return
    observer.leaveOut()
    // Only now is it known that the first connection of mysql2 to a server is that of a driver.
    if (socket instanceof Socket && socket.connecting)
      watch.connections.follow(socket, observer.conversation.peer, Boolean(Object(socket)._host))
  })
  listenTo<{ connectParams: Fields }>(patch, 'undici:client:beforeConnect', ({ connectParams }) => {
    const { hostname, port, protocol } = connectParams
    announced = connectParams
    watch.noteServer(serverName(hostname, port || (protocol === 'https:' ? 443 : 80), ''))
  })
  listenTo<Fields>(patch, 'undici:client:connected', ({ socket }) => watch.claimSocket(socket))
  patch.onUndo(() => {
    for (const observer of observed.values()) observer.stop()
  })
  observeExisting(deps)
}

/** `net.connect` passes its arguments as one array, with the options first. */
function optionsOf([first, host]: unknown[]): Fields {
  if (Array.isArray(first)) return Object(first[0])
  if (typeof first === 'object') return Object(first)
  return { port: first, host: typeof host === 'string' ? host : undefined }
}

function followIfOfHttp(socket: Socket, options: Fields, announced?: Fields): Cancel | undefined {
  const isOfUndici = announced !== undefined && announced.hostname === options.host
  if (!isOfUndici && !('_agentKey' in options)) return undefined
  const stop = followOpening(socket, {
    host: isOfUndici ? String(announced.host) : undefined,
    needsLookup: !options.path && typeof options.host === 'string' && isIP(options.host) === 0,
  })
  if (isOfUndici) undiciConnecting(String(announced.host), socket)
  return stop
}

function followIfOfDriver(socket: Socket, options: Fields, watch: DriverWatch): void {
  if (!isOfOtherProtocol(socket, options)) return
  const host = options.host || 'localhost'
  const server = peerName(host, options.port)
  if (server !== '' && watch.measures(server))
    watch.connections.follow(socket, server, isIP(host as string) === 0)
}

/** Whether a socket is one of the application's TCP sockets, and is not opened for HTTP. */
function isOfOtherProtocol(socket: Socket, options: Fields): boolean {
  // An agent adds the first of these options, and a WebSocket of `ws` has the second.
  const isOfHttp = '_agentKey' in options || 'createConnection' in options
  return !isOfHttp && !options.path && !isOpeningOwnSocket() && !isOwnConnection(socket)
}

function observeConnect(socket: Socket, options: Fields, deps: ObservedSocketDeps) {
  if (!isOfOtherProtocol(socket, options)) return undefined
  const host = options.host || 'localhost'
  const dialled = peerName(host, options.port)
  if (dialled === '' || deps.watch.measures(dialled) || deps.observed.size >= SOCKETS_MAX)
    return undefined
  const isAddress = isIP(host as string) !== 0
  // A client that has looked the address up by itself, as nodemailer does, still passes the name.
  const peer = (isAddress && peerName(options.servername, options.port)) || dialled
  const observer = new ObservedSocket(socket, { peer, hasOnread: Boolean(options.onread) }, deps)
  observer.conversation.opening(isAddress ? 'connecting' : 'lookup')
  return observer
}

/** Many applications connect to their database before they start the node. */
function observeExisting(deps: ObservedSocketDeps): void {
  const handles: unknown[] = Object(process)._getActiveHandles?.() ?? []
  for (const socket of handles) {
    if (!(socket instanceof Socket) || !socket.writable || deps.observed.has(socket)) continue
    const { _host: host, server } = Object(socket)
    if (server || isOwnConnection(socket) || hasCarriedHttp(socket)) continue
    const peer = peerName(host ?? socket.remoteAddress, socket.remotePort)
    if (peer !== '' && deps.observed.size < SOCKETS_MAX)
      new ObservedSocket(socket, { peer }, deps).observeWrites()
  }
}

/** Both `node:http` and undici leave the key of their parser behind, even on a WebSocket. */
function hasCarriedHttp(socket: Socket): boolean {
  const symbols = Object.getOwnPropertySymbols(socket)
  return 'parser' in socket || symbols.some(({ description }) => description === 'parser')
}

/** Returns an empty name for a Unix socket, and for arguments that Node.js will refuse. */
function peerName(host: unknown, port: unknown): string {
  const isPort = typeof port === 'number' || typeof port === 'string'
  return serverName(host, isPort && Number(port), '').slice(0, NAME_CHARACTERS_MAX)
}
