/**
 * Stands in for the browsers of many users. It speaks each contender's protocol on plain sockets
 * and parses every message, so that the cost of the client libraries does not hide that of the
 * servers.
 */
import { SignJWT } from 'jose'
import { WebSocket } from 'ws'
import { encodeSubscribe, offeringBatches } from '../../src/core/wire/browser.ts'
import { roleInput, serveRole } from '../role.ts'
import type { Contender } from './users-server.ts'

const CONNECTING_AT_ONCE = 200

const { contender, secret, urls } = roleInput<{
  contender: Contender
  secret: string
  urls: string[]
}>()
let connected = 0
let received = 0
let awaited: { readonly messages: number; resolve(): void } | undefined

function count(messages: number): void {
  received += messages
  if (awaited === undefined || received < awaited.messages) return
  received -= awaited.messages
  awaited.resolve()
  awaited = undefined
}

function openMpreg(url: string, token: string, user: number, ready: () => void): WebSocket {
  const socket = new WebSocket(`${url}/mpreg`, { headers: { authorization: `Bearer ${token}` } })
  // The ids are as long as those of the real client.
  const id = String(user).padStart(26, '0')
  const frame = encodeSubscribe(id, {
    subscriptionId: id,
    patterns: [`user.${user}.progress`],
    subscriber: `pubsub_client_${id}`,
    createdAt: Date.now() / 1000,
    getBacklog: false,
    backlogSeconds: 0,
  })
  socket.on('open', () => socket.send(offeringBatches(frame)))
  socket.on('message', (data) => {
    const { error, message, rows, success } = JSON.parse(String(data))
    if (message !== undefined || rows !== undefined) count(rows?.length ?? 1)
    else if (success === true) ready()
    else throw new Error(`user ${user} was refused: ${error}`)
  })
  return socket
}

/** The packets are those of Engine.IO 4: 0 opens, 2 pings, 40 connects, and 42 is an event. */
function openSocketIo(url: string, token: string, _user: number, ready: () => void): WebSocket {
  const socket = new WebSocket(`${url}/socket.io/?EIO=4&transport=websocket`)
  socket.on('message', (data) => {
    const text = String(data)
    if (text.startsWith('42')) count(JSON.parse(text.slice(2)).length - 1)
    else if (text.startsWith('40')) ready()
    else if (text.startsWith('0')) socket.send(`40${JSON.stringify({ token })}`)
    else if (text === '2') socket.send('3')
    else throw new Error(`unexpected packet ${text}`)
  })
  return socket
}

async function connectUser(user: number): Promise<void> {
  const token = await new SignJWT({ sub: String(user) })
    .setProtectedHeader({ alg: 'HS256' })
    .setIssuedAt()
    .setExpirationTime('1h')
    .sign(Buffer.from(secret))
  const open = contender === 'mpreg' ? openMpreg : openSocketIo
  await new Promise<void>((resolve, reject) => {
    const socket = open(urls[user % urls.length] as string, token, user, resolve)
    socket.on('error', reject)
  })
}

const operations = {
  async connect({ users }: { readonly users: number }) {
    async function connectSome(): Promise<void> {
      while (connected < users) await connectUser(connected++)
    }
    await Promise.all(Array.from({ length: CONNECTING_AT_ONCE }, connectSome))
  },
  receive: ({ messages }: { readonly messages: number }) =>
    new Promise<void>((resolve) => {
      awaited = { messages, resolve }
      count(0)
    }),
}

export type UsersClients = typeof operations
serveRole(operations)
