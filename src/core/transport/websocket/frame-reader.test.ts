import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import * as ws from 'ws'
import { sampled } from '../../../../test/support/sampled.ts'
import { type LibraryReceiver, readAheadOf } from './frame-reader.ts'

const PAYLOAD_MAX = 300

/** The library exports `Receiver`, but its type declarations do not. */
const { Receiver } = ws as unknown as { Receiver: new (options: object) => LibraryReceiver }

interface Frame {
  readonly first: number
  readonly isMasked: boolean
  readonly payload: Uint8Array
  /** The size of the extended length field, if the frame uses a longer one than it needs. */
  readonly lengthBytes: number
}

function encode({ first, isMasked, payload, lengthBytes }: Frame): Buffer {
  const isShort = lengthBytes === 0 && payload.length < 126
  const length = Buffer.alloc(isShort ? 0 : Math.max(2, lengthBytes))
  if (!isShort) length.writeUInt16BE(payload.length, length.length - 2)
  const marker = isShort ? payload.length : 126 + Number(length.length === 8)
  const mask = isMasked ? [0x81, 2, 0xf3, 4] : []
  const bytes = payload.map((byte, at) => byte ^ (mask[at % 4] ?? 0))
  return Buffer.from([first, marker | (isMasked ? 0x80 : 0), ...length, ...mask, ...bytes])
}

/**
 * Returns every event that a receiver reports for these chunks, in order, and the number of
 * messages that were read ahead of the library.
 */
function read(chunks: Buffer[], isServer: boolean, readsAhead: boolean) {
  const receiver = new Receiver({ isServer, maxPayload: PAYLOAD_MAX, skipUTF8Validation: true })
  const events: string[][] = []
  let ahead = 0
  for (const name of ['message', 'ping', 'pong', 'conclude'])
    receiver.on(name, (data) =>
      events.push([name, data.toString(name === 'conclude' ? 10 : 'hex')]),
    )
  receiver.on('error', () => {})
  if (readsAhead) {
    readAheadOf(receiver, {
      received(chunk, start, end) {
        ahead++
        events.push(['message', chunk.toString('hex', start, end)])
      },
    })
  }
  for (const chunk of chunks) receiver.write(Buffer.from(chunk))
  return { reported: { events, error: receiver.errored?.message }, ahead }
}

function cut(bytes: Buffer, places: number[]) {
  const ends = [...new Set(places.map((place) => place % bytes.length))].sort((a, b) => a - b)
  return [...ends, bytes.length].map((end, n) => bytes.subarray(ends[n - 1] ?? 0, end))
}

const rarely = <T>(usual: fc.Arbitrary<T>, rare: fc.Arbitrary<T>) =>
  fc.oneof({ arbitrary: usual, weight: 12 }, { arbitrary: rare, weight: 1 })

it('leaves all bytes to the library if its private state is not as expected', () => {
  const receiver = new Receiver({})
  Reflect.deleteProperty(receiver, '_mask')
  readAheadOf(receiver, { received() {} })
  expect(receiver.write).toBe(Receiver.prototype.write)
})

describe.each([
  ['server', true],
  ['client', false],
])('reading ahead of the library in a %s', (_side, isServer) => {
  const frames = fc.record({
    // Generates whole messages, fragments, pings and pongs, and rarely a close frame, an extension
    // bit or an unknown opcode.
    first: rarely(
      fc.constantFrom(0x81, 0x82, 0x82, 0x82, 0x82, 0x89, 0x8a),
      fc.constantFrom(0x02, 0x00, 0x80, 0x88, 0xc2, 0x83),
    ),
    isMasked: rarely(fc.constant(isServer), fc.boolean()),
    payload: rarely(
      fc.uint8Array({ maxLength: 9 }),
      fc.uint8Array({ minLength: 120, maxLength: PAYLOAD_MAX + 60, size: 'max' }),
    ),
    lengthBytes: rarely(fc.constant(0), fc.constantFrom(2, 8)),
  })
  const frame = (first: number, length: number) =>
    encode({ first, isMasked: isServer, payload: new Uint8Array(length), lengthBytes: 0 })

  it('reports the same events as the library alone, however the bytes arrive', async () => {
    await fc.assert(
      fc.property(fc.array(frames, { minLength: 1 }), fc.array(fc.nat()), (list, places) => {
        const chunks = cut(Buffer.concat(list.map(encode)), places)
        expect(read(chunks, isServer, true).reported).toEqual(
          read(chunks, isServer, false).reported,
        )
      }),
      { numRuns: sampled(500) },
    )
  })

  it.each([
    ['a close frame', frame(0x88, 0)],
    ['a first fragment', frame(0x02, 3)],
    ['an invalid header', frame(0x83, 0).subarray(0, 2)],
  ])('reads no message ahead after %s', (_what, before) => {
    expect(read([before, frame(0x82, 3)], isServer, true).ahead).toBe(0)
  })

  it('ignores the bytes after a close frame that spans two chunks', () => {
    const payload = Uint8Array.of(0x03, 0xe8)
    const close = encode({ first: 0x88, isMasked: isServer, payload, lengthBytes: 0 })
    const chunks = cut(Buffer.concat([close, frame(0x81, 0)]), [close.length - 1])
    expect(read(chunks, isServer, true).reported).toEqual({ events: [['conclude', '1000']] })
  })

  it('leaves only the frame that spans two chunks to the library', () => {
    const bytes = Buffer.concat([frame(0x82, 200), frame(0x82, 200), frame(0x81, 5)])
    const { ahead, reported } = read(cut(bytes, [300]), isServer, true)
    expect([ahead, reported.events.length]).toEqual([2, 3])
  })
})
