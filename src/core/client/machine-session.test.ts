import { describe, expect, it } from 'vitest'
import { loggingEnv, scriptedNode, watch } from '../../../test/support/scripted-client.ts'
import { openNodeClient } from '../../node/client/client.ts'
import { SHUTDOWN_REASON } from '../transport/browser.ts'
import { repetitions } from './machine-session.ts'

const WELCOME = { role: 'machine-welcome', ticket: 'T', urls: ['ws://other'] }
const MAY_HAVE_RUN = { error: { code: 'connection_lost', mayHaveRun: true } }

async function setUp({ reconnect = true, welcome = WELCOME as object } = {}) {
  const { env } = loggingEnv()
  const node = scriptedNode()
  const client = await openNodeClient(node.dial, { url: 'ws://script', env, reconnect })
  const first = client.call('f')
  node.link.answer(1, { machine: true })
  await first
  node.link.deliver(welcome)
  async function lose(code = 1006, reason = '') {
    node.link.close(code, reason)
    await env.advance(50)
  }
  return { client, env, node, lose }
}

describe('a client of a machine with several processes', () => {
  it('greets once, and numbers its calls but not its publications', async () => {
    const { client, node } = await setUp()
    watch(client.call('f'))
    node.link.answer(1, { machine: true })
    watch(client.publish('t', 1))
    watch(client.call('f'))
    expect(node.link.frames.slice(1).map(({ role, seq }) => seq ?? role)).toEqual([
      'machine-hello',
      1,
      'pubsub-publish',
      2,
    ])
    node.link.deliver({ role: 'other' })
    expect(client.stats().framesIgnored).toBe(1)
  })

  it('has the next process finish an interrupted call after 50 ms', async () => {
    const { client, lose, node } = await setUp()
    const call = client.call('f')
    const { u } = node.link.last
    const published = watch(client.publish('t', 1))
    watch(client.callWith({ timeoutMs: 10 }, 'expired'))
    await lose()
    expect(published).toMatchObject(MAY_HAVE_RUN)
    expect(node.link.frames).toMatchObject([
      { role: 'machine-hello' },
      { role: 'machine-repeat', u, ticket: 'T', seq: 1 },
    ])
    node.link.answer(7)
    expect(await call).toBe(7)
  })

  it('repeats a call only once, even if the second process stops in good order', async () => {
    const { client, lose, node } = await setUp()
    const call = watch(client.call('f'))
    await lose()
    node.link.deliver(WELCOME)
    await lose(1001, SHUTDOWN_REASON)
    expect(call).toMatchObject(MAY_HAVE_RUN)
  })

  it('holds calls while its process leaves, and sends them and those never begun to the next', async () => {
    const { client, lose, node } = await setUp()
    watch(client.call('unbegun'))
    node.link.deliver({ role: 'machine-leaving' })
    watch(client.call('held'))
    expect(node.link.last).toEqual({ role: 'machine-holding' })
    await lose(1001, SHUTDOWN_REASON)
    expect(node.link.frames).toMatchObject([
      { role: 'machine-hello' },
      { seq: 1, cmds: [{ fun: 'unbegun' }] },
      { seq: 2, cmds: [{ fun: 'held' }] },
    ])
  })

  it.each([
    ['it was refused', 1008, WELCOME],
    ['a frame was too large', 1009, WELCOME],
    ['it has no ticket', 1006, { ...WELCOME, ticket: 1 }],
    ['it knows no other processes', 1006, { ...WELCOME, urls: 1 }],
  ])('repeats nothing if %s', async (_, code, welcome) => {
    const { client, lose } = await setUp({ welcome })
    const call = watch(client.call('f'))
    await lose(code)
    expect(call).toMatchObject(MAY_HAVE_RUN)
  })

  it('gives up an interrupted call after two failed attempts to connect', async () => {
    const { client, env, lose, node } = await setUp()
    const call = watch(client.call('f'))
    node.refusal = new Error('down')
    await lose()
    expect(call).toStrictEqual({})
    await env.advance(3_000)
    expect(call).toMatchObject(MAY_HAVE_RUN)
    expect(client.stats().pending).toBe(0)
  })

  it('leaves the repetition to its owner if it does not reconnect', async () => {
    const { client, lose, node } = await setUp({ reconnect: false })
    const call = watch(client.call('f'))
    await lose()
    expect(call).toMatchObject(MAY_HAVE_RUN)
    expect(repetitions.get(call.error as object)).toMatchObject({
      u: node.link.last.u,
      kind: 'value',
      urls: ['ws://other'],
    })
  })
})
