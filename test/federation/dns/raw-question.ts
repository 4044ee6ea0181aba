/**
 * Sends a single raw query to a gateway, without retries, to show the exact bytes that resolvers
 * receive.
 */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { type Answer, encode, type Packet, type Question } from 'dns-packet'

export interface RawQuestion extends Partial<Question> {
  readonly port: number
  readonly address?: string
  /** The UDP payload size in the EDNS option. If it is undefined, the query has no EDNS option. */
  readonly udpBytesMax?: number
  readonly ednsVersion?: number
  /** The header flags, which include the opcode. */
  readonly flags?: number
}

export async function sentRaw(question: RawQuestion): Promise<Buffer> {
  const {
    address = '127.0.0.1',
    ednsVersion = 0,
    flags = 0,
    port,
    udpBytesMax,
    ...asked
  } = question
  const option: Answer = {
    type: 'OPT',
    name: '.',
    flags: 0,
    flag_do: false,
    options: [],
    extendedRcode: 0,
    udpPayloadSize: udpBytesMax ?? 0,
    ednsVersion,
  } as Answer
  const packet: Packet = {
    type: 'query',
    id: 1,
    flags,
    questions: [{ type: 'A', name: 'nope.mpreg', ...asked }],
    ...(udpBytesMax !== undefined && { additionals: [option] }),
  }
  const socket = createSocket('udp4')
  try {
    // The socket is connected, so replies from any other address are discarded, as they are by most
    // clients.
    await new Promise<void>((resolve) => socket.connect(port, address, resolve))
    socket.send(encode(packet))
    const [message] = (await once(socket, 'message')) as [Buffer]
    return message
  } finally {
    socket.close()
  }
}
