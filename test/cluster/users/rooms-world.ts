/** A site whose hooks say yes or no, throw or hang, as a test decides. */
import type { Socket } from 'node:net'
import type { UserGrant } from '../../../src/index.ts'
import { authenticate, tokenOf } from './users-world.ts'
import { createWorld } from './virtual-world.ts'

export type Answer = 'yes' | 'no' | 'throws' | 'hangs'
export const ADA = { id: 'ada', call: ['echo'], subscribe: ['news'] }
export const never = (): Promise<never> => new Promise(() => {})

export function answer(kind: Answer): boolean | Promise<boolean> {
  if (kind === 'throws') throw new Error('the database is down')
  return kind === 'hangs' ? never() : kind === 'yes'
}

/** Starts a site in virtual time, whose `canSubscribe` answers as `rooms` says, or with yes. */
export async function startRooms() {
  const world = createWorld()
  const rooms = new Map<string, Answer>()
  const asked: string[] = []
  const logins = { answer: 'yes' as Answer, count: 0 }
  const site = await world.startSite({
    async authenticate(login) {
      logins.count++
      return (await answer(logins.answer)) ? authenticate(login) : undefined
    },
    canSubscribe(_user, name) {
      asked.push(name)
      return answer(rooms.get(name) ?? 'yes')
    },
  })
  const sockets: Socket[] = []
  site.server.on('connection', (socket) => sockets.push(socket))
  return {
    ...world,
    ...site,
    rooms,
    logins,
    timesAsked: (name: string) => asked.filter((one) => one === name).length,
    /** Returns whether a subscription receives the topic. */
    isHeard: (name: string) => site.node.publish(name, 'probe') > 0,
    cut: () => sockets.splice(0).map((socket) => socket.destroy()),
    /** Returns a token function whose logins last for the given time. */
    tokens: (seconds: number, grant: () => UserGrant = () => ADA) => ({
      url: site.url,
      env: world.env,
      authToken: () => tokenOf({ ...grant(), expiresAt: world.time.clock.wall() + seconds }),
    }),
  }
}
