/**
 * Describes which tests to run, how, and how often. A plan comes either from a manifest (a file
 * kept with the project) or from command-line flags.
 */
import { nearestName } from '../../../core/telemetry/index.ts'
import { readReport } from '../report.ts'
import { CannotJudgeError } from '../tool.ts'
import { normalTestId } from './test-id.ts'

export interface Plan {
  readonly preset: string | null
  /** The ids of the tests to run, starting with those of the preset. */
  readonly tests: readonly string[]
  /** `single` starts one process per test, and `batch` starts one process for all tests. */
  readonly run_mode: 'single' | 'batch'
  readonly repeat_count: number
  /** The timeout of each run, or 0 for no limit. */
  readonly timeout_seconds: number
  readonly output_dir: string
  readonly runner_args: readonly string[]
  readonly env_overrides: readonly { readonly key: string; readonly value: string }[]
  readonly stop_on_failure: boolean
  readonly run_full_suite: boolean
  /** If true, a run also fails if its tests leak ports, timers or processes. */
  readonly find_leaks: boolean
}

const LONG_TESTS = 'test/tools/debug/fabrics.long.test.ts'
const STAR_OF_TWENTY = `${LONG_TESTS}::discovery::twenty nodes in a star converge`
/**
 * The runner arguments used with a preset unless others are given. They make Vitest find the long
 * tests.
 */
const PRESET_RUNNER_ARGS = ['--config=vitest.long.config.ts']

/**
 * Named lists of long tests that are run often.
 *
 * @internal
 */
export const presets: Readonly<Record<string, readonly string[]>> = {
  'auto20-only': [STAR_OF_TWENTY],
  'auto20-chain': [
    `${LONG_TESTS}::a Raft group::of 9 members elects one leader and replicates`,
    `${LONG_TESTS}::a Raft group::of 11 members elects one leader and replicates`,
    STAR_OF_TWENTY,
  ],
}

/** The other names of some keys, which manifests for the Python project use. */
const aliases: Readonly<Record<string, string>> = {
  repeat: 'repeat_count',
  timeout: 'timeout_seconds',
  pytest_args: 'runner_args',
  env: 'env_overrides',
}

type Kind = (value: unknown) => boolean
const isTexts: Kind = (value) =>
  Array.isArray(value) && value.every((one) => typeof one === 'string')
const isNumber: Kind = (value) => typeof value === 'number' && Number.isFinite(value)
const isBoolean: Kind = (value) => typeof value === 'boolean'
const isTextOrNull: Kind = (value) => value === null || typeof value === 'string'

const members: Readonly<Record<keyof Plan, readonly [Kind, string]>> = {
  preset: [isTextOrNull, 'a string or null'],
  tests: [isTexts, 'a list of test ids'],
  run_mode: [(value) => value === 'single' || value === 'batch', '"single" or "batch"'],
  repeat_count: [(value) => Number.isInteger(value), 'a whole number'],
  timeout_seconds: [isNumber, 'a number'],
  output_dir: [isTextOrNull, 'a string or null'],
  runner_args: [isTexts, 'a list of strings'],
  env_overrides: [isTexts, 'a list of "KEY=VALUE"'],
  stop_on_failure: [isBoolean, 'true or false'],
  run_full_suite: [isBoolean, 'true or false'],
  find_leaks: [isBoolean, 'true or false'],
}

export interface ReadManifest {
  readonly plan: Plan
  /** One warning for each unknown key. */
  readonly warnings: readonly string[]
}

/**
 * Reads and validates a manifest.
 *
 * @param defaults The tool's defaults for keys that the manifest omits.
 * @throws {CannotJudgeError} If the manifest is invalid. The message says what is wrong.
 */
export async function readManifest(file: string, defaults: PlanInput = {}): Promise<ReadManifest> {
  const document = await readReport(file).catch((error: unknown) => {
    throw argumentError((error as Error).message)
  })
  if (typeof document !== 'object' || document === null || Array.isArray(document))
    throw argumentError(`${file} is not a JSON object`)
  const warnings: string[] = []
  const given: Record<string, unknown> = {}
  for (const [key, value] of Object.entries(document)) {
    const name = aliases[key] ?? key
    const member = Object.hasOwn(members, name) ? members[name as keyof Plan] : undefined
    if (member === undefined) {
      const nearest = nearestName(key, [...Object.keys(members), ...Object.keys(aliases)])
      warnings.push(
        `${file}: '${key}' is unknown and has no effect${nearest === undefined ? '' : `: did you mean '${nearest}'?`}`,
      )
    } else if (!member[0](value))
      throw argumentError(`${file}: ${key} must be ${member[1]}, and is ${JSON.stringify(value)}`)
    else if (value !== null) given[name] = value
  }
  return { plan: planOf({ ...defaults, ...given } as PlanInput, file), warnings }
}

/**
 * A plan as the user writes it: environment overrides are `KEY=VALUE` strings, and numbers may be
 * below their minimum.
 */
type PlanInput = Partial<Omit<Plan, 'env_overrides'>> & {
  readonly env_overrides?: readonly string[]
}

/**
 * Validates the user's input and fills in the defaults.
 *
 * @throws {CannotJudgeError} If the preset is unknown, an override is malformed, or no test is
 *   named.
 */
export function planOf(input: PlanInput, source = 'the command line'): Plan {
  const {
    env_overrides: overrides = [],
    preset = null,
    runner_args: runnerArgs = [],
    repeat_count: repeat = 1,
    tests = [],
    timeout_seconds: timeout = 120,
  } = input
  if (preset !== null && !Object.hasOwn(presets, preset))
    throw argumentError(
      `there is no preset '${preset}': the presets are ${Object.keys(presets).join(', ')}`,
    )
  const plan: Plan = {
    preset,
    tests: [
      ...(presets[preset ?? ''] ?? []),
      ...tests.filter((id) => id.trim() !== '').map(normalTestId),
    ],
    run_mode: input.run_mode ?? 'single',
    repeat_count: Math.max(1, repeat),
    timeout_seconds: timeout === 0 ? 0 : Math.max(1, timeout),
    output_dir: input.output_dir ?? '',
    runner_args: preset !== null && runnerArgs.length === 0 ? PRESET_RUNNER_ARGS : runnerArgs,
    env_overrides: overrides.map((text) => {
      const at = text.indexOf('=')
      const key = text.slice(0, at).trim()
      if (at < 0 || key === '') throw argumentError(`${source}: '${text}' is not KEY=VALUE`)
      return { key, value: text.slice(at + 1) }
    }),
    stop_on_failure: input.stop_on_failure ?? false,
    run_full_suite: input.run_full_suite ?? false,
    find_leaks: input.find_leaks ?? false,
  }
  if (plan.tests.length === 0 && !plan.run_full_suite)
    throw argumentError(`${source} names no test`)
  return plan
}

export function argumentError(text: string): CannotJudgeError {
  return new CannotJudgeError(`Argument error: ${text}`)
}
