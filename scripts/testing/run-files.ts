/** Runs test files in groups, each with the number of workers that suits it. */
import { availableParallelism } from 'node:os'
import { compileCache } from '../bootstrap.mjs'
import { bundleSources } from '../bundle-sources.ts'
import { runNode } from './child-scripts.ts'
import { heading } from './output.ts'
import { type Project, projectOf } from './projects.ts'
import { runVitest, type VitestOptions } from './run-vitest.ts'
import type { SampleVariables } from './sample.ts'
import type { Tier } from './tiers.ts'

export interface FileOptions extends Pick<VitestOptions, 'args' | 'onResult'> {
  readonly tier: Tier
  readonly sample: SampleVariables
}

interface Group {
  readonly title: string
  readonly projects: readonly Project[]
  readonly workers: number
}

const CORES = Math.min(availableParallelism(), 4)
/** With fewer files than this, preparing the sources takes longer than it saves. */
const PREPARED_FILES_MIN = 10

/**
 * The groups of one round run side by side. Tests with sockets spend much of their time waiting, so
 * they get more workers than there are cores. Tests in virtual time use the processor meanwhile.
 * They get fewer, because each further worker would load and optimise the same code again.
 */
const ROUNDS: readonly (readonly Group[])[] = [
  [
    { title: 'tests in real time', projects: ['alone', 'shared'], workers: CORES + 3 },
    {
      title: 'tests in virtual time',
      projects: ['simulated', 'unit'],
      workers: Math.max(1, CORES - 1),
    },
  ],
  [
    // Each system test starts processes of its own, so fewer of them run at once.
    { title: 'system tests', projects: ['system', 'warm'], workers: CORES + 2 },
    { title: 'sample of the long tests', projects: ['long'], workers: 1 },
  ],
]

let prepared: Promise<unknown> | undefined

export async function runFiles(files: readonly string[], options: FileOptions): Promise<void> {
  if (files.length >= PREPARED_FILES_MIN) prepared ??= prepareSources()
  await prepared
  for (const round of ROUNDS) {
    const filesOf = ({ projects }: Group): string[] =>
      files.filter((file) => projects.includes(projectOf(file)))
    const groups = round.filter((group) => filesOf(group).length > 0)
    const outputs = await Promise.all(
      groups.map((group, index) =>
        runGroup(group, { ...options, files: filesOf(group), mode: index ? 'collect' : 'show' }),
      ),
    )
    for (const [index, { title }] of groups.entries()) {
      if (index === 0) continue
      heading(title)
      console.log(outputs[index]?.trimEnd())
    }
  }
}

function runGroup(
  { projects, workers }: Group,
  { args, sample, tier, ...options }: FileOptions & VitestOptions,
): Promise<string> {
  const isSample = projects.includes('long')
  const hasWorkers = args.some((word) => word.startsWith('--maxWorkers'))
  return runVitest({
    ...options,
    args: [
      'run',
      `--config=${isSample ? 'vitest.long.config.ts' : 'vitest.config.ts'}`,
      ...(hasWorkers ? [] : [`--maxWorkers=${workers}`]),
      ...args,
    ],
    mayOmitFiles: args.length > 0,
    variables: {
      MPREG_TEST_TIER: tier,
      ...(isSample ? sample : { SWEEP_SEED: sample.SWEEP_SEED }),
    },
  })
}

/**
 * Warms the compile cache and bundles the sources. Both steps are only optimisations. If one fails,
 * for example on a syntax error, each process compiles the sources itself.
 */
function prepareSources(): Promise<unknown> {
  const variables = { NODE_COMPILE_CACHE: compileCache }
  return Promise.allSettled([
    runNode(['scripts/compile-sources.ts'], { mode: 'collect', variables }),
    bundleSources(),
  ])
}
