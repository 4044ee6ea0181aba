/**
 * Runs an application alone, with `mpreg/register` and with OpenTelemetry's agent, side by side.
 */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { residentMb } from '../installed.ts'
import { processorUs } from '../processor-time.ts'
import type { Report } from '../report.ts'
import { summarize } from '../statistics.ts'
import type { Ask } from './application.ts'
import type { Answer, Project, Server } from './project.ts'

export const REGISTER = ['--import', 'mpreg/register']
const CONTENDERS = {
  alone: [],
  mpreg: REGISTER,
  otel: ['--require', '@opentelemetry/auto-instrumentations-node/register'],
}
const WARM_UP_ROUNDS = 12
const REQUESTS_PER_ROUND = 300
const AT_ONCE = 3

interface Contender {
  readonly name: string
  readonly server: Server
  readonly usPerRequest: number[]
  readonly megabytes: number[]
}

/** Resolves with whether `mpreg/register` has changed no answer and no ending. */
export async function compare(project: Project, rounds: number, report: Report): Promise<boolean> {
  const { mistakes, name, traffic } = project.application
  await using collector = await startCollector()
  const contenders: Contender[] = []
  for (const [contender, preload] of Object.entries(CONTENDERS)) {
    const variables = contender === 'otel' ? collector.variables : {}
    const server = await project.start(await project.copyDatabase(), preload, variables)
    contenders.push({ name: contender, server, usPerRequest: [], megabytes: [] })
  }
  const [alone, watched, traced] = contenders as [Contender, Contender, Contender]
  const differences: string[] = []
  let compared = 0
  for (let round = 0; round < WARM_UP_ROUNDS + rounds; round++) {
    const numbers = Array.from({ length: REQUESTS_PER_ROUND / traffic.length }, (_, at) => at)
    const asks = numbers.flatMap((at) => traffic.map((ask) => ask(round * numbers.length + at)))
    const answers = new Map<Contender, string[]>()
    for (const one of round % 2 === 0 ? contenders : contenders.toReversed()) {
      const { pid } = one.server
      const beforeUs = processorUs(pid)
      answers.set(one, await askAll(one.server, [...asks, ...mistakes]))
      if (round < WARM_UP_ROUNDS) continue
      one.usPerRequest.push((processorUs(pid) - beforeUs) / (asks.length + mistakes.length))
      one.megabytes.push(await residentMb(pid))
    }
    for (const [at, expected] of (answers.get(alone) ?? []).entries()) {
      const answer = answers.get(watched)?.[at]
      if (answer !== expected) differences.push(`${expected}\n${answer}`)
      compared++
    }
  }
  for (const one of contenders) {
    report.result(`${name}_${one.name}_time`, 'µs/request', summarize(one.usPerRequest))
    report.result(`${name}_${one.name}_memory`, 'MB', summarize(one.megabytes))
    if (one === alone) continue
    const ratios = one.usPerRequest.map((us, at) => us / (alone.usPerRequest[at] as number))
    report.ratio(
      `${name}_${one.name}_vs_alone`,
      summarize(ratios),
      one === watched ? '<= 1.08' : '',
    )
  }
  await traced.server.end('SIGKILL')
  report.note(
    `${name}: ${differences.length} of ${compared} answers differ. ${differences[0] ?? ''}`,
  )
  report.note(`${name}: the collector got ${collector.exports()} exports from the agent.`)
  const endsAlike = await compareEndings(project, [alone.server, watched.server], report)
  return endsAlike && differences.length === 0
}

async function compareEndings(project: Project, running: Server[], report: Report) {
  const start = async (preload: readonly string[]) =>
    project.start(await project.copyDatabase(), preload)
  let isAlike = true
  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    const servers = signal === 'SIGTERM' ? running : [await start([]), await start(REGISTER)]
    const [alone, watched] = await Promise.all(servers.map((server) => server.end(signal)))
    report.note(
      `${project.application.name}: ${signal} gives ${alone} alone, and ${watched} watched.`,
    )
    isAlike &&= alone === watched
  }
  return isAlike
}

async function askAll(server: Server, asks: readonly Ask[]): Promise<string[]> {
  const answers: string[] = []
  const waiting = asks.entries()
  async function work(): Promise<void> {
    for (const [at, ask] of waiting) answers[at] = comparable(await server.ask(ask))
  }
  await Promise.all(Array.from({ length: AT_ONCE }, work))
  return answers
}

/** New rows and some errors have their own ids and times, and so have the derived headers. */
function comparable({ body, headers, status }: Answer): string {
  const isUnique = status === 201 || body.includes('"timestamp":')
  const varying = ['date', ...(isUnique ? ['etag', 'location', 'content-length'] : [])]
  const shown = Object.entries(headers).map(([key, text]) =>
    varying.includes(key) ? key : [key, text],
  )
  const text = isUnique ? body.replace(/"(id|timestamp|\w+Id|\w+At)":[^,}]+/g, '$1') : body
  return JSON.stringify([status, shown, text])
}

async function startCollector() {
  let exports = 0
  const server = createServer((request, response) => {
    exports++
    request.resume().on('end', () => response.end())
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  return {
    variables: {
      OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
      // The other detectors would ask the metadata addresses of clouds.
      OTEL_NODE_RESOURCE_DETECTORS: 'env,host,process',
    },
    exports: () => exports,
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  }
}
