import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { encodeJson } from '../codec/json.ts'
import { FrameError } from '../errors.ts'
import { decodePublishBatch, notificationRows } from './batch.ts'
import {
  BATCH_LIMIT_BYTES,
  BATCH_MESSAGES_MAX,
  encodePublishBatch,
  encodeRows,
} from './batch-client.ts'
import { decodePublish, type Message } from './pubsub.ts'
import { encodePublish, type MessageParts } from './pubsub-client.ts'

const TRACED = '{"traceparent":"00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"}'
/** Generates a name that is often the same as that of the previous message. */
const name = fc.oneof(fc.constant('a.b'), fc.constant('a.b'), fc.string({ unit: 'grapheme' }))
const anyMessages = fc.array(
  fc.record<MessageParts>({
    topic: name,
    timestamp: fc.oneof(fc.constant(1.5), fc.double({ noNaN: true, noDefaultInfinity: true })),
    idText: name.map(encodeJson),
    publisher: name,
    payloadText: fc.oneof(
      fc.jsonValue().map(encodeJson),
      fc.constantFrom('1.0', '[-0, 18446744073709551615]', '"],[\\"\\\\"', '"\\ud800"'),
    ),
    headersText: fc.constantFrom('{}', '{}', '{}', '{"n":1.0}', TRACED),
  }),
  { minLength: 1 },
)

function alone(parts: MessageParts): Message {
  const text = encodePublish('1', parts)
  return decodePublish(JSON.parse(text), text).message
}

const read = (text: string) => decodePublishBatch(JSON.parse(text), text).messages
const readRows = (rows: string) => read(`{"role":"pubsub-publish-batch","u":"1","rows":${rows}}`)

describe('a batch of publications', () => {
  it('contains the same messages as single frames would', async () => {
    await fc.assert(
      fc.property(anyMessages, (messages) => {
        const expected = messages.map((parts) => ({ trace: undefined, ...alone(parts) }))
        expect(read(encodePublishBatch('1', messages)).map((one) => ({ ...one }))).toEqual(expected)
      }),
    )
  })

  it('gives subscribers the same rows as single frames do', async () => {
    await fc.assert(
      fc.property(anyMessages, (messages) => {
        const rows = notificationRows(read(encodePublishBatch('1', messages)) as readonly Message[])
        expect(rows).toBe(notificationRows(messages.map(alone)))
        expect(rows).toBe(encodeRows(messages).replaceAll('"\\ud800"', '"\ufffd"'))
      }),
    )
  })

  it('may have whitespace between its values', () => {
    const [message] = readRows(
      ' [ [ "m" , [1.0] , 2 , "t" , "p" , {"h":1} ] ] ',
    ) as readonly Message[]
    expect(message?.text).toBe(
      '{"topic":"t","payload":[1.0],"timestamp":2.0,"message_id":"m","publisher":"p","headers":{"h":1},"routing_path":null,"current_hop":null}',
    )
  })

  it('refuses only the messages that cannot be forwarded', () => {
    const deep = `${'['.repeat(300)}${']'.repeat(300)}`
    const rows = `[["1",1e999,2,"t","p"],["2",${deep}],["3",0,2,"t","p",[]],["4",0,2,"t","p",{"n":1e999}],["5",0]]`
    expect(
      readRows(rows).map((one) => (one instanceof FrameError ? one.where : one.topic)),
    ).toEqual(['message.payload', 'message.payload', 'message.headers', 'message.headers', 't'])
  })

  it.each([
    ['{}', 'rows must be an array'],
    [`[${Array(BATCH_MESSAGES_MAX + 1).fill('["m",0,1,"t","p"]')}]`, 'at most 64 rows'],
    [`[["m",0,1,"t","${'p'.repeat(BATCH_LIMIT_BYTES)}"],["n",0]]`, 'characters in all'],
    ['[["m",0]]', 'rows.0 must be [message_id'],
    ['[["m",0,1,"t","p"],["n"]]', 'rows.1 must be'],
    ['[["m",0,1,"t","p"],7]', 'rows.1 must be'],
    ['[["m",0,1,"t","p",{},7]]', 'rows.0 must be'],
    ['[[1,0,1,"t","p"]]', 'rows.0 must be'],
    ['[["m",0,1e999,"t","p"]]', 'rows.0 must be'],
    ['[["m",0,1,null,"p"]]', 'rows.0 must be'],
  ])('is refused entirely if its rows are malformed (%#)', (rows, problem) => {
    expect(() => readRows(rows)).toThrow(problem)
  })
})
