/**
 * Reports problems in settings, each with its location, what is wrong, and what to do. Problems are
 * collected, so that a single start reports all of them.
 */
import { maskCredentials, snakeCase } from '../base/index.ts'
import { nearestName } from '../telemetry/index.ts'

export type SettingsProblemCode =
  | 'settings_unreadable'
  | 'settings_extension'
  | 'settings_syntax'
  | 'settings_not_object'
  | 'settings_unknown_key'
  | 'settings_missing_key'
  | 'settings_wrong_type'
  | 'settings_bad_value'
  | 'settings_code_only'

export interface SettingsProblem {
  readonly code: SettingsProblemCode
  /**
   * The path of the setting as it was written, such as
   * `federation_config.explicit_bridges[0].remote_cluster_id`. It is empty for a problem with the
   * whole document.
   */
  readonly key: string
  /** A one-sentence description that does not include the key. */
  readonly message: string
  /**
   * The line number in the file, starting at 1. It is absent if there is no file or the problem
   * concerns the whole file.
   */
  readonly line?: number
  /**
   * The option or environment variable that supplied the value, followed by any path within it,
   * such as `--port` or `MPREG_AUTH_TOKENS.ops`. It is absent for values from a file or from code.
   */
  readonly givenBy?: string
}

/**
 * Thrown for invalid settings. It lists all problems, and `code` and `key` are those of the first
 * one.
 */
export class SettingsError extends Error {
  override readonly name = 'SettingsError'
  readonly code: SettingsProblemCode
  readonly key: string
  readonly problems: readonly SettingsProblem[]

  /** @param options `source` is the name of the settings file, if there is one. */
  constructor(
    problems: readonly [SettingsProblem, ...SettingsProblem[]],
    options: ErrorOptions & { readonly source?: string | undefined } = {},
  ) {
    const inSource = problems.filter(({ givenBy }) => givenBy === undefined).map(problemText)
    const origin =
      options.source === undefined || inSource.length === 0 ? '' : `${options.source}: `
    const apart = problems.filter(({ givenBy }) => givenBy !== undefined).map(problemText)
    super(origin + [...inSource, ...apart].join('; '), options)
    this.code = problems[0].code
    this.key = problems[0].key
    this.problems = problems
  }
}

function problemText({ givenBy, key, line, message }: SettingsProblem): string {
  if (givenBy !== undefined) return `${givenBy}: ${message}`
  if (key === '') return message
  return `${key}: ${message}${line === undefined ? '' : ` (line ${line})`}`
}

/** The naming style of keys: `log_level` in a file, and `logLevel` in code. */
export type KeyStyle = 'file' | 'code'

export { snakeCase }

/** Converts snake_case to camelCase, such as `log_level` to `logLevel`. */
export function camelCase(key: string): string {
  return key.replace(/(?<!_)_+([a-z0-9])/g, (_, letter: string) => letter.toUpperCase())
}

/** The keys and indexes that lead to a value. */
export type Path = readonly (string | number)[]

/**
 * Returns the line number of the value at a path or, if that value is missing, of its nearest
 * existing parent. Returns undefined for the document itself.
 */
export type Locator = (path: Path) => number | undefined

/**
 * Returns a setting's name in the style that the user writes. Keys that are already snake_case,
 * such as those of wire records, are unchanged.
 */
export function keyIn({ style }: Place, key: string): string {
  return style === 'file' ? snakeCase(key) : key
}

/**
 * Returns the option or variable that supplied a value, or undefined if the value came from the
 * document.
 */
export type GiverOf = (path: Path) => string | undefined

interface Findings {
  readonly problems: SettingsProblem[]
  readonly warnings: { readonly text: string; readonly isOfDocument: boolean }[]
  readonly locate: Locator
  readonly giverOf: GiverOf
}

/**
 * A location within the settings, through which problems at that location are reported. The
 * reporting methods return `undefined`, so that a validator can return their result to mean "no
 * value".
 */
export class Place {
  readonly style: KeyStyle
  readonly key: string
  readonly #path: Path
  readonly #findings: Findings

