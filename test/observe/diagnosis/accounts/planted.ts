/**
 * Plants a fault in a generated application, and in half of the seeds also an unrelated one that is
 * earlier or smaller. It measures whether the true cause stands first, and whether any problem
 * claims a consequence that it has not caused.
 *
 *     node test/observe/diagnosis/accounts/planted.ts --seeds 500   # each mistake, then the totals
 *     node test/observe/diagnosis/accounts/planted.ts --first 7 --seeds 1 --all
 */
import { parseArgs } from 'node:util'
import { createSeededRandom, type Random } from '../../../../src/core/base/index.ts'
import { type Finding, faults } from '../../../../src/core/telemetry/index.ts'
import type { RootCause } from '../../../../src/observe/diagnosis/causes/root-causes.ts'
import { Bench } from '../../../support/judge-bench.ts'
import { ModelApp, type Unit } from './model-app.ts'

interface Planted {
  readonly name: string
  /** The unit at fault. */
  readonly unit: Unit
  /** What its problem must also say. */
  readonly says?: RegExp
  begin(): void
}

export interface PlantedResult {
  readonly seed: number
  readonly fault: string
  readonly unrelated: string | undefined
  readonly isFirst: boolean
  readonly falseCause: string | undefined
  readonly summaries: readonly string[]
}

const BASELINE_INTERVALS = 24
const DEADLINE_INTERVALS = 9

const msOf = ({ isParallel, ownMs, uses }: Unit): number =>
  ownMs +
  (isParallel
    ? Math.max(0, ...uses.map(({ unit }) => msOf(unit)))
    : uses.reduce((sum, { count, unit }) => sum + count * msOf(unit), 0))

const reaches = (from: Unit, to: Unit): boolean =>
  from === to || from.uses.some(({ isOptional, unit }) => !isOptional && reaches(unit, to))

const everythingIn = (unit: Unit): Unit[] => [
  unit,
  ...unit.uses.flatMap((use) => (use.isOptional ? [] : everythingIn(use.unit))),
]

/** Worsens something until the entry takes `size` times as long, and at least 200 ms more. */
function slowing(entry: Unit, size: number, worsen: () => void): () => void {
  return () => {
    const wanted = Math.max(size * msOf(entry), msOf(entry) + 200)
    for (let steps = 0; msOf(entry) < wanted && steps < 500; steps++) worsen()
  }
}

function faultIn(app: ModelApp, random: Random): Planted {
  const pick = <T>(list: readonly T[]) => random.pick(list) as T
  const size = 3 * 10 ** random.next()
  const entry = pick(app.entries)
  const unit = pick(everythingIn(entry).filter(({ kind }) => kind !== 'run'))
  const slower = { unit, begin: slowing(entry, size, () => (unit.ownMs *= 1.1)) }
  const loops = everythingIn(entry).filter(({ isParallel, uses }) => !isParallel && uses.length > 0)
  const loop = random.pick(loops)
  const use = loop && pick(loop.uses.filter(({ isOptional }) => !isOptional))
  const holder = app.routes.find((route) => route.uses.some((one) => one.unit === app.database))
  const all: (Planted | undefined)[] = [
    { name: 'slower', ...slower },
    { name: 'slower', ...slower },
    { name: 'failing', unit, begin: () => (unit.failureShare = Math.min(1, 0.04 * size)) },
    { name: 'failing', unit, begin: () => (unit.failureShare = 1) },
    { name: 'hanging', unit, begin: () => (unit.ownMs = 900_000) },
    loop &&
      use && {
        name: 'repeating',
        unit: loop,
        says: new RegExp(`in more [^.]*${use.unit.name.split('/').at(-1)}|risen`),
        begin: slowing(entry, size, () => use.count++),
      },
    holder && {
      name: 'holding',
      unit: app.database,
      says: new RegExp(holder.name),
      begin() {
        holder.holdsConnection = true
        const model = { ...(app.hosts[1] as Unit), name: 'summary.test', ownMs: 4_000 }
        holder.uses.unshift({ unit: model, count: 1, isOptional: false })
      },
    },
    { name: 'stopping', unit: entry, says: /stopped|fallen/, begin: () => (entry.rate = 0) },
  ]
  const planted = pick(all.filter((one) => one !== undefined))
  // The holder itself is as good an answer as its pool.
  return planted.name === 'holding' ? { ...planted, unit: holder as Unit } : planted
}

function unrelatedIn(app: ModelApp, random: Random): Planted {
  const analytics = app.hosts.at(-1) as Unit
  const node: Unit = { ...app.storage, name: 'ws://app-9' }
  return random.pick<Planted>([
    { name: 'ignored failures', unit: analytics, begin: () => (analytics.failureShare = 1) },
    { name: 'a little slower', unit: analytics, begin: () => (analytics.ownMs += 14) },
    { name: 'slower storage', unit: app.storage, begin: () => (app.storage.ownMs += 17) },
    { name: 'a lost node', unit: node, begin() {} },
  ]) as Planted
}

