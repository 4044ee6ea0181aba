/** Measures what the diagnosis of a simulated fabric costs in bytes and in processor time. */
import { type Profiler, Session } from 'node:inspector'
import { PROBLEMS_FUNCTION, REPORT_FUNCTION } from '../../../../src/core/wire/index.ts'
import type { TestFabric } from '../../../../src/testing.ts'

/** The amounts of each kind, in one virtual second and for all nodes together. */
export type Rates = ReadonlyMap<string, number>

export interface Costs {
  /** The reports and questions of nodes with their answers, by the name of the question. */
  readonly questionBytes: Rates
  /** The gossip, the statuses and the catalog, by the role of the frame. */
  readonly membershipBytes: Rates
  /** By the keys of {@link CODE}. */
  readonly ms: Rates
}

const CODE = {
  causes: /\/src\/observe\/diagnosis\/causes\//,
  diagnosis: /\/src\/(?:observe|node)\/diagnosis\//,
}
const SAMPLE_MICROSECONDS = 2_000
const QUESTION = new RegExp(
  `"command":"(?:${PROBLEMS_FUNCTION}|${REPORT_FUNCTION}","args":\\["(\\w+))"`,
)

export class CostMeter implements Disposable {
  readonly #fabric: TestFabric
  readonly #session = new Session()
  /** The name of each question, by the id that its answer has too. */
  readonly #questions = new Map<string, string>()
  readonly #questionBytes = new Map<string, number>()
  readonly #membershipBytes = new Map<string, number>()
  #begun: { readonly cpu: NodeJS.CpuUsage; readonly atMs: number } | undefined

  /** @param fabric It must send its messages as text. */
  constructor(fabric: TestFabric) {
    this.#fabric = fabric
    fabric.network.tap((from, to, body) => {
      if ([from, to].every(({ name }) => name.startsWith('n'))) this.#count(String(body))
    })
    this.#session.connect()
    this.#session.post('Profiler.enable')
    this.#session.post('Profiler.setSamplingInterval', { interval: SAMPLE_MICROSECONDS })
  }

  begin(): void {
    this.#session.post('Profiler.start')
    this.#questionBytes.clear()
    this.#membershipBytes.clear()
    this.#begun = { cpu: process.cpuUsage(), atMs: this.#fabric.nowMs }
  }

  end(): Costs {
    if (this.#begun === undefined) throw new Error('no measurement has begun')
    const { atMs, cpu } = this.#begun
    const { system, user } = process.cpuUsage(cpu)
    const seconds = (this.#fabric.nowMs - atMs) / 1000
    const ms = new Map<string, number>()
    this.#begun = undefined
    // A session of the same thread answers at once.
    this.#session.post('Profiler.stop', (_, { profile }) => {
      for (const [name, pattern] of Object.entries(CODE))
        ms.set(name, (shareUnder(profile, pattern) * (system + user)) / 1000 / seconds)
    })
    const ratesOf = (sums: Rates): Rates =>
      new Map(sums.entries().map(([name, sum]) => [name, sum / seconds]))
    return {
      questionBytes: ratesOf(this.#questionBytes),
      membershipBytes: ratesOf(this.#membershipBytes),
      ms,
    }
  }

  [Symbol.dispose](): void {
    this.#session.disconnect()
  }

  #count(text: string): void {
    if (this.#begun === undefined) return
    const add = (sums: Map<string, number>, name: string, bytes: number) =>
      sums.set(name, (sums.get(name) ?? 0) + bytes)
    // A bundle has several calls or answers, which share its envelope.
    const [envelope = '', ...calls] = text.split('"request_id":"')
    const role = /^\{"role":"([\w-]+)/.exec(envelope)?.[1] ?? 'other'
    if (calls.length === 0) add(this.#membershipBytes, role, Buffer.byteLength(text))
    for (const call of calls) {
      const name = this.#questionOf(call)
      const bytes = Buffer.byteLength(call) + envelope.length / calls.length
      if (name !== undefined) add(this.#questionBytes, name, bytes)
    }
  }

  /** Returns undefined for the calls of the services themselves. */
  #questionOf(call: string): string | undefined {
    const id = call.slice(0, call.indexOf('"'))
    const asked = QUESTION.exec(call)
    if (asked !== null) this.#questions.set(id, asked[1] ?? PROBLEMS_FUNCTION)
    return this.#questions.get(id)
  }
}

/** Returns the share of the samples that have a matching file anywhere on their stack. */
function shareUnder({ nodes, samples = [] }: Profiler.Profile, file: RegExp): number {
  const inside = new Set<number>()
  // A node of the profile comes before its children.
  for (const { callFrame, children = [], id } of nodes)
    if (inside.has(id) || file.test(callFrame.url))
      for (const one of [id, ...children]) inside.add(one)
  return samples.filter((id) => inside.has(id)).length / samples.length
}
