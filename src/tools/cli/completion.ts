/**
 * `mpreg completion` prints shell scripts that complete commands, options and option values. The
 * scripts are generated from the declared commands, so they are always up to date.
 */
import { type Command, Option } from 'commander'
import { UsageError } from './output/outcome.ts'

const scripts: ReadonlyMap<string, (name: string, nodes: readonly CompletionNode[]) => string> =
  new Map([
    ['bash', bashScript],
    ['zsh', zshScript],
    ['fish', fishScript],
  ])
const shells = [...scripts.keys()].join(', ')

export function declareCompletion(command: Command, declareAll: () => Promise<Command>): void {
  command.argument('<shell>', `one of ${shells}`).action(async (shell: string) => {
    const script = scripts.get(shell)
    if (script === undefined)
      throw new UsageError(`There is no completion for '${shell}'. Use one of ${shells}.`)
    const program = await declareAll()
    process.stdout.write(script(program.name(), completionNodes(program)))
  })
}

/** The subcommands and options that can follow a command. */
interface CompletionNode {
  /**
   * The command names after the program name, joined by spaces. The path of the program itself is
   * the empty string.
   */
  readonly path: string
  readonly commands: readonly { readonly name: string; readonly summary: string }[]
  readonly options: readonly CompletionOption[]
}

interface CompletionOption {
  readonly flags: readonly string[]
  readonly summary: string
  readonly takesValue: boolean
  readonly choices: readonly string[]
}

function completionNodes(command: Command, path = ''): CompletionNode[] {
  const options = [...command.options, new Option('--help', 'show this help')].filter(
    ({ hidden }) => !hidden,
  )
  const node: CompletionNode = {
    path,
    commands: command.commands.map((child) => ({
      name: child.name(),
      summary: oneLine(child.description()),
    })),
    options: options.map((option) => ({
      flags: [option.short, option.long].filter((flag) => flag !== undefined && flag !== null),
      summary: oneLine(option.description),
      takesValue: option.required || option.optional,
      choices: option.argChoices ?? [],
    })),
  }
  return [
    node,
    ...command.commands.flatMap((child) =>
      completionNodes(child, path === '' ? child.name() : `${path} ${child.name()}`),
    ),
  ]
}

function oneLine(text: string): string {
  return (text.split('\n', 1)[0] ?? '').trim()
}

/** Quotes text for a POSIX shell, which treats no character as special inside single quotes. */
function quoted(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`
}

/** Formats a command path the way the scripts track it in `$at`, with a space before each word. */
function place(path: string): string {
  return path === '' ? '' : ` ${path}`
}

/** Lists every option that takes a value, under the key `command:option`. */
function optionsWithValues(
  nodes: readonly CompletionNode[],
): { key: string; choices: readonly string[] }[] {
  return nodes.flatMap(({ options, path }) =>
    options
      .filter(({ takesValue }) => takesValue)
      .flatMap(({ choices, flags }) =>
        flags.map((flag) => ({ key: `${place(path)}:${flag}`, choices })),
      ),
  )
}

/**
 * Returns the body of the bash and zsh loop that walks through the words typed so far to find the
 * current command. Only commands without subcommands take values, so a value is never mistaken for
 * a subcommand. The shell variable is not named `path` because zsh uses that name for the search
 * path.
 */
function step(nodes: readonly CompletionNode[]): string {
  const places = nodes.filter(({ path }) => path !== '').map(({ path }) => quoted(place(path)))
  return `    case "$at $word" in
      ${places.join('|')}) at="$at $word" ;;
    esac`
}

function bashScript(name: string, nodes: readonly CompletionNode[]): string {
  const choices = optionsWithValues(nodes).map(({ choices, key }) =>
    choices.length > 0
      ? `    ${quoted(key)}) COMPREPLY=($(compgen -W ${quoted(choices.join(' '))} -- "$cur")); return ;;`
      : `    ${quoted(key)}) compopt -o default 2>/dev/null; return ;;`,
  )
  const words = nodes.map(({ commands, options, path }) => {
    const flags = options.flatMap((option) => option.flags)
    return `    ${quoted(place(path))}) commands=${quoted(commands.map((child) => child.name).join(' '))}; options=${quoted(flags.join(' '))} ;;`
  })
  return `# Completion of ${name} for bash. Load it with: source <(${name} completion bash)