function lossOf(node: string, since: number): Finding {
  const texts = { node, subject: node, summary: `Node ${node} is down.`, remedy: '', command: '' }
  const causes = [faults.nodeUnavailable(node), faults.waitingForPeers('ws://app-1')]
  return {
    ...texts,
    code: 'peer_vanished',
    severity: 'warning',
    subjects: [],
    evidence: [],
    causes,
    since,
  }
}

/** The run of a workflow and the message of its queue are one thing. */
function isAbout({ subject }: Finding, { name }: Unit): boolean {
  return subject === name || subject === `workflow.${name}`
}

function falseCauseIn(roots: readonly RootCause[], app: ModelApp, fault: Planted, other?: Planted) {
  for (const { consequences, finding } of roots) {
    const isOfOther = (one: Finding) => other !== undefined && isAbout(one, other.unit)
    const slowed = (one: Finding) =>
      other?.name === 'a little slower' && (one.work?.delay_ms ?? 99) < 30
    // An unrelated fault harms nothing else, and only a change of the traffic reaches it.
    const wrong = consequences.find((one) =>
      isOfOther(finding)
        ? !isOfOther(one) && !slowed(one)
        : isOfOther(one) && one.code !== 'work_stopped' && one.code !== 'work_surged',
    )
    if (wrong !== undefined) return `${finding.summary} > ${wrong.summary}`
    const isTrue =
      isAbout(finding, fault.unit) || fault.name === 'holding' || fault.name === 'stopping'
    const blamed = app.entries.flatMap(everythingIn).find((unit) => isAbout(finding, unit))
    // A symptom may stand above further symptoms, but not above the fault itself.
    const buried = consequences.find((one) => isAbout(one, fault.unit))
    if (
      !isTrue &&
      buried !== undefined &&
      !(blamed && reaches(blamed, fault.unit) && buried.code === 'work_stopped')
    )
      return `${finding.summary} > ${buried.summary}`
  }
  return undefined
}

export function runPlanted(seed: number): PlantedResult {
  const random = createSeededRandom(`planted ${seed}`, () => 0)
  const app = new ModelApp(random)
  const fault = faultIn(app, random)
  const other = seed % 2 === 0 ? unrelatedIn(app, random) : undefined
  const otherAt = BASELINE_INTERVALS - random.int(14)
  const bench = new Bench()
  let roots: readonly RootCause[] = []
  let falseCause: string | undefined
  for (let at = 0; at < BASELINE_INTERVALS + DEADLINE_INTERVALS; at++) {
    if (at === otherAt) other?.begin()
    if (at === BASELINE_INTERVALS) fault.begin()
    bench.run(1, app.interval(bench.now))
    if (at === BASELINE_INTERVALS + 3 - (seed % 10)) bench.handOver()
    const hasLoss = other?.name === 'a lost node' && at >= otherAt
    // The loss is a true problem of its own, so only what it claims is judged.
    const all = bench.roots(...(hasLoss ? [lossOf(other.unit.name, 10 * otherAt)] : []))
    if (at > BASELINE_INTERVALS + 2) falseCause ??= falseCauseIn(all, app, fault, other)
    roots = all.filter(({ finding }) => finding.code !== 'peer_vanished')
  }
  const first = roots[0]?.finding
  const isNamed = (one: Finding) =>
    isAbout(one, fault.unit) || (fault.name === 'holding' && isAbout(one, app.database))
  return {
    ...{ seed, fault: `${fault.name} ${fault.unit.name}`, unrelated: other?.name, falseCause },
    isFirst: first !== undefined && isNamed(first) && (fault.says?.test(first.summary) ?? true),
    summaries: roots.map(
      ({ finding }) => `[${finding.severity} ${finding.work?.harm}] ${finding.summary}`,
    ),
  }
}

export function totalsOf(results: readonly PlantedResult[]) {
  return {
    seeds: results.length,
    first: results.filter(({ isFirst }) => isFirst).length,
    falseCauses: results.filter(({ falseCause }) => falseCause !== undefined).length,
  }
}

if (import.meta.main) {
  const { values } = parseArgs({
    options: {
      seeds: { type: 'string', default: '500' },
      first: { type: 'string', default: '1' },
      all: { type: 'boolean', default: false },
    },
  })
  const results = Array.from({ length: Number(values.seeds) }, (_, index) => {
    const result = runPlanted(Number(values.first) + index)
    const { falseCause, fault, isFirst, seed, summaries, unrelated = 'nothing else' } = result
    const lines = [
      ...(isFirst && !values.all ? [] : ['', ...summaries.slice(0, 3)]),
      ...(falseCause === undefined ? [] : [`FALSE: ${falseCause}`]),
    ]
    if (lines.length > 0) console.log(`seed ${seed}, ${fault}, ${unrelated}: ${lines.join('\n  ')}`)
    return result
  })
  console.log(totalsOf(results))
}
