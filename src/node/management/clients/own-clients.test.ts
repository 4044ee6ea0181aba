import { expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import { programHeader } from '../../../core/transport/index.ts'
import { consumerId } from '../../../core/wire/index.ts'
import { OwnClients } from './own-clients.ts'

const OWN = 'ws://oak'
const program = (name: string) => ({ program: name, pid: 1, host: 'host-3' })
const consumerOf = (name: string) => consumerId('01MAB7RTXQ8W5N2C4D6F8G0H2J', program(name))

function session(id: string, name?: string, more: object = {}) {
  const headers = name === undefined ? {} : programHeader(program(name))
  const connection = { id, headers, identity: {}, isOpen: true, remote: `10.0.0.7:${id}` }
  return { connection, connectedAt: Number(id), inFlight: { size: 0 }, isPeer: false, ...more }
}

/** @param asked For each consumer, its connection id and the node to which it is connected. */
function clientsOf(
  sessions: readonly object[],
  asked: Readonly<Record<string, readonly [connectionId: string, node: string]>>,
) {
  const held = Object.keys(asked).map((id) => [id, { count: 2, sinceMs: 0 }])
  const queues = {
    list: () => [{ name: 'mails', heldMessages: () => new Map(held as []) }],
    asked: () =>
      Object.entries(asked).map(([id, [connectionId, node]]) => ({ id, connectionId, node })),
  }
  const host = {
    env: createVirtualEnv({ seed: 1 }),
    sessions: new Set(sessions),
    exchange: { patternsOf: () => [] },
    settings: { clusterId: 'emea' },
    systems: { of: () => ({ api: queues }) },
  }
  return new OwnClients({ host, nodeId: OWN } as never, 'oak')
}

const ALL = { node: null, text: '' }

it('names a client after its consumer if it has not reported its application, and does not list nodes', () => {
  const consumer = consumerOf('mailer')
  const clients = clientsOf([session('1'), session('2', 'peer', { isPeer: true })], {
    [consumer]: ['1', OWN],
  })
  const { connected, rows } = clients.list(ALL)
  expect({ connected, rows }).toMatchObject({
    connected: 1,
    rows: [{ program: 'mailer 1 on host-3', in_hand: [{ queue: 'mails', consumer, messages: 2 }] }],
  })
  expect(clients.session(rows[0]?.client_id ?? '')?.connection.id).toBe('1')
  expect(clients.list({ node: 'ws://elm', text: '' }).rows).toEqual([])
  expect(clients.list({ node: OWN, text: 'other' }).rows).toEqual([])
})

it('finds the new connection of a consumer that has been stuck since before the old one was lost', () => {
  const clients = clientsOf([session('2', 'mailer')], { [consumerOf('mailer')]: ['1', OWN] })
  expect(clients.list(ALL).rows).toMatchObject([{ in_hand: [{ messages: 2 }] }])
})

it('leaves the messages of a consumer connected elsewhere to the node that lists that consumer', () => {
  const consumer = consumerOf('mailer')
  const clients = clientsOf([session('2', 'mailer')], { [consumer]: ['ws://elm', 'ws://elm'] })
  expect(clients.list(ALL)).toMatchObject({
    rows: [{ in_hand: [] }],
    away: [{ program: 'mailer 1 on host-3', through: 'ws://elm', messages: { consumer } }],
  })
})
