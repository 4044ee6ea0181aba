/** A case is a few programs that run at the same time, and a schedule of faults. */
import { createSeededRandom, type Random } from '../../../../src/core/base/index.ts'
import type { DiskFailure } from '../../../node/storage/failing-disk.ts'
import type { Feature } from './features.ts'
import { type Grammar, type Part, PartWriter, pick, SIGNALS, smallerParts } from './programs.ts'
import { printProgram } from './source.ts'

export interface Program {
  readonly part: Part
  /** Whether a cancellation ends the run at once, without its cleanup. */
  readonly isForced: boolean
  /** What is done to the run, and how long after its start. */
  readonly events: readonly { readonly atMs: number; readonly signal?: string }[]
  /** It stays the same when the case shrinks, because the ids of children contain it. */
  readonly number: number
  readonly startMs: number
  readonly key?: string | undefined
  /** Whether the run is retried once if it fails or is cancelled. */
  readonly isRetried?: boolean
  /** Whether the run is cancelled just before the write that would complete it. */
  readonly isCancelledLast?: boolean
  readonly sender?: Sender
  /** How long after the start each request is sent, and whether the run must refuse it. */
  readonly requests?: readonly { readonly atMs: number; readonly isBad: boolean }[]
  readonly timeoutMs?: number
}

/** It sends events until the run refuses one. */
export interface Sender {
  /** The pause before each event. */
  readonly gapsMs: readonly number[]
  /** The number of further events, each of which is sent just as a wait has found none. */
  readonly lastMoments: number
}

const FAULTS = ['crash', 'deploy', 'restart', 'refusals', 'freeze', 'late', 'late'] as const
const ENDS = 'complete|fail|nack|unwound'
const WRITES = [
  'restart',
  'suspend',
  'step|output',
  ENDS,
  `${ENDS}|extend|restart|suspend|step|output`,
]
/** Each matches the statement or the values of a worker's write. */
const STATEMENTS = ['restart_job', 'suspend_job', 'restart_job|suspend_job', '"started_at"']

export interface Fault {
  /**
   * `roll` replaces one worker, and `remove` replaces all with release 3. `stragglers` delays
   * requests of a worker, and `stall` delays statements on their way to PostgreSQL.
   */
  readonly kind:
    | (typeof FAULTS)[number]
    | 'merge'
    | 'roll'
    | 'remove'
    | 'stragglers'
    | 'stall'
    | 'disk'
  readonly atMs: number
  /** The worker or the node that it concerns. */
  readonly index: number
  /** A pattern for the name of the function, or for the statement, that is delayed. */
  readonly fun?: string
  readonly release?: number
  /**
   * Whether the workers that are replaced die in the middle of their steps, or the node is killed.
   */
  readonly kills?: boolean
  readonly disk?: DiskFault
}

export interface DiskFault extends DiskFailure {
  /** For how long the disk fails after its first failure. */
  readonly forMs: number
  /** For how long the disk then works again before the node ends. With 0, it fails to the end. */
  readonly repairedMs: number
}

export interface Case {
  readonly seed: number
  readonly features: readonly Feature[]
  readonly programs: readonly Program[]
  readonly faults: readonly Fault[]
  /** The `maxOpenPerKey` of the workflows. */
  readonly limit?: number | undefined
  /** Whether the workers have a hook of `aroundWork`. */
  readonly hasHooks?: boolean | undefined
}

export function generateCase(seed: number, size: number, grammar: Grammar): Case {
  const { features } = grammar
  const random = createSeededRandom(seed, () => 0)
  const faults = generateFaults(random, features)
  const limit = features.includes('slots') ? pick(random, [1, 1, 2]) : undefined
  const programs = Array.from({ length: size }, (_, at) => generateProgram(random, grammar, at))
  return { seed, features, programs, faults, limit }
}

function generateFaults(random: Random, features: readonly Feature[]): Fault[] {
  const kinds: Fault['kind'][] = Array.from({ length: random.int(4) }, () => pick(random, FAULTS))
  if (random.next() < 0.3) kinds.push('merge')
  const faults = kinds.map((kind) => ({
    kind,
    atMs: pick(random, [0, random.int(500), random.int(3_000)]),
    index: random.int(2),
    ...(kind === 'late' && {
      fun: pick(random, ['receive', 'history|read', 'history|read', 'step', 'suspend', 'submit']),
    }),
  }))
  const added = features.flatMap((feature) => faultsOf(random, feature))
  const hasDeploys = added.some(({ kills }) => kills !== undefined)
  return [...faults.filter(({ kind }) => !(hasDeploys && kind === 'deploy')), ...added]
}

