/**
 * Chooses and opens the two ports of the gateway.
 *
 * A client repeats a truncated answer's question over TCP, at the number of the UDP port (RFC 7766,
 * 5). So a port that the settings leave open gets the number of the other one.
 */
import type { Server } from 'node:net'
import { listenAdvice } from '../../base/index.ts'
import { MpregError } from '../../wire/index.ts'
import { type DatagramOptions, Datagrams } from './datagrams.ts'

/** 0 stands for any free port. */
interface Ports {
  readonly udp: number
  readonly tcp: number
}

class DnsListenError extends MpregError {
  override readonly name = 'DnsListenError'
  readonly code = 'dns_listen'
}

/** A number that is free for UDP can be in use for TCP, for example by an outgoing connection. */
const FREE_PORTS_TRIED_MAX = 20

/**
 * Makes `server` listen and opens the UDP sockets. The two numbers differ only if the settings name
 * two, or if they name one that is taken for the other transport.
 * @throws DnsListenError (by way of the promise); then nothing is left open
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
    `the DNS gateway can not listen on ${host}, port ${port}, over ${transport}. ${advice}`,
    { cause: error },
  )
}
