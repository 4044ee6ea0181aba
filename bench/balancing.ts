/**
 * How calls are spread over three replicas when all are equal, and when one is 100 times slower or
 * fails at once. Each case is a function of its own that is called 100 times a second over real
 * sockets. The cases run side by side, and the systems one after another.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { type Caller, REPLICAS, systems } from './balancing-systems.ts'
import type { BenchOptions } from './options.ts'
import { Report } from './report.ts'
import { summarize } from './statistics.ts'

const CALL_EVERY_MS = 10
const HEALTHY_MS = 8
const WARM_UP_SECONDS = 5
const FAULT_SECONDS = 20
const RECOVERY_SECONDS_MAX = 30
/** A replica has its share back once it gets this much of the calls of a second. */
const FAIR_SHARE = 0.25

/** One function, with the fault of one of its replicas, and the calls that each replica got. */
class Case {
  readonly fun: string
  readonly fault: 'none' | 'slow' | 'failing'
  readonly #replica: number
  #isFaulty = false
  #calls = REPLICAS.map(() => 0)

  constructor(fault: Case['fault'], replica: number) {
    this.fun = `${fault}_${replica}`
    this.fault = fault
    this.#replica = replica
  }

  async run(replica: number): Promise<void> {
    this.#calls[replica] = (this.#calls[replica] ?? 0) + 1
    const fault = this.#isFaulty && replica === this.#replica ? this.fault : 'none'
    if (fault === 'failing') throw new Error('this replica fails')
    await sleep(fault === 'slow' ? 100 * HEALTHY_MS : HEALTHY_MS)
  }

  /** The share counts from the first moment of the fault, so it includes the time to notice it. */
  async measure(): Promise<{ readonly share: number; readonly recoverySeconds: number }> {
    await sleep(1000 * WARM_UP_SECONDS)
    this.#isFaulty = true
    const share = await this.#shareDuring(FAULT_SECONDS)
    this.#isFaulty = false
    let recoverySeconds = 1
    while ((await this.#shareDuring(1)) < FAIR_SHARE && recoverySeconds <= RECOVERY_SECONDS_MAX)
      recoverySeconds++
    return { share, recoverySeconds }
  }

  async #shareDuring(seconds: number): Promise<number> {
    this.#calls = REPLICAS.map(() => 0)
    await sleep(1000 * seconds)
    return (this.#calls[this.#replica] ?? 0) / this.#calls.reduce((sum, calls) => sum + calls)
  }
}

export async function benchBalancing({ only = '' }: BenchOptions): Promise<void> {
  const report = new Report('balancing')
  for (const [system, start] of Object.entries(systems)) {
    if (!system.includes(only)) continue
    const faults = ['none', 'slow', 'failing'] as const
    const cases = faults.flatMap((fault) => REPLICAS.map((replica) => new Case(fault, replica)))
    const caller = await start({
      functions: cases.map(({ fun }) => fun),
      run: async (fun, replica) => cases.find((one) => one.fun === fun)?.run(replica),
    })
    if (caller === undefined) {
      report.note(`${system} is not installed.`)
      continue
    }
    const results = await underLoad(caller, cases)
    for (const fault of faults) {
      const own = results.filter((_, index) => cases[index]?.fault === fault)
      const replica = `${system}, ${fault === 'none' ? 'equal' : fault} replica`
      report.result(`${replica}: share`, '%', summarize(own.map(({ share }) => 100 * share)))
      if (fault !== 'none')
        report.result(`${replica}: recovery`, 's', summarize(own.map((one) => one.recoverySeconds)))
    }
  }
  report.note('The three runs of each row are the three positions of the replica.')
  report.print()
}

async function underLoad(caller: Caller, cases: readonly Case[]) {
  const open = new Set<Promise<unknown>>()
  const timer = setInterval(() => {
    for (const { fun } of cases) {
      const end = (): boolean => open.delete(call)
      const call: Promise<unknown> = caller.call(fun).then(end, end)
      open.add(call)
    }
  }, CALL_EVERY_MS)
  try {
    return await Promise.all(cases.map((one) => one.measure()))
  } finally {
    clearInterval(timer)
    await Promise.all(open)
    await caller.stop()
  }
}
