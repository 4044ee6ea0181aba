/** Servers on loopback, and a simulated node that measures real sockets in virtual time. */
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { onTestFinished } from 'vitest'
import type { WorkTable } from '../../../src/core/telemetry/index.ts'
import type { InvestigationViews } from '../../../src/observe/http-api/index.ts'
import { DependencyMeters } from '../../../src/observe/recording/dependency-meters.ts'
import { watchDrivers } from '../../../src/observe/recording/drivers/watch-drivers.ts'
import { mintCertificate } from '../../core/transport/mint-certificate.ts'
import { setUp } from '../../jobs/workflows/sim-world.ts'
import { collectRows } from '../../support/observed-table.ts'

export const ignore = () => {}
export const host = '127.0.0.1'

export function certificate() {
  const { certPem, keyPem } = mintCertificate({ name: 'mail.test', dnsNames: ['mail.test'] })
  return { cert: certPem, key: keyPem }
}

export async function startPeer(serve: (socket: Socket) => unknown = ignore) {
  const sockets: Socket[] = []
  const server = createServer({ noDelay: true }, (socket) => {
    sockets.push(socket.on('error', ignore))
    serve(socket)
  })
  await once(server.listen(0, host), 'listening')
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  const { port } = server.address() as AddressInfo
  return { to: { host, port }, name: `${host}:${port}`, server, sockets }
}

/** Answers what ends with a question mark, and obeys the commands `reset` and `quit`. */
export function answer(socket: Socket): void {
  socket.on('data', (data) => {
    const text = String(data)
    if (text.endsWith('?')) socket.write('secret')
    else if (text.endsWith('reset')) socket.resetAndDestroy()
    else if (text.endsWith('quit')) socket.end()
  })
}

export function ask(socket: Socket, text = 'secret?', event = 'data'): Promise<unknown> {
  socket.write(text)
  return once(socket, event)
}

export async function measuringNode() {
  const world = await setUp({ name: 'app', enableDefaultQueue: true }, 1, true)
  const { fabric, node } = world
  const table = node.debugWork() as WorkTable
  const meters = new DependencyMeters(fabric.env(0), table, undefined)
  table.waits.add({ report: (report) => meters.reportWaits(report, []) })
  const stop = watchDrivers(meters)
  onTestFinished(stop)
  const rows = collectRows(node)
  const views = node.debugManagement()?.investigations as InvestigationViews
  const works = new Map<string, () => unknown>()
  return {
    ...world,
    meters,
    stop,
    views,
    rows: () => rows('dependency'),
    /** Runs work as a call of this function. Virtual time stands still meanwhile. */
    run(name: string, work: () => unknown): Promise<unknown> {
      if (!works.has(name)) node.register(name, async () => void (await works.get(name)?.()))
      works.set(name, work)
      const result = node.call(name).catch(ignore)
      return fabric.advance(0).then(() => result)
    },
    async waitsAfter(ms: number) {
      await fabric.advance(ms)
      const { open } = await fabric.settle(views.openWork({}))
      return open.flatMap(({ name, waits_for }) => (waits_for ? [`${name}: ${waits_for}`] : []))
    },
  }
}
