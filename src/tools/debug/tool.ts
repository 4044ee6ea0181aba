/**
 * Defines what a debug tool consists of: its options, the function that runs it, and the finding
 * that it returns.
 */

export type ToolOption =
  | { readonly kind: 'switch'; readonly help: string }
  | {
      readonly kind: 'text'
      readonly value: string
      readonly help: string
      readonly default?: string
      readonly isRequired?: true
    }
  | {
      readonly kind: 'choice'
      readonly choices: readonly string[]
      readonly default: string
      readonly help: string
    }
  /** Values below `min` are raised to `min`. */
  | {
      readonly kind: 'number' | 'whole'
      readonly value: string
      readonly help: string
      readonly default: number
      readonly min: number
    }
  /** A list option can be repeated. `alias` is its name in the Python project's tool. */
  | {
      readonly kind: 'list'
      readonly value: string
      readonly help: string
      readonly alias?: string
      readonly isRequired?: true
    }

/**
 * Defines a numeric option.
 *
 * @param unit The unit of the number, such as `seconds`.
 */
export function numberOption(unit: string, help: string, standard: number, min: number) {
  return { kind: 'number', value: unit, help, default: standard, min } as const
}

export function secondsOption(help: string, standard: number, min: number) {
  return numberOption('seconds', help, standard, min)
}

export function countOption(help: string, standard: number, min: number) {
  return { kind: 'whole', value: 'n', help, default: standard, min } as const
}

export function folderOption(help: string, standard: string) {
  return { kind: 'text', value: 'folder', help, default: standard } as const
}

export type OptionTable = Readonly<Record<string, ToolOption>>

export type FlagsOf<Options extends OptionTable> = {
  readonly [Name in keyof Options]: ValueOf<Options[Name]>
}

type ValueOf<Option extends ToolOption> = Option extends { kind: 'switch' }
  ? boolean
  : Option extends { kind: 'number' | 'whole' }
    ? number
    : Option extends { kind: 'list' }
      ? readonly string[]
      : Option extends { kind: 'choice'; choices: readonly (infer Choice)[] }
        ? Choice
        : Option extends { isRequired: true } | { default: string }
          ? string
          : string | undefined

/**
 * The exit code of a tool: 0 if the check passed, 1 if it failed, and 2 if the tool could not
 * perform the check.
 */
export type ToolExitCode = 0 | 1 | 2

export interface Finding {
  readonly exitCode: ToolExitCode
  readonly report: object
  /** The human-readable report. The last line is the verdict. */
  readonly lines: readonly string[]
}

export interface ToolRun {
  /** Aborted on Ctrl-C. The tool must then clean up, and may reject. */
  readonly signal: AbortSignal
  /** Prints a line of progress output. */
  say(line: string): void
}

export interface DebugTool<Options extends OptionTable = OptionTable> {
  readonly options: Options
  /**
   * Runs the tool.
   *
   * @throws {CannotJudgeError} If something that the tool needs is missing or invalid.
   */
  run(flags: FlagsOf<Options>, run: ToolRun): Promise<Finding>
}

/** Defines a tool, inferring the types of its flags from its options. */
export function defineTool<const Options extends OptionTable>(tool: DebugTool<Options>): DebugTool {
  return tool as unknown as DebugTool
}

/**
 * Thrown when something that the tool needs is missing or invalid. The message is a single line
 * that names the problem, and the command exits with code 2.
 */
export class CannotJudgeError extends Error {
  override readonly name = 'CannotJudgeError'
}

/**
 * Returns the flags for running a tool without a command line: the given values, plus the defaults
 * for the rest.
 */
export function flagsWith(
  options: OptionTable,
  given: Readonly<Record<string, unknown>>,
): FlagsOf<OptionTable> {
  const defaults = Object.entries(options).map(
    ([name, option]) => [name, defaultOf(option)] as const,
  )
  return { ...Object.fromEntries(defaults), ...given } as FlagsOf<OptionTable>
}

/** Returns the name of an option as it is typed, such as `output-dir` for `outputDir`. */
export function nameOnLine(name: string): string {
  return name.replace(/[A-Z]/g, (capital) => `-${capital.toLowerCase()}`)
}

function defaultOf(option: ToolOption): unknown {
  if (option.kind === 'switch') return false
  if (option.kind === 'list') return []
  return option.default
}
