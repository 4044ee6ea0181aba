import { describe, expect, it } from 'vitest'
import { loggingEnv, scriptedCalls, watch } from '../../../test/support/scripted-client.ts'
import { QueueSender } from './queue-sender.ts'

const MANY = 'queue_send_many'

function setUp() {
  const { env } = loggingEnv()
  const node = scriptedCalls(env)
  // Like a client, this flushes the sender before each call.
  const sender: QueueSender = new QueueSender((...call) => {
    sender.flush()
    return node.call(...call)
  })
  /** Sends messages that each take `characters` in a batch, with their quotes and comma. */
  const send = (count: number, characters: number) =>
    Array.from({ length: count }, () => watch(sender.send('q', 'x'.repeat(characters - 3))))
  const accept = (more: object = {}) =>
    node.answer(
      MANY,
      Array.from({ length: 1_000 }, () => ({ message_id: 'm', error_message: null, ...more })),
    )
  return {
    env,
    node,
    sender,
    send,
    accept,
    sizes: () => node.calls.map(({ args }) => args.length - 1),
  }
}

describe('the batches of a sender', () => {
  it('begin with 1,000 characters, and hold the other messages until the node has answered', async () => {
    const { accept, env, send, sizes } = setUp()
    send(30, 100)
    await env.advance(0)
    send(2, 100)
    await env.advance(0)
    expect(sizes()).toEqual([10])
    await accept()
    expect(sizes()).toEqual([10, 22])
  })

  it("fit into the node's frame limit at three bytes for each character", async () => {
    const { accept, send, sizes } = setUp()
    send(22, 100)
    await accept({ frame_bytes_max: 3_500 })
    expect(sizes()).toEqual([10, 5, 5, 2])
  })

  it.each([
    [1_000, 4],
    [50, 1_000],
  ])('leave at once when they hold %i messages of %i characters', async (count, characters) => {
    const { accept, env, send, sizes } = setUp()
    send(2, 4)
    await accept()
    send(count + 2, characters)
    expect(sizes()).toEqual([2, count])
    await env.advance(0)
    expect(sizes()).toEqual([2, count, 2])
  })

  it.each([
    [25, [10, 10, 5]],
    [1_020, [10, 500, 500, 10]],
  ])('do not hold %i messages back when another request follows', async (count, expected) => {
    const { env, send, sender, sizes } = setUp()
    send(count, 100)
    await env.advance(0)
    sender.flush()
    expect(sizes()).toEqual(expected)
  })

  it('fail together, and the held messages then leave without a second probe', async () => {
    const { node, send, sizes } = setUp()
    const outcomes = send(25, 100)
    await node.answer(MANY, new Error('lost'))
    expect(outcomes.filter(({ error }) => error !== undefined)).toHaveLength(10)
    expect(sizes()).toEqual([10, 10, 5])
  })

  it('leave out a message with options, which is sent at once with all of them', async () => {
    const { node, sender } = setUp()
    const sent = watch(
      sender.send('q', 1, {
        topic: 't',
        messageId: 'm',
        priority: 1,
        delaySeconds: 2,
        orderKey: 'o',
        replaceKey: 'r',
        fairKey: 'f',
      }),
    )
    expect(node.last('queue_send').kwargs).toStrictEqual({
      topic: 't',
      message_id: 'm',
      options: { priority: 1, delay_seconds: 2, order_key: 'o', replace_key: 'r', fair_key: 'f' },
    })
    await node.answer('queue_send', new Error('lost'))
    expect(sent.error).toEqual(new Error('lost'))
  })
})
