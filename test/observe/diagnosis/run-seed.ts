/**
 * One run: it starts a fabric under load, injects one to three faults, and records every second
 * which problems a healthy node reports.
 */
import { createSeededRandom } from '../../../src/core/base/index.ts'
import type { Problem } from '../../../src/core/wire/index.ts'
import { FAULT_KINDS, type Running, UPGRADE_EVERY_SECONDS } from './fault-kinds.ts'
import { type Place, startPrograms } from './programs.ts'
import { KINDS, type Kind, type Target, TRUTH } from './truth.ts'

export interface SeedOptions {
  readonly seed: number
  /** The kind of fault. By default, it is derived from the seed. */
  readonly kind?: Kind | undefined
  readonly nodes?: number | undefined
}

export interface Fault {
  readonly kind: Kind
  readonly what: string
  readonly target: Target
  /** When the fault began and when it was repaired, in virtual seconds. */
  readonly begun: number
  readonly repaired: number
}

/** The problems that are listed from the time `at` onwards. */
export interface Look {
  readonly at: number
  readonly problems: readonly Listed[]
}

export type Listed = Pick<
  Problem,
  'code' | 'consequences' | 'id' | 'nodes' | 'subjects' | 'summary'
>

export interface Run {
  readonly seed: number
  readonly nodes: number
  readonly clusters: number
  readonly faults: readonly Fault[]
  /** One entry for each change in the list of problems. */
  readonly looks: readonly Look[]
  readonly ended: number
  readonly cpuSeconds: number
}

/** In each block of `SEEDS` seeds, those after the first `SMALL` get large fabrics. */
const SEEDS = 440
const SMALL = 400
/** The quiet period before the first fault. */
const QUIET_SECONDS = 15
/** How long the run continues after the last repair. */
const AFTER_SECONDS = 35
/** How long a fault lasts beyond the time by which it should have been diagnosed. */
const KNOWN_SECONDS = 20
/**
 * These faults use the same part of the simulation, so repairing one would also repair the others.
 */
const NETWORK: ReadonlySet<Kind> = new Set(['cluster_cut_off', 'cut_one_way', 'way_slow'])
const BETWEEN_CLUSTERS: ReadonlySet<Kind> = new Set(['cluster_cut_off', 'way_slow'])
const HEALTHY: ReadonlySet<Kind> = new Set(['nothing', 'rolling_upgrade'])

interface Planned {
  readonly kind: Kind
  readonly begins: number
  readonly lasts: number
}

interface Plan extends Place {
  readonly observer: number
  readonly faults: readonly Planned[]
}

/**
 * Returns the kinds of fault for a seed. All kinds occur equally often, first alone and then
 * combined with others.
 */
function kindsOf(seed: number): readonly Kind[] {
  const round = Math.floor((seed - 1) / KINDS.length)
  const first = KINDS[(seed - 1) % KINDS.length] as Kind
  if (HEALTHY.has(first)) return [first]
  const faulty = KINDS.filter((kind) => !HEALTHY.has(kind))
  const kinds = [first]
  for (let i = 0; i < round % 3; i++) {
    const next = faulty[(seed + round * (3 + i) + 5 * i) % faulty.length] as Kind
    if (!kinds.includes(next) && !(NETWORK.has(next) && kinds.some((kind) => NETWORK.has(kind))))
      kinds.push(next)
  }
  return kinds
}

