import { describe, expect, it } from 'vitest'
import {
  loggingEnv,
  type ScriptedConnection,
  scriptedNode,
  watch,
} from '../../../../test/support/scripted-client.ts'
import { connectClusterWith } from './cluster.ts'

const [A, B] = ['ws://a:1', 'ws://b:1'] as const

async function setUp() {
  const { env, logged } = loggingEnv({ debugOn: true })
  const [a, b] = [scriptedNode(), scriptedNode()]
  const connecting = connectClusterWith((url) => (url === A ? a : b).dial(), { seeds: A, env })
  await env.advance(0)
  a.link.answer({ nodes: [{ node_id: A }, { node_id: B }] })
  async function lose(link: ScriptedConnection) {
    await env.advance(0)
    link.close(1006)
    await env.advance(0)
  }
  return { a, b, client: await connecting, env, logged, lose }
}

describe('a cluster client', () => {
  it.each([
    ['its result', {}, { value: 7 }],
    ['its error', { error: { code: 1003, message: 'bad' } }, { error: { rpcCode: 1003 } }],
  ])(
    'has another process of a machine finish an interrupted call with %s',
    async (_, more, outcome) => {
      const { a, b, client, env, lose } = await setUp()
      watch(client.callWith({ ingress: [A] }, 'f'))
      a.link.answer(1, { machine: true })
      a.link.deliver({ role: 'machine-welcome', ticket: 'T', urls: [A, B] })
      const call = watch(client.callWith({ ingress: [A] }, 'f'))
      await lose(a.link)
      expect(b.link.last).toMatchObject({ role: 'machine-repeat', ticket: 'T', seq: 1 })
      await env.advance(100)
      b.link.answer(7, more)
      await env.advance(0)
      expect(call).toMatchObject(outcome)
    },
  )

  it.each([
    [[], 1],
    [['part'], 0],
  ])('repeats an idempotent stream only before its first part (%j)', async (parts, repeated) => {
    const { a, client, lose } = await setUp()
    client.streamWith({ ingress: [A], idempotent: true }, 'f')
    a.link.deliver({ role: 'rpc-parts', request_id: a.link.last.u, parts })
    await lose(a.link)
    expect(client.stats()).toMatchObject({ repeated, resultsUnknown: 1 - repeated })
  })

  it('sends queue messages through one node while any is unanswered', async () => {
    const { a, b, client, env } = await setUp()
    a.link.frames.length = 0
    for (let i = 0; i < 4; i++) {
      watch(client.send('q', i))
      await env.advance(0)
    }
    expect([a, b].map(({ links }) => links[0]?.frames.length ?? 0).sort()).toEqual([0, 4])
  })

  it('waits at most 2 s for an unanswered message when it closes', async () => {
    const { client, env } = await setUp()
    watch(client.publish('t', 1))
    const closed = watch(client.close())
    await env.advance(1_999)
    expect(closed).toStrictEqual({})
    await env.advance(1)
    expect(closed).toStrictEqual({ value: undefined })
    await expect(client.call('f')).rejects.toMatchObject({ code: 'client_closed' })
  })

  it('gives a node 5 s for the cluster map, and logs what it learns about nodes', async () => {
    const { a, client, env, logged, lose } = await setUp()
    const refreshed = watch(client.refresh())
    await env.advance(4_999)
    expect(refreshed).toStrictEqual({})
    await env.advance(1)
    expect(refreshed.error).toMatchObject({ code: 'request_timeout' })
    await lose(a.link)
    expect(logged).toEqual(
      expect.arrayContaining([
        'debug: cluster map read nodes=2',
        expect.stringContaining(`node set aside for a while url=${A}`),
      ]),
    )
  })

  it('refuses invalid arguments before it looks for a node', async () => {
    const { client } = await setUp()
    const wrong = { nonsense: 1 } as never
    for (const start of [
      () => client.callWith(wrong, 'f'),
      () => client.request(wrong),
      () => client.publish(wrong, 1),
    ])
      await expect(start()).rejects.toMatchObject({ code: 'invalid_option' })
  })
})
