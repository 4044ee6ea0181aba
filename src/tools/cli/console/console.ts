/**
 * The commands of `mpreg console`. They are the same whether they come from an interactive user, a
 * script or `-c`.
 */
import { AnswerFailure } from '../monitoring/answers.ts'
import {
  type MonitorClient,
  MonitorTimeoutError,
  MonitorUnreachableError,
} from '../monitoring/client.ts'
import type { Format } from '../output/body-output.ts'
import { printable } from '../output/lines.ts'
import { EXIT_FAILURE, EXIT_OK, EXIT_USAGE, report, UsageError } from '../output/outcome.ts'
import { notice } from '../output/remark.ts'
import { Changes } from './changes.ts'
import { commandsIn, type LineCommand, questionIn, type Typed, typedAt } from './line.ts'
import { LiveNames } from './live-names.ts'
import { filterStep, Output, type OutputFilter, type Writers } from './output.ts'
import { auditStep, explainStep, NodeSilentError, pingStep } from './questions.ts'
import { showStep, watchStep } from './show.ts'
import {
  runOf,
  type Step,
  type StepWord,
  type Suggestion,
  stepAfter,
  suggestionsFor,
} from './step.ts'
import { subjects, traces } from './subjects.ts'
import { historyWord, whatWord } from './work-steps.ts'

export const MODES = ['exec', 'config', 'diag'] as const
export type Mode = (typeof MODES)[number]

const PROMPTS: Readonly<Record<Mode, string>> = {
  exec: 'mpreg> ',
  config: 'mpreg(config)# ',
  diag: 'mpreg(diag)% ',
}

/**
 * The timeout for completion requests. It is short because the terminal is frozen until Tab
 * completion finishes.
 */
const COMPLETION_TIMEOUT_MS = 2_000

export const EXIT_FORBIDDEN = 3
export const EXIT_UNREACHABLE = 4

export interface ConsoleOptions extends Writers {
  readonly client: MonitorClient
  readonly format: Format
  readonly mode: Mode
  /** Whether to skip confirmation before a change (`--yes`). */
  readonly isSure: boolean
  /** Asks the user a yes/no question. It is set only in interactive sessions. */
  readonly confirm?: (question: string) => Promise<boolean>
}

export class Console {
  readonly #options: ConsoleOptions
  /** A client with a short timeout, for requests that are made while the user is typing. */
  readonly #completionClient: MonitorClient
  readonly #names: LiveNames
  #mode: Mode
  #isOver = false

  constructor(options: ConsoleOptions) {
    this.#options = options
    this.#completionClient = options.client.with({ timeoutMs: COMPLETION_TIMEOUT_MS })
    this.#names = new LiveNames(this.#completionClient)
    this.#mode = options.mode
  }

  get prompt(): string {
    return PROMPTS[this.#mode]
  }

  /** Whether the user has typed `exit`. */
  get isOver(): boolean {
    return this.#isOver
  }

  /**
   * Runs the commands on a line. It stops at the first failure, because later commands may depend
   * on earlier ones.
   * @returns The exit code: 0 for success, 1 for an error from the node, 2 for a syntax error, 3 if
   *   permission was denied, or 4 if the node is unreachable.
   */
  async run(line: string, signal: AbortSignal = new AbortController().signal): Promise<number> {
    try {
      for (const command of commandsIn(line)) await this.#runOne(command, signal)
      return EXIT_OK
    } catch (error) {
      if (signal.aborted) {
        notice('Aborted!')
        return EXIT_FAILURE
      }
      if (error instanceof UsageError) notice(...error.lines.map((text) => `Error: ${text}`))
      else report(error, false)
      return exitCodeOf(error)
    }
  }

  /**
   * Returns the completions for the last word of `text`.
   * @throws {UsageError} If an earlier word is invalid.
   */
  async suggestions(text: string): Promise<readonly Suggestion[]> {
    const { part, step } = await this.#stepAt(typedAt(text))
    return suggestionsFor(step, part)
  }

  /**
   * Returns the help for `?`, one suggestion per line: what can follow the last word, or what can
   * complete it.
   */
  async help(typed: Typed): Promise<string> {
    const { part, step } = await this.#stepAt(typed)
    const hints = [
      ...(part === '' && step.value !== undefined ? [{ text: '…', about: step.value.what }] : []),
      ...(part === '' && step.run !== undefined ? [{ text: 'Enter', about: 'Run it' }] : []),
    ]
    const all = [...(await suggestionsFor(step, part)), ...hints]
    const width = Math.min(WORD_WIDTH_MAX, Math.max(0, ...all.map((one) => one.text.length)))
    const lines = all.slice(0, LINES_MAX).map((one) => `  ${one.text.padEnd(width)}  ${one.about}`)
    const more = all.length - lines.length
    return [...lines, ...(more > 0 ? [`  and ${more} more: type the beginning`] : [])]
      .map((line) => printable(line.trimEnd()))
      .join('\n')
  }

  async #stepAt({ isFilter, part, words }: Typed): Promise<{ part: string; step: Step }> {
    const step = await stepAfter(
      isFilter ? filterStep() : this.#root(this.#completionClient),
      words,
    )
    if (isFilter || words.length > 0) return { part, step }
    const { words: implied = [] } = await this.#implied(this.#completionClient)
    return { part, step: { ...step, words: [...(step.words ?? []), ...implied] } }
  }

