import { describe, expect, it } from 'vitest'
import { readQuestion } from './message.ts'

const QUESTION = Buffer.from(
  '123401000001000000000000037765620473686f70056d707265670000010001',
  'hex',
)
/**
 * The offsets of the header fields that count questions, answers, authorities and additional
 * records.
 */
const COUNTS = [4, 6, 8, 10]

describe('a DNS question', () => {
  it('is read with its name and type', () => {
    expect(readQuestion(QUESTION)).toMatchObject({
      id: 0x1234,
      name: 'web.shop.mpreg',
      type: 'A',
      isQuery: true,
    })
  })

  it.each(COUNTS)(
    'is refused before further parsing if its header claims more records than can fit (byte %i)',
    (at) => {
      const message = Buffer.from(QUESTION)
      message.writeUInt16BE(0xffff, at)
      expect(() => readQuestion(message)).toThrow(
        /the header promises \d+ bytes or more, and the message has 32$/,
      )
    },
  )

  it('is refused if it is truncated within the header', () => {
    expect(() => readQuestion(QUESTION.subarray(0, 11))).toThrow('at least 12 bytes, not 11')
  })
})
