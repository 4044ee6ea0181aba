import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../../../core/base/index.ts'
import type { ClientMessages, ClientRow } from '../../../core/wire/index.ts'
import type { InFlightMessage } from '../../../jobs/server/index.ts'
import { ClientControl, type ClientControlDeps } from './client-control.ts'

const OWN = 'ws://oak'

function row(inHand: readonly Partial<ClientMessages>[], calls = 0): ClientRow {
  return {
    ...{ client_id: 'ws-1-a@ws://oak', node_id: OWN, node_name: 'oak', cluster_id: 'emea' },
    ...{ address: '10.0.0.7:5000', program: 'mailer 1 on host-3', credential: null },
    ...{ connected_at: 0, subscriptions: 0, calls },
    in_hand: inHand.map((one) => ({
      ...{ queue: 'mails', node_id: OWN, consumer: 'mailer', messages: 1, since: 0 },
      ...one,
    })),
  }
}

/** @param held The messages that the client holds, keyed by node. */
function control(
  client: ClientRow | undefined,
  held: Readonly<Record<string, readonly InFlightMessage[]>> = {},
  unanswered: readonly string[] = [],
) {
  const log: string[] = []
  const reject = async (id: string): Promise<boolean> => {
    log.push(id)
    return id !== 'acknowledged'
  }
  const queues = { get: () => ({ durably: { reject } }) }
  const running = {
    nodeId: OWN,
    host: { env: createVirtualEnv({ seed: 1 }), systems: { of: () => ({ api: queues }) } },
  }
  const clients = new ClientControl({
    running: running as unknown as ClientControlDeps['running'],
    own: { session: () => ({ disconnect: (why: string) => void log.push(why) }) as never },
    find: async () => client && { row: client, unanswered },
    heldBy: async (node) => held[node],
  })
  return { clients, log }
}

const message = (id: string, isLast = false): InFlightMessage => ({ id, attempt: 1, isLast })

describe('disconnecting a client', () => {
  it('can be previewed, which describes the effect on its messages and calls and changes nothing', async () => {
    const { clients, log } = control(row([{}, { node_id: 'ws://elm', messages: 2 }], 1), {
      [OWN]: [message('a'), message('b', true)],
    })
    expect(await clients.preview('')).toBe(
      'mailer 1 on host-3 (10.0.0.7:5000) is disconnected; 1 message of mails goes back to the queue; ' +
        '1 message of mails had the last delivery, and becomes a dead letter; ' +
        '2 messages of mails cannot be returned by any node now, and return when the acknowledgement timeout ends; 1 call of it ends',
    )
    expect(log).toEqual([])
    expect(await control(row([])).clients.preview('')).toMatch(
      /is disconnected; it has no messages$/,
    )
  })

  it('closes the connection first, so that it gets no further message, and counts the requeued messages', async () => {
    const { clients, log } = control(row([{}]), { [OWN]: [message('acknowledged'), message('b')] })
    expect(await clients.disconnect('', 'hangs')).toEqual({
      summary:
        'mailer 1 on host-3 (10.0.0.7:5000) was disconnected; 1 message of mails went back to the queue',
      details: { messages: 1 },
    })
    expect(log).toEqual(['disconnected by an operator: hangs', 'acknowledged', 'b'])
  })

  it('does not claim that it has no messages if nodes with queues did not answer', async () => {
    const preview = (nodes: readonly string[]) => control(row([]), {}, nodes).clients.preview('')
    expect(await preview(['ash', 'elm'])).toMatch(
      /is disconnected; ash, elm did not answer or could not be asked, [^;]+$/,
    )
    expect(await preview(['ash', 'elm', 'fir', 'yew'])).toContain('; 4 nodes did not answer or ')
  })

  it('is refused if the client has already disconnected', async () => {
    await expect(control(undefined).clients.disconnect('', null)).rejects.toThrow(
      'the client is no longer connected',
    )
  })
})
