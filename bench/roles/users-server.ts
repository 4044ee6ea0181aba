/** A web server whose users log in with a JWT, and who each have a private topic or room. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { memoryOperations } from '../memory.ts'
import { createBenchNode } from '../node.ts'
import { roleInput, serveRole } from '../role.ts'

export type Contender = 'mpreg' | 'socket_io'

export interface UsersServerInput {
  readonly contender: Contender
  readonly secret: string
  readonly peers: readonly string[]
  readonly redisPort: number | undefined
}

interface Started {
  readonly forPeers: string
  sendTo(user: number, payload: object): void
}

/** The sender yields after this many messages, as a server that handles requests would. */
const MESSAGES_PER_TURN = 100

const { contender, peers, redisPort, secret } = roleInput<UsersServerInput>()
const server = createServer()

async function startMpreg(): Promise<Started> {
  const { topic } = await import('../../src/index.ts')
  const credentials = { peerAuthToken: secret, peerAuthTokens: { nodes: secret } }
  const node = await createBenchNode({ ...credentials, peers })
  node.attach(server, {
    jwt: { secret, grant: ({ id }) => ({ subscribe: [topic`user.${id}.#`] }) },
  })
  await node.start()
  return {
    forPeers: node.url,
    sendTo: (user, payload) => node.publish(topic`user.${user}.progress`, payload),
  }
}

async function startSocketIo(): Promise<Started> {
  const { Server } = await import('socket.io')
  const { createAdapter } = await import('@socket.io/redis-adapter')
  const { Redis } = await import('ioredis')
  const { jwtVerify } = await import('jose')
  const redis = new Redis(redisPort as number, '127.0.0.1')
  const io = new Server(server, { adapter: createAdapter(redis, redis.duplicate()) })
  const key = Buffer.from(secret)
  io.use((socket, next) => {
    jwtVerify(socket.handshake.auth.token, key).then(({ payload }) => {
      socket.data.user = payload.sub
      next()
    }, next)
  })
  io.on('connection', (socket) => socket.join(`user.${socket.data.user}`))
  return {
    forPeers: '',
    sendTo: (user, payload) => io.to(`user.${user}`).emit('progress', payload),
  }
}

const { forPeers, sendTo } = await (contender === 'mpreg' ? startMpreg() : startSocketIo())
await once(server.listen(0, '127.0.0.1'), 'listening')

const operations = {
  ...memoryOperations,
  urls: () => ({ forPeers, forUsers: `ws://127.0.0.1:${(server.address() as AddressInfo).port}` }),
  async send({ messages, users }: { readonly messages: number; readonly users: number }) {
    for (let sent = 0; sent < messages; sent++) {
      sendTo(sent % users, { document: 'd-4711', step: 'extract', page: sent, of: messages })
      if (sent % MESSAGES_PER_TURN === MESSAGES_PER_TURN - 1) await nextTurn()
    }
  },
}

export type UsersServer = typeof operations
serveRole(operations)
