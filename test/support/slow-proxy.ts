/**
 * A proxy to a local port that adds latency. Data is delayed, but arrives complete and in order.
 */
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

export interface SlowProxy extends AsyncDisposable {
  readonly url: string
}

/** @param delayMs The delay in each direction. */
export async function createSlowProxy(target: string, delayMs: number): Promise<SlowProxy> {
  const sockets = new Set<Socket>()

  function pass(from: Socket, to: Socket): void {
    sockets.add(from)
    const later = (act: () => void): void => {
      setTimeout(act, delayMs)
    }
    from.on('data', (bytes) => later(() => to.write(bytes)))
    from.on('end', () => later(() => to.end()))
    from.on('error', () => to.destroy())
    from.on('close', () => sockets.delete(from))
  }

  const server = createServer((incoming) => {
    const outgoing = connect(Number(new URL(target).port), '127.0.0.1')
    pass(incoming, outgoing)
    pass(outgoing, incoming)
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  return {
    url: `ws://127.0.0.1:${(server.address() as AddressInfo).port}`,
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy()
      await new Promise((resolve) => server.close(resolve))
    },
  }
}
