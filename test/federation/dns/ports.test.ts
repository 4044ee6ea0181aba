import { once } from 'node:events'
import { createServer } from 'node:net'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { Datagrams } from '../../../src/federation/dns/datagrams.ts'
import { listenOnBoth } from '../../../src/federation/dns/listen.ts'

const options = { host: '127.0.0.1', reply: () => undefined }

async function openBoth(ports: { udp: number; tcp: number }) {
  const server = createServer()
  const datagrams = await listenOnBoth(server, options, ports)
  onTestFinished(async () => {
    server.close()
    await datagrams.close()
  })
  return { udp: datagrams.port, tcp: (server.address() as { port: number }).port }
}

/**
 * Simulates another application that takes the TCP port with the same number as the next UDP port
 * that is opened.
 */
function takeNextNumberForTcp(): number[] {
  const taken: number[] = []
  const open = Datagrams.open
  const spy = vi.spyOn(Datagrams, 'open').mockImplementationOnce(async (port, given) => {
    const datagrams = await open(port, given)
    const other = createServer().listen(datagrams.port, options.host)
    // If listening fails, the port is already taken.
    await once(other, 'listening').catch(() => {})
    onTestFinished(() => void other.close())
    taken.push(datagrams.port)
    return datagrams
  })
  onTestFinished(() => spy.mockRestore())
  return taken
}

describe('the ports of the DNS gateway', () => {
  it('share one number, even if the first free UDP port is in use for TCP', async () => {
    const taken = takeNextNumberForTcp()
    const { udp, tcp } = await openBoth({ udp: 0, tcp: 0 })
    expect(tcp).toBe(udp)
    expect(taken).toEqual([expect.any(Number)])
    expect(taken).not.toContain(udp)
  })

  it('produce an error that names the setting if one is already in use', async () => {
    const { udp, tcp } = await openBoth({ udp: 0, tcp: 0 })
    await expect(openBoth({ udp, tcp: 0 })).rejects.toThrow(/over UDP.*dns_udp_port/)
    await expect(openBoth({ udp: 0, tcp })).rejects.toThrow(/over TCP.*dns_tcp_port/)
  })
})
