/** Gives the same generated programs to an earlier release and to this one. */
import type { DefaultsRelease } from '../../../src/core/base/index.ts'
import * as present from '../../../src/index.ts'
import { buildRelease } from '../releases.ts'
import { errorOf, type Observation, observe } from './observe.ts'
import { type Grammar, generateProgram, type Program, type Thrown } from './programs.ts'

export type Package = Pick<typeof present, 'connect' | 'createNode'>

export interface Baseline extends Grammar {
  readonly version: string
  readonly defaults?: DefaultsRelease
}

/** A program without `defaults` behaves as on 0.5.0, and one with them as on that release. */
export const BASELINES: readonly Baseline[] = [
  { version: '0.5.0', retriesOuterSteps: false, hasSiblingSignals: true },
  { version: '0.6.0', defaults: '0.6', retriesOuterSteps: true, hasSiblingSignals: false },
  { version: '0.7.0', defaults: '0.7', retriesOuterSteps: true, hasSiblingSignals: true },
]

export const packageOf = (version: string): Promise<Package> =>
  import(buildRelease(version).module('index.js'))

/** Starts a node that has the function which the programs call. */
export async function startNode(
  { createNode }: Package,
  defaults?: DefaultsRelease,
): Promise<present.Node> {
  const settings = {
    host: '127.0.0.1',
    port: 0,
    monitoringEnabled: false,
    logLevel: 'CRITICAL',
  } as const
  const node = await createNode({
    ...settings,
    enableDefaultQueue: true,
    ...(defaults && { defaults }),
  })
  node.register('refuse', (thrown: Thrown | null) => thrown && Promise.reject(errorOf(thrown)))
  await node.start()
  return node as present.Node
}

export async function observeOn(
  release: Package,
  defaults: DefaultsRelease | undefined,
  programs: readonly Program[],
  patienceMs?: number,
): Promise<Observation[]> {
  const node = await startNode(release, defaults)
  try {
    return await observe(node as unknown as present.Client, programs, patienceMs)
  } finally {
    await node.stop()
  }
}

/** Returns the programs that two engines have run differently, each with both observations. */
export function differences(
  programs: readonly Program[],
  expected: Observation[],
  seen: Observation[],
) {
  return programs
    .map((program, at) => ({
      program: JSON.stringify(program),
      expected: JSON.stringify(expected[at]),
      seen: JSON.stringify(seen[at]),
    }))
    .filter((one) => one.expected !== one.seen || one.seen.includes('"stuck"'))
}

export async function differencesFrom(baseline: Baseline, seeds: readonly number[]) {
  const { defaults, version } = baseline
  const programs = seeds.map((seed) => generateProgram(seed, baseline))
  const release = await packageOf(version)
  const expected = await observeOn(release, defaults, programs)
  const seen = await observeOn(present, defaults, programs)
  // In rare cases, 0.6.0 loses a retry that it has accepted. Only the release gets a second try.
  for (const [at, program] of programs.entries())
    if (JSON.stringify(expected[at]) !== JSON.stringify(seen[at]) && lostRetry(expected[at]))
      expected.splice(at, 1, ...(await observeOn(release, defaults, [program])))
  return differences(programs, expected, seen)
}

/** Whether a run has the same error after its retry as before. */
function lostRetry({ answers = [] }: Partial<Observation> = {}): boolean {
  const errors = answers.filter((one) => 'error' in Object(one)).map((one) => JSON.stringify(one))
  return errors.length === 2 && errors[0] === errors[1]
}