_${name}_complete() {
  local cur="\${COMP_WORDS[COMP_CWORD]}" prev="\${COMP_WORDS[COMP_CWORD-1]}" at= word commands= options=
  COMPREPLY=()
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
${step(nodes)}
  done
  case "$at:$prev" in
${choices.join('\n')}
  esac
  case "$at" in
${words.join('\n')}
  esac
  if [[ $cur == -* ]]; then
    COMPREPLY=($(compgen -W "$options" -- "$cur"))
  elif [[ -n $commands ]]; then
    COMPREPLY=($(compgen -W "$commands" -- "$cur"))
  else
    compopt -o default 2>/dev/null
  fi
}
complete -F _${name}_complete ${name}
`
}

function zshScript(name: string, nodes: readonly CompletionNode[]): string {
  const described = (entries: readonly (readonly [string, string])[]) =>
    entries.map(([word, summary]) => quoted(`${word.replaceAll(':', '\\:')}:${summary}`)).join(' ')
  const choices = optionsWithValues(nodes).map(({ choices, key }) =>
    choices.length > 0
      ? `    ${quoted(key)}) compadd -- ${choices.map(quoted).join(' ')}; return ;;`
      : `    ${quoted(key)}) _files; return ;;`,
  )
  const words = nodes.map(({ commands, options, path }) => {
    const children = described(commands.map((child) => [child.name, child.summary]))
    const flags = described(
      options.flatMap((option) => option.flags.map((flag) => [flag, option.summary] as const)),
    )
    return `    ${quoted(place(path))}) commands=(${children}); options=(${flags}) ;;`
  })
  return `#compdef ${name}
# Completion of ${name} for zsh. Save it as _${name} in a directory of $fpath, or load it with: source <(${name} completion zsh)
_${name}() {
  local at= word prev="\${words[CURRENT-1]}"
  local -a commands options typed
  typed=("\${(@)words[2,CURRENT-1]}")
  for word in "\${typed[@]}"; do
${step(nodes)}
  done
  case "$at:$prev" in
${choices.join('\n')}
  esac
  case "$at" in
${words.join('\n')}
  esac
  if [[ \${words[CURRENT]} == -* ]]; then
    _describe -o option options
  elif (( \${#commands} )); then
    _describe command commands
  else
    _files
  fi
}
compdef _${name} ${name}
`
}

function fishScript(name: string, nodes: readonly CompletionNode[]): string {
  const at = (path: string) => `-n ${fishQuoted(`__${name}_at "${place(path)}"`)}`
  const lines = nodes.flatMap(({ commands, options, path }) => [
    ...commands.map(
      (child) =>
        `complete -c ${name} -f ${at(path)} -a ${fishQuoted(child.name)} -d ${fishQuoted(child.summary)}`,
    ),
    ...options.map(({ choices, flags, summary, takesValue }) => {
      const names = flags
        .map((flag) => (flag.startsWith('--') ? `-l ${flag.slice(2)}` : `-s ${flag.slice(1)}`))
        .join(' ')
      const argument = takesValue ? ' -r' : ''
      const value = choices.length > 0 ? ` -x -a ${fishQuoted(choices.join(' '))}` : argument
      return `complete -c ${name} ${at(path)} ${names}${value} -d ${fishQuoted(summary)}`
    }),
  ])
  const places = nodes.filter(({ path }) => path !== '').map(({ path }) => fishQuoted(place(path)))
  return `# Completion of ${name} for fish. Load it with: ${name} completion fish | source
function __${name}_at
    set -l at
    for word in (commandline -opc)[2..-1]
        if contains -- "$at $word" ${places.join(' ')}
            set at "$at $word"
        end
    end
    test "$at" = "$argv[1]"
end
${lines.join('\n')}
`
}

/**
 * Quotes text for fish, where only the backslash and the single quote are special inside single
 * quotes.
 */
function fishQuoted(text: string): string {
  return `'${text.replaceAll('\\', '\\\\').replaceAll("'", "\\'")}'`
}