  async #runOne(command: LineCommand, signal: AbortSignal): Promise<void> {
    const { filters, words } = command
    const question = questionIn(command)
    if (question !== undefined) return this.#options.write(`${await this.help(question)}\n`)
    const found: OutputFilter[] = []
    for (const filter of filters)
      await runOf(
        filterStep((one) => found.push(one)),
        filter,
      )
    // Ignore a leading `mpreg`, so that a shell command can be pasted as it is.
    const own = words[0]?.text === 'mpreg' ? words.slice(1) : words
    const { confirm, format, isSure } = this.#options
    const client = this.#options.client.with({ signal })
    const run = await runOf(this.#root(client), own)
    const output = new Output(found, this.#options)
    await run({
      client,
      format: found.some(({ isJson }) => isJson) ? 'json' : format,
      isFiltered: found.some(({ isJson }) => isJson === undefined),
      signal,
      isSure,
      confirm,
      print: output.print,
      printLive: output.printLive,
    })
    output.end()
  }

  #root(client: MonitorClient): Step {
    const names = this.#names
    const changes = this.#changes(client)
    const shown = { words: [...(showStep(subjects, names).words ?? []), historyWord(names)] }
    const health = shown.words.find(({ word }) => word === 'health')
    const own: StepWord[] = [
      { ...wordOf('show', 'Facts about the fabric'), next: () => shown },
      {
        ...wordOf('explain', 'Why the node decides as it does'),
        next: () => explainStep(client, names, health),
      },
      { ...wordOf('trace', 'Where a call or a message goes'), next: () => showStep(traces, names) },
      whatWord,
      { ...wordOf('ping', 'Whether a node answers'), next: () => pingStep(names) },
      { ...wordOf('watch', 'What show shows, repeated'), next: () => watchStep(subjects, names) },
      { ...wordOf('audit', 'Follow who changes what'), next: auditStep },
      { ...wordOf('debug', 'More log of a component'), next: () => changes.debug() },
      { ...wordOf('config', 'Change something'), next: () => changes.step() },
      { ...wordOf('no', 'Take such a change back'), next: () => noStep(changes) },
      this.#modeWord('configure', 'config', 'Make changes without the word config', () =>
        changes.require(),
      ),
      this.#modeWord('diagnose', 'diag', 'Explain without the word explain'),
      this.#modeWord('end', 'exec', 'Leave the mode'),
      {
        ...wordOf('exit', 'End the console, as Ctrl-D does'),
        next: () => ({
          run: async () => {
            this.#isOver = true
          },
        }),
      },
    ]
    if (this.#mode === 'exec') return { words: own }
    // Query the node only for words that are not console keywords, so that the user can still leave
    // the mode when the node is unreachable.
    const next = async (text: string) => {
      const word = { text, isQuoted: false, at: 0 }
      return stepAfter(await this.#implied(client), [word])
    }
    return { words: own, value: { what: IMPLIED[this.#mode], next } }
  }

  /**
   * Returns the grammar that the current mode accepts without its leading keyword (`config` or
   * `explain`).
   */
  async #implied(client: MonitorClient): Promise<Step> {
    if (this.#mode === 'config') return this.#changes(client).step()
    return this.#mode === 'diag' ? explainStep(client, this.#names) : {}
  }

  #changes(client: MonitorClient): Changes {
    const { confirm, isSure } = this.#options
    return new Changes(client, this.#names, confirm !== undefined && !isSure)
  }

  #modeWord(
    word: string,
    mode: Mode,
    about: string,
    check: () => Promise<void> = async () => {},
  ): StepWord {
    const run = async () => {
      await check()
      this.#mode = mode
    }
    return { word, about, next: () => ({ run }) }
  }
}

const IMPLIED = { config: 'a kind of thing to change', diag: 'a kind of thing to explain' } as const
/** The maximum width of the keyword column in help output. */
const WORD_WIDTH_MAX = 24
const LINES_MAX = 40

const wordOf = (word: string, about: string) => ({ word, about })

/**
 * Returns the grammar that follows `no`. It accepts an optional `config`, so that a command can be
 * undone by putting `no` in front of it.
 */
async function noStep(changes: Changes): Promise<Step> {
  const step = await changes.step(true)
  const config = { ...wordOf('config', ''), next: () => step }
  return { ...step, words: [...(step.words ?? []), config] }
}

function exitCodeOf(error: unknown): number {
  if (error instanceof UsageError) return EXIT_USAGE
  if (error instanceof AnswerFailure && (error.status === 401 || error.status === 403))
    return EXIT_FORBIDDEN
  const isUnreachable = [MonitorTimeoutError, MonitorUnreachableError, NodeSilentError].some(
    (kind) => error instanceof kind,
  )
  return isUnreachable ? EXIT_UNREACHABLE : EXIT_FAILURE
}