function planOf({ kind, nodes, seed }: SeedOptions): Plan {
  const random = createSeededRandom(`plan ${seed}`, () => 0)
  const kinds = kind === undefined ? kindsOf(seed) : [kind]
  const isLarge = (seed - 1) % SEEDS >= SMALL
  const size = nodes ?? (isLarge ? 21 + random.int(80) : 5 + Math.floor(16 * random.next() ** 2))
  const isGroupApart = kinds.includes('group_without_majority')
  const hasGroup = random.next() < 0.3 || isGroupApart
  // Clusters must be large enough for all members of the coordination group to be in the same one.
  const clusters = Math.min(Math.floor(size / (hasGroup ? 3 : 2)), 1 + random.int(4))
  return {
    nodes: size,
    clusters: kinds.some((one) => BETWEEN_CLUSTERS.has(one)) ? Math.max(2, clusters) : clusters,
    hasGroup,
    isGroupApart,
    hasTokens: kinds.includes('token_wrong') || random.next() < 0.3,
    observer: random.int(size),
    faults: kinds.map((one, i) => ({
      kind: one,
      begins: QUIET_SECONDS + random.int(8) + 12 * i,
      lasts: secondsOf(one, size) + random.int(10),
    })),
  }
}

/**
 * Returns the minimum duration of a fault. A rolling upgrade lasts long enough to restart all
 * nodes.
 */
function secondsOf(kind: Kind, nodes: number): number {
  return kind === 'rolling_upgrade'
    ? nodes * UPGRADE_EVERY_SECONDS
    : TRUTH[kind].withinSeconds + KNOWN_SECONDS
}

export async function runSeed(options: SeedOptions): Promise<Run> {
  const cpuBefore = process.cpuUsage()
  const { faults: planned, observer, ...place } = planOf(options)
  const programs = await startPrograms(options.seed, place)
  using fabric = programs.fabric
  const random = fabric.random('faults')
  const startedMs = fabric.nowMs
  const now = (): number => (fabric.nowMs - startedMs) / 1000
  const taken = new Set([observer])
  const waiting = [...planned]
  const running = new Map<Planned, { readonly fault: Running; readonly begun: number }>()
  const faults: Fault[] = []
  const looks: Look[] = []
  let quietSince = now()

  async function begin(next: Planned): Promise<void> {
    waiting.splice(waiting.indexOf(next), 1)
    const begun = now()
    const isFree = (index: number): boolean => !taken.has(index)
    const fault = await FAULT_KINDS[next.kind]({ programs, random, isFree })
    // This fabric has no suitable target for the fault.
    if (fault === undefined) return
    for (let index = 0; index < fabric.size; index++)
      if (fault.target.nodes?.includes(fabric.url(index))) taken.add(index)
    for (const index of fault.needs ?? []) taken.add(index)
    running.set(next, { fault, begun })
  }

  async function goOn(next: Planned): Promise<void> {
    const { begun, fault } = running.get(next) as { fault: Running; begun: number }
    const elapsed = now() - begun
    if (elapsed < next.lasts) return fault.second?.(Math.floor(elapsed))
    const repaired = now()
    await fault.repair()
    running.delete(next)
    faults.push({ kind: next.kind, what: fault.what, target: fault.target, begun, repaired })
    quietSince = now()
  }

  function look(): void {
    const problems = fabric
      .problems(observer)
      .filter(({ severity }) => severity !== 'info')
      .map(({ code, consequences, id, nodes, subjects, summary }) => ({
        ...{ code, consequences, id, nodes, subjects, summary },
      }))
    if (JSON.stringify(problems.map(brief)) !== JSON.stringify(looks.at(-1)?.problems.map(brief)))
      looks.push({ at: now(), problems })
  }

  while (waiting.length > 0 || running.size > 0 || now() - quietSince < AFTER_SECONDS) {
    for (const next of [...waiting]) if (now() >= next.begins) await begin(next)
    for (const next of [...running.keys()]) await goOn(next)
    await programs.second()
    look()
  }
  const { system, user } = process.cpuUsage(cpuBefore)
  return {
    seed: options.seed,
    nodes: place.nodes,
    clusters: place.clusters,
    faults,
    looks,
    ended: now(),
    cpuSeconds: (user + system) / 1e6,
  }
}

function brief({ consequences, id }: Listed): unknown {
  return [id, consequences.map(({ code, subjects }) => [code, subjects])]
}
