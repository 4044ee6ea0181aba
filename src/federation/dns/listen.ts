/**
 * Chooses and opens the gateway's UDP and TCP ports.
 *
 * A client that gets a truncated response repeats its query over TCP, on the same port number as
 * UDP (RFC 7766, 5). If the settings specify only one of the ports, the other one therefore gets
 * the same number.
 */
import type { Server } from 'node:net'
import { listenAdvice } from '../../core/base/index.ts'
import { MpregError } from '../../core/wire/index.ts'
import { type DatagramOptions, Datagrams } from './datagrams.ts'

/** The configured ports. 0 means any free port. */
interface Ports {
  readonly udp: number
  readonly tcp: number
}

class DnsListenError extends MpregError {
  override readonly name = 'DnsListenError'
  readonly code = 'dns_listen'
}

/**
 * How many free ports to try. A port that is free for UDP can be in use for TCP, for example by an
 * outgoing connection.
 */
const FREE_PORTS_TRIED_MAX = 20

/**
 * Makes `server` listen and opens the UDP sockets. The two port numbers differ only if the settings
 * specify different ones, or specify one that is in use for the other transport. Rejects with
 * DnsListenError on failure, leaving nothing open.
 */
export async function listenOnBoth(
  server: Server,
  options: DatagramOptions,
  ports: Ports,
): Promise<Datagrams> {
  const { host } = options
  const triesMax = ports.udp === 0 && ports.tcp === 0 ? FREE_PORTS_TRIED_MAX : 1
  for (let tries = 1; ; tries++) {
    const datagrams = await openUdp(options, ports)
    const isLast = tries === triesMax
    try {
      await listen(server, host, ports.tcp || datagrams.port).catch((error: unknown) => {
        if (ports.tcp !== 0 || !isLast) throw error
        return listen(server, host, 0)
      })
      return datagrams
    } catch (error) {
      await datagrams.close()
      if (isLast) throw listenError('TCP', host, ports.tcp, error)
    }
  }
}

async function openUdp(options: DatagramOptions, ports: Ports): Promise<Datagrams> {
  try {
    return await Datagrams.open(ports.udp || ports.tcp, options)
  } catch (error) {
    if (ports.udp === 0 && ports.tcp !== 0) return openUdp(options, { udp: 0, tcp: 0 })
    throw listenError('UDP', options.host, ports.udp, error)
  }
}

function listen(server: Server, host: string, port: number): Promise<void> {
  return new Promise((resolve, reject) => {
    const listening = (): void => {
      server.off('error', failed).on('error', () => {})
      resolve()
    }
    const failed = (error: Error): void => {
      server.off('listening', listening)
      reject(error)
    }
    server.once('listening', listening).once('error', failed)
    server.listen({ host, port, exclusive: true })
  })
}

function listenError(
  transport: 'UDP' | 'TCP',
  host: string,
  port: number,
  error: unknown,
): DnsListenError {
  const setting = `dns_${transport.toLowerCase()}_port`
  const advice = listenAdvice(error, { host: 'dns_listen_host', port: setting })
  return new DnsListenError(
    `the DNS gateway cannot listen on ${host}, port ${port}, over ${transport}. ${advice}`,
    { cause: error },
  )
}
