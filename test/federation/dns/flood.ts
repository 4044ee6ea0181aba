/**
 * Floods a DNS gateway with malformed messages over UDP and TCP, while another client sends valid
 * queries.
 */
import { fork } from 'node:child_process'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { connect } from 'node:net'
import { fileURLToPath } from 'node:url'
import { createSeededRandom } from '../../../src/core/base/index.ts'
import { resolveDns } from '../../../src/index.ts'
import { waitUntil } from '../../../src/testing.ts'

interface Report {
  readonly heapBytes: number
  readonly monitoringUrl: string
}

export interface Flooded {
  /** The growth of the gateway's memory, measured after garbage collection. */
  readonly grownBytes: number
  /** The number of messages that the gateway could not parse. */
  readonly unreadable: number
  /** The latencies of valid queries during the flood, in ascending order. */
  readonly latenciesMs: readonly number[]
}

const QUESTION = Buffer.from(
  '123401000001000000000000037765620473686f70056d707265670000010001',
  'hex',
)
const MESSAGE_BYTES = 65_535
const BATCH = 100

/**
 * @param packets The number of malformed datagrams.
 * @param messages The number of 64 KB messages, each sent over its own connection.
 */
export async function flooded(packets: number, messages: number): Promise<Flooded> {
  const gateway = fork(fileURLToPath(new URL('./flooded-gateway.ts', import.meta.url)), {
    execArgv: [],
  })
  try {
    const [{ monitoringUrl }] = (await once(gateway, 'message')) as [Report]
    const report = async (): Promise<Report> => {
      gateway.send('report')
      return ((await once(gateway, 'message')) as [Report])[0]
    }
    const status = async () =>
      ((await (await fetch(`${monitoringUrl}/dns/metrics`)).json()) as { dns_gateway: Status })
        .dns_gateway
    const { tcp_port, udp_port } = await status()
    const ask = () =>
      resolveDns('web.shop.mpreg', 'A', { host: '127.0.0.1', port: udp_port, timeoutMs: 10_000 })
    await waitUntil('the service is found', async () => (await ask()).answers.length > 0)
    const random = createSeededRandom(7, () => 0)
    const flood = async (datagrams: number, long: number) => {
      await sendDatagrams(udp_port, datagrams, random, ask)
      for (let at = 0; at < long; at++)
        await sendLong(tcp_port, Buffer.from(random.bytes(MESSAGE_BYTES)))
    }
    // Warm up first, so that compiled code and permanent allocations do not count as growth.
    await flood(packets / 10, messages / 10)
    const before = await report()
    const errors = (await status()).metrics.error_responses
    const latenciesMs: number[] = []
    let isOver = false
    const neighbour = (async () => {
      while (!isOver) {
        const started = performance.now()
        await ask()
        latenciesMs.push(performance.now() - started)
        await new Promise((resolve) => setTimeout(resolve, 5))
      }
    })()
    await flood(packets, messages)
    isOver = true
    await neighbour
    const unreadable = (await status()).metrics.error_responses - errors
    const after = await report()
    return {
      grownBytes: after.heapBytes - before.heapBytes,
      unreadable,
      latenciesMs: latenciesMs.sort((a, b) => a - b),
    }
  } finally {
    gateway.disconnect()
    await once(gateway, 'exit')
  }
}

interface Status {
  readonly udp_port: number
  readonly tcp_port: number
  readonly metrics: { readonly error_responses: number }
}

type Random = ReturnType<typeof createSeededRandom>

/**
 * Returns a truncated query, a query whose name points to itself, or random bytes after a header
 * with an impossible question count.
 */
function malformed(random: Random): Buffer {
  const kind = random.int(3)
  if (kind === 0) return QUESTION.subarray(0, 13 + random.int(QUESTION.length - 14))
  const head = Buffer.from('123401000001000000000000', 'hex')
  if (kind === 1) return Buffer.concat([head, Buffer.from([0xc0, 12, 0, 1, 0, 1])])
  head.writeUInt16BE(0xffff, 4)
  return Buffer.concat([head, random.bytes(random.int(400))])
}

/**
 * @param sync Resolves when the gateway has read everything sent so far. Datagrams that overflow
 *   its receive buffer are dropped and would test nothing.
 */
async function sendDatagrams(
  port: number,
  count: number,
  random: Random,
  sync: () => Promise<unknown>,
): Promise<void> {
  const socket = createSocket('udp4')
  for (let sent = 0; sent < count; sent += BATCH) {
    const batch = Array.from({ length: Math.min(BATCH, count - sent) }, () => malformed(random))
    await Promise.all(
      batch.map(
        (message) => new Promise((resolve) => socket.send(message, port, '127.0.0.1', resolve)),
      ),
    )
    await sync()
  }
  await new Promise<void>((resolve) => socket.close(resolve))
}

function sendLong(port: number, message: Buffer): Promise<void> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1', () =>
      socket.write(Buffer.concat([Buffer.from([0xff, 0xff]), message])),
    )
    socket.on('error', () => {}).on('close', () => resolve())
  })
}
