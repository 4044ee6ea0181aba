/** What a tool of the suite is: the options it takes, what it does with them, and what it found. */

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
  /** Numbers below `min` are raised to it. */
  | {
      readonly kind: 'number' | 'whole'
      readonly value: string
      readonly help: string
      readonly default: number
      readonly min: number
    }
  /** Repeatable. `alias`: an older name of the option. */
  | {
      readonly kind: 'list'
      readonly value: string
      readonly help: string
      readonly alias?: string
      readonly isRequired?: true
    }

/** @param unit what the number counts, such as `seconds` */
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

/** 0: what was examined holds. 1: it does not. 2: the tool can not judge. */
export type ToolExitCode = 0 | 1 | 2

export interface Finding {
  readonly exitCode: ToolExitCode
  readonly report: object
  /** The report for people; the last line is the verdict. */
  readonly lines: readonly string[]
}

export interface ToolRun {
  /** Aborts on Ctrl-C. The tool then cleans up, and may reject. */
  readonly signal: AbortSignal
  /** A line about the progress. */
  say(line: string): void
}

export interface DebugTool<Options extends OptionTable = OptionTable> {
  readonly options: Options
  /** @throws CannotJudgeError */
  run(flags: FlagsOf<Options>, run: ToolRun): Promise<Finding>
}

/** Infers the types of the flags from the options. */
export function defineTool<const Options extends OptionTable>(tool: DebugTool<Options>): DebugTool {
  return tool as unknown as DebugTool
}

/**
 * Something that the tool needs is missing or wrong. The message is one line that names it; exit
 * code 2.
 */
export class CannotJudgeError extends Error {
  override readonly name = 'CannotJudgeError'
}

/** The flags of a tool that is run without a command line: those given, and the defaults. */
export function flagsWith(
  options: OptionTable,
  given: Readonly<Record<string, unknown>>,
): FlagsOf<OptionTable> {
  const defaults = Object.entries(options).map(
    ([name, option]) => [name, defaultOf(option)] as const,
  )
  return { ...Object.fromEntries(defaults), ...given } as FlagsOf<OptionTable>
}

function defaultOf(option: ToolOption): unknown {
  if (option.kind === 'switch') return false
  if (option.kind === 'list') return []
  return option.default
}
