/**
 * Queries SRV records directly over TCP, for networks that block UDP. The platform's resolver
 * always tries UDP first.
 */
import { randomInt } from 'node:crypto'
import { connect } from 'node:net'
import { decode, streamEncode } from 'dns-packet'
import { ownSocket } from '../../core/base/index.ts'

export interface SrvRecord {
  readonly name: string
  readonly port: number
  readonly priority: number
  readonly weight: number
}

const RECURSION_DESIRED = 0x0100

/**
 * Sends one SRV query to a name server.
 * @throws {Error} If no complete response arrives, or the response has an error code.
 */
export function srvOverTcp(
  name: string,
  host: string,
  port: number,
  signal: AbortSignal,
): Promise<readonly SrvRecord[]> {
  const question = {
    type: 'query',
    id: randomInt(0x10000),
    flags: RECURSION_DESIRED,
    questions: [{ name, type: 'SRV' }],
  } as const
  return new Promise((resolve, reject) => {
    const socket = ownSocket(() => connect({ host, port, signal }))
    socket.once('connect', () =>
      socket.write(streamEncode({ ...question, questions: [...question.questions] })),
    )
    let received = Buffer.alloc(0)
    socket.on('data', (data: Buffer) => {
      received = Buffer.concat([received, data])
      if (received.length < 2 || received.length < 2 + received.readUInt16BE(0)) return
      socket.destroy()
      try {
        resolve(recordsOf(received.subarray(2)))
      } catch (error) {
        reject(error)
      }
    })
    socket.on('error', reject)
    socket.on('close', () => reject(new Error('the connection ended before the answer')))
  })
}

function recordsOf(message: Buffer): readonly SrvRecord[] {
  const { answers = [], ...rest } = decode(message)
  const { rcode = 'NOERROR' } = rest as { readonly rcode?: string }
  if (rcode !== 'NOERROR' && rcode !== 'NXDOMAIN') throw new Error(`the answer is ${rcode}`)
  return answers.flatMap((answer) => {
    if (answer.type !== 'SRV') return []
    const { port, priority = 0, target, weight = 0 } = answer.data
    return [{ name: target, port, priority, weight }]
  })
}