  /** @param locate Finds line numbers, for settings that come from a file. */
  constructor(
    style: KeyStyle,
    locate: Locator = () => undefined,
    within?: { key: string; path: Path; findings: Findings },
  ) {
    this.style = style
    this.key = within?.key ?? ''
    this.#path = within?.path ?? []
    this.#findings = within?.findings ?? {
      problems: [],
      warnings: [],
      locate,
      giverOf: () => undefined,
    }
  }

  get problems(): readonly SettingsProblem[] {
    return this.#findings.problems
  }

  /**
   * Throws the collected problems, if there are any.
   * @param source The name of the settings file.
   * @throws {SettingsError} If any problem was reported.
   */
  throwProblems(source?: string): void {
    const [first, ...others] = this.problems
    if (first !== undefined) throw new SettingsError([first, ...others], { source })
  }

  /**
   * Returns the warnings, one line each. Warnings about the file are prefixed with its name,
   * `source`.
   */
  warningLines(source?: string): string[] {
    const prefix = source === undefined ? '' : `${source}: `
    return this.#findings.warnings.map(({ isOfDocument, text }) =>
      isOfDocument ? prefix + text : text,
    )
  }

  /** The option or variable that supplied this value, or else its line number in the file. */
  get origin(): { readonly givenBy: string | undefined; readonly line: number | undefined } {
    const givenBy = this.#findings.giverOf(this.#path)
    return { givenBy, line: givenBy === undefined ? this.#findings.locate(this.#path) : undefined }
  }

  /**
   * Returns the same location with some of its values attributed to options or variables. `giverOf`
   * receives paths relative to this location.
   */
  givenApart(giverOf: GiverOf): Place {
    const findings = {
      ...this.#findings,
      giverOf: (path: Path) => giverOf(path.slice(this.#path.length)),
    }
    return new Place(this.style, undefined, { key: this.key, path: this.#path, findings })
  }

  /** Returns the location of a field. `key` must already be in this location's naming style. */
  field(key: string): Place {
    return this.#within(this.key === '' ? key : `${this.key}.${key}`, key)
  }

  /** Returns the location of a setting, given its camelCase name. */
  setting(name: string): Place {
    return this.field(keyIn(this, name))
  }

  item(index: number): Place {
    return this.#within(`${this.key}[${index}]`, index)
  }

  #within(key: string, step: string | number): Place {
    return new Place(this.style, undefined, {
      key,
      path: [...this.#path, step],
      findings: this.#findings,
    })
  }

  wrongType(expected: string, got: unknown, secret = false): undefined {
    return this.problem(
      'settings_wrong_type',
      `expected ${expected}, got ${describeValue(got, secret)}`,
    )
  }

  badValue(message: string): undefined {
    return this.problem('settings_bad_value', message)
  }

  /**
   * Reports an unknown key, and suggests the closest known one.
   * @param sameOption The setting whose command-line option has the same name as the key.
   */
  unknownKey(key: string, known: readonly string[], sameOption?: string): undefined {
    const respelled = this.style === 'file' ? snakeCase(key) : camelCase(key)
    const nearest = known.includes(respelled) ? respelled : (sameOption ?? nearestName(key, known))
    const advice = nearest === undefined ? '' : `, did you mean "${nearest}"?`
    return this.field(key).problem('settings_unknown_key', `unknown setting${advice}`)
  }

  problem(code: SettingsProblemCode, message: string): undefined {
    const { givenBy, line } = this.origin
    this.#findings.problems.push({
      code,
      key: this.key,
      message,
      ...(line !== undefined && { line }),
      ...(givenBy !== undefined && { givenBy }),
    })
    return undefined
  }

  warn(message: string): void {
    const { givenBy = this.key } = this.origin
    this.#findings.warnings.push({
      text: maskCredentials(givenBy === '' ? message : `${givenBy}: ${message}`),
      isOfDocument: givenBy === this.key,
    })
  }
}

/** The maximum number of characters of an invalid string that an error quotes. */
const quotedCharactersMax = 60

function describeValue(value: unknown, secret: boolean): string {
  if (value === null) return 'null'
  if (Array.isArray(value)) return 'a list'
  if (value instanceof Date) return 'a date'
  switch (typeof value) {
    case 'string':
      return secret ? 'a string' : `the string ${quote(value)}`
    case 'number':
    case 'bigint':
      return secret ? 'a number' : `the number ${value}`
    case 'boolean':
      return `the boolean ${value}`
    case 'object':
      return 'an object'
    default:
      return `a ${typeof value}`
  }
}

/** The text in double quotes on one line, without credentials, and cut when long. */
export function quote(given: string): string {
  const text = maskCredentials(given)
  return JSON.stringify(
    text.length > quotedCharactersMax ? `${text.slice(0, quotedCharactersMax)}…` : text,
  )
}