function faultsOf(random: Random, feature: Feature): Fault[] {
  switch (feature) {
    case 'versions':
      return rolls(random, pick(random, [[2], [2, 2], [2, 2, 1, 1, 2], [2, 2, 1, 1, 2]]))
    case 'rolling-removal':
      return rolls(random, [3])
    case 'removal':
      return [{ kind: 'remove', atMs: random.int(2_000), index: 0, kills: random.next() < 0.5 }]
    case 'stragglers':
      return [
        ...[0, 1].map((index) => ({
          kind: 'stragglers' as const,
          index,
          fun: pick(random, WRITES),
        })),
        { kind: 'stall' as const, index: 0, fun: pick(random, STATEMENTS) },
      ].map((fault) => ({ ...fault, atMs: 0 }))
    default:
      return []
  }
}

/** The workers are replaced in turn. More than two deaths could make a run fail as their cause. */
function rolls(random: Random, releases: readonly number[]): Fault[] {
  const first = random.int(2)
  let [atMs, deaths] = [0, 0]
  return releases.map((release, at) => {
    atMs += random.int(at === 0 ? 600 : pick(random, [500, 1_500]))
    const kills = random.next() < 0.4 && ++deaths <= 2
    return { kind: 'roll', atMs, index: (first + at) % 2, release, kills }
  })
}

function generateProgram(random: Random, grammar: Grammar, number: number): Program {
  const has = (feature: Feature) => grammar.features.includes(feature)
  const at = () => ({ atMs: random.int(pick(random, [100, 2_500])) })
  const signals = Array.from({ length: random.int(4) }, () => ({
    ...at(),
    signal: pick(random, SIGNALS),
  }))
  const isForced = random.next() >= 0.6
  const cancels = random.next() < (isForced ? 0.15 : 0.5) ? [at()] : []
  const key = has('slots') && random.next() < 0.9 ? `key-${random.int(3)}` : undefined
  const startMs = has('versions') || has('rolling-removal') ? random.int(2_500) : 0
  const common = { number, startMs, key, isForced, events: [...signals, ...cancels] }
  const writer = new PartWriter(random, grammar)
  // A run that has cleaned up cannot continue, so one that is retried is cancelled by force.
  const retried = () => ({ isForced: true, isRetried: true, events: [at()] })
  if (has('draining') && random.next() < 0.5) {
    const gap = () => random.int(pick(random, [1, 10, 100, 600]))
    const gapsMs = Array.from({ length: 2 + random.int(8) }, gap)
    const sender = { gapsMs, lastMoments: random.int(3) }
    return { ...common, part: writer.drain(), sender, ...(random.next() < 0.3 && retried()) }
  }
  if (has('stragglers') && random.next() < 0.2)
    return { ...common, part: writer.straight(), ...retried(), events: cancels }
  const request = () => ({ ...at(), isBad: random.next() < 0.4 })
  return {
    ...common,
    part: writer.any({ path: `${number}`, key }),
    ...(!isForced && number % 3 === 0 && { isCancelledLast: true }),
    ...(has('requests') && { requests: Array.from({ length: random.int(5) }, request) }),
    ...(has('deadlines') && random.next() < 0.7 && { timeoutMs: 1 + at().atMs }),
  }
}

/** Yields the cases that are one change smaller. */
export function* smallerCases(given: Case): Generator<Case> {
  const { faults, programs } = given
  const half = Math.ceil(programs.length / 2)
  if (programs.length > 1)
    for (const some of [programs.slice(0, half), programs.slice(half)])
      yield { ...given, programs: some }
  for (const at of faults.keys()) yield { ...given, faults: faults.toSpliced(at, 1) }
  if (programs.length > 2)
    for (const at of programs.keys()) yield { ...given, programs: programs.toSpliced(at, 1) }
  for (const [at, program] of programs.entries()) {
    const changed = (change: Partial<Program>) => ({
      ...given,
      programs: programs.with(at, { ...program, ...change }),
    })
    for (const place of program.events.keys())
      yield changed({ events: program.events.toSpliced(place, 1) })
    const { requests = [], sender } = program
    for (const place of requests.keys()) yield changed({ requests: requests.toSpliced(place, 1) })
    if (sender !== undefined && sender.gapsMs.length > 0)
      yield changed({ sender: { ...sender, gapsMs: sender.gapsMs.slice(0, -1) } })
    for (const part of smallerParts(program.part)) yield changed({ part })
  }
}

export function printCase({ faults, features, limit, programs, seed }: Case): string {
  const lines = programs.flatMap(({ events, number, part, startMs, ...others }) => {
    const options = { queue: limit && { maxOpenPerKey: limit, strictTurns: false } }
    return [
      `// run-${number} starts after ${startMs} ms: ${JSON.stringify(others)}`,
      `node.workflow('generated', ${printProgram(part)}, ${JSON.stringify(options)})`,
      ...events.map(
        ({ atMs, signal }) =>
          `// After ${atMs} ms: ${signal === undefined ? 'cancel' : `signal ${JSON.stringify(signal)}`}`,
      ),
    ]
  })
  const options = faults.some(({ disk }) => disk)
    ? '--storage failing-disk'
    : `--features ${features.join(',') || 'none'}`
  const origin = `--seeds ${seed} ${options}`
  return [...lines, `// From ${origin}, faults: ${JSON.stringify(faults)}`].join('\n')
}
