/**
 * Measures the processor time that a server spends on a request, with and without `detect_routes`.
 * With `--beside`, it compares two checkouts that both measure their routes.
 */
import type { LoadOperations } from './load.ts'
import type { BenchOptions } from './options.ts'
import { type Contender, measureFreshPairs } from './pairs.ts'
import { Report } from './report.ts'
import { pin, startRole } from './role.ts'
import type { RouteServer, RouteServerInput } from './roles/route-server.ts'
import { contender } from './versions.ts'

export async function benchRoutes(options: BenchOptions): Promise<void> {
  const { beside, only = '', runs, seconds } = options
  const other = beside === undefined ? 'unmeasured' : 'beside'
  const report = new Report('routes')
  for (const framework of ['plain', 'fastify', 'express'] as const) {
    if (!framework.includes(only)) continue
    const outcome = await measureFreshPairs(
      runs,
      () => start({ framework, detectRoutes: true }, seconds),
      () => start({ framework, detectRoutes: beside !== undefined, checkout: beside }, seconds),
    )
    const names = [`${framework}_measured`, `${framework}_${other}`] as const
    report.pair(`${framework}_measured_vs_${other}`, 'us', names, outcome, '<= 1.10')
  }
  report.print()
}

/** The client's time is not counted. */
async function start(input: RouteServerInput, seconds: number): Promise<Contender> {
  const role = (name: string) => new URL(`roles/${name}.ts`, import.meta.url)
  const server = await startRole<RouteServer>(role('route-server'), input)
  const port = await server.ask('port', undefined)
  const client = await startRole<LoadOperations>(role('route-client'), port)
  pin(client, 1)
  const measured = contender([server], seconds, (length) =>
    client.ask('throughput', { seconds: length, inFlight: 64 }),
  )
  return { ...measured, stop: () => client.stop().then(() => server.stop()) }
}
